"""Runs the migrations, one process at a time."""

import asyncio

import asyncpg
from alembic import context
from sqlalchemy import Connection, text
from sqlalchemy.ext.asyncio import create_async_engine

from crm.models import Base
from crm.settings import DATABASE_URL

# Any number, as long as nothing else in this database locks it.
LOCK = 20_170_117


def migrate(connection: Connection) -> None:
    """Applies what is missing in one transaction: all of it or nothing."""
    context.configure(connection=connection, target_metadata=Base.metadata)
    with context.begin_transaction():
        connection.execute(text(f"SELECT pg_advisory_xact_lock({LOCK})"))
        context.run_migrations()


async def main() -> None:
    """Connects through asyncpg, which understands `sslmode` and `sslrootcert` in the URL as psql does."""

    def connect() -> object:
        # PgBouncer may give each transaction another server, so no prepared statement may outlive its transaction.
        return engine.dialect.dbapi.connect(
            async_creator_fn=lambda: asyncpg.connect(DATABASE_URL, statement_cache_size=0),
            prepared_statement_cache_size=0,
            prepared_statement_name_func=lambda: "",
        )

    engine = create_async_engine("postgresql+asyncpg://", creator=connect)
    async with engine.connect() as connection:
        await connection.run_sync(migrate)
        await connection.commit()
    await engine.dispose()


asyncio.run(main())
