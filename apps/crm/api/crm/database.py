"""The connection to PostgreSQL."""

from collections.abc import AsyncIterator
from typing import Annotated, Any

import asyncpg
from fastapi import Depends, Request, Response
from fastapi.responses import JSONResponse
from sqlalchemy import text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.exc import TimeoutError as PoolTimeoutError
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine

from crm.settings import DATABASE_URL

# The platform's pooler lets queries wait while the primary changes.
WAIT_SECONDS = 15
# SQLSTATE classes and codes that say "this server, not this query": connection lost, server stopping, a former primary
# that became read-only.
LOST = ("08", "57P0", "25006")


def _connect() -> Any:
    """Connects through asyncpg, which understands `sslmode` and `sslrootcert` in the URL as psql does."""
    return engine.dialect.dbapi.connect(
        async_creator_fn=lambda: asyncpg.connect(
            DATABASE_URL, timeout=WAIT_SECONDS, command_timeout=WAIT_SECONDS, statement_cache_size=0
        ),
        # PgBouncer may give each transaction another server, so no prepared statement may outlive its transaction.
        prepared_statement_cache_size=0,
        prepared_statement_name_func=lambda: "",
    )


engine = create_async_engine(
    "postgresql+asyncpg://", creator=_connect, pool_pre_ping=True, pool_size=10, pool_timeout=WAIT_SECONDS
)
sessions = async_sessionmaker(engine, expire_on_commit=False)


async def _session() -> AsyncIterator[AsyncSession]:
    async with sessions() as session:
        yield session


Session = Annotated[AsyncSession, Depends(_session)]


def is_lost(error: BaseException) -> bool:
    """Tells whether `error` means that the database went away, rather than that a query was wrong."""
    # While the database is away, waiting requests hold all connections of the pool.
    if isinstance(error, (OSError, TimeoutError, PoolTimeoutError, asyncpg.InterfaceError)):
        return True
    cause = error.orig if isinstance(error, DBAPIError) else error
    if isinstance(error, DBAPIError) and (error.connection_invalidated or isinstance(cause.__cause__, OSError)):
        return True
    code = getattr(cause, "sqlstate", None) or ""
    return code.startswith(LOST)


async def ping() -> None:
    """Raises unless the database answers and accepts writes."""
    async with engine.connect() as connection:
        if await connection.scalar(text("SELECT pg_is_in_recovery()")):
            raise ConnectionError("the database is read-only")


async def unavailable(_: Request, error: Exception) -> Response:
    """Answers a request whose transaction went to a server that has just died."""
    if not is_lost(error):
        raise error
    detail = "The database is not available. Try again in a few seconds."
    return JSONResponse({"detail": detail}, 503, {"Retry-After": "3"})
