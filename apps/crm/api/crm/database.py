"""The connections to PostgreSQL. Each statement is a transaction of its own."""

import json
import logging
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import asyncpg
from fastapi import Request, Response
from fastapi.responses import JSONResponse

from crm.settings import DATABASE_URL, STATEMENT_CACHE_SIZE

log = logging.getLogger("uvicorn.error")

# The platform's pooler lets queries wait while the primary changes.
WAIT_SECONDS = 15
CONNECTIONS_MAX = 20
# SQLSTATE classes and codes that say "this server, not this query": connection lost, server stopping, a former primary
# that became read-only.
LOST = ("08", "57P0", "25006")
# Those that blame a value: one that the type cannot hold, such as a zero byte in a text, or one too long for an index.
BAD_VALUE = ("22", "54")
# A foreign key leads nowhere. Requests set only those to accounts.
NO_ACCOUNT = "23503"

Record = dict[str, Any]
# Set by `connected`.
pool: asyncpg.Pool | None = None


async def _read_json(connection: asyncpg.Connection) -> None:
    await connection.set_type_codec("json", encoder=json.dumps, decoder=json.loads, schema="pg_catalog")


async def _keep(_: asyncpg.Connection) -> None:
    """No request changes a connection's settings, so resetting them would waste a round trip."""


@asynccontextmanager
async def connected() -> AsyncIterator[None]:
    """Opens the pool, which connects when it is first used."""
    global pool
    async with asyncpg.create_pool(
        DATABASE_URL,
        min_size=0,
        max_size=CONNECTIONS_MAX,
        timeout=WAIT_SECONDS,
        command_timeout=WAIT_SECONDS,
        statement_cache_size=STATEMENT_CACHE_SIZE,
        server_settings={"application_name": os.environ.get("PGAPPNAME", "crm")},
        init=_read_json,
        reset=_keep,
    ) as pool:
        yield


async def rows(query: str, *arguments: object) -> list[Record]:
    """Runs a statement. For several in one transaction, use `pool.acquire()` and `transaction()`."""
    async with pool.acquire(timeout=WAIT_SECONDS) as connection:
        return [dict(record.items()) for record in await connection.fetch(query, *arguments)]


async def row(query: str, *arguments: object) -> Record | None:
    """Runs a statement that returns at most one row."""
    found = await rows(query, *arguments)
    return found[0] if found else None


async def first_read(query: str, *arguments: object) -> Record | None:
    """Like `row`, for the first query of a request, which must change nothing.

    It is repeated if its connection turns out to be broken, so no connection needs a test before each use.
    """
    try:
        return await row(query, *arguments)
    except Exception as error:
        if isinstance(error, TimeoutError) or not is_lost(error):
            raise
    await pool.expire_connections()
    return await row(query, *arguments)


def is_lost(error: BaseException) -> bool:
    """Tells whether `error` means that the database went away, rather than that a query was wrong."""
    # Timeouts count too: while the database is away, waiting requests hold all connections of the pool.
    if isinstance(error, (OSError, asyncpg.InterfaceError)):
        return True
    code = getattr(error, "sqlstate", None) or ""
    return code.startswith(LOST)


async def ping() -> None:
    """Raises unless the database answers and accepts writes."""
    if await row("SELECT WHERE pg_is_in_recovery()") is not None:
        raise ConnectionError("the database is read-only")


async def failed(request: Request, error: Exception) -> Response:
    """Answers a request with a value that the database refuses, or whose server has just died."""
    # Strangers must not be able to cause server errors, because those raise alerts.
    if (getattr(error, "sqlstate", None) or "").startswith(BAD_VALUE):
        return JSONResponse({"detail": "A value is too long, or has characters that cannot be stored."}, 422)
    if getattr(error, "sqlstate", None) == NO_ACCOUNT:
        return JSONResponse({"detail": "This account does not exist. Somebody may have deleted it."}, 404)
    if not is_lost(error):
        raise error
    log.error("request_id=%s: the database is not available: %r", request.headers.get("x-request-id"), error)
    detail = "The database is not available. Try again in a few seconds."
    return JSONResponse({"detail": detail}, 503, {"Retry-After": "3"})
