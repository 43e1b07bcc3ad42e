"""The agents' way to PostgreSQL."""

import os
import time

import psycopg
from psycopg.rows import namedtuple_row

# Longer than any failover; after that the worker ends and the platform starts it again.
AWAY_SECONDS = 60


class Database:
    """Runs single statements, each of them a transaction, and waits while the database is away.

    A statement may run twice when the connection breaks under it, so each must bear that.
    """

    def __init__(self) -> None:
        self._connection: psycopg.Connection | None = None

    def run(self, statement: str, **values: object) -> list:
        """Returns the rows, which are named tuples."""
        deadline = time.monotonic() + AWAY_SECONDS
        while True:
            try:
                if self._connection is None:
                    self._connection = psycopg.connect(
                        os.environ["DATABASE_URL"],
                        autocommit=True,
                        connect_timeout=3,
                        row_factory=namedtuple_row,
                        # PgBouncer may give each transaction another server.
                        prepare_threshold=None,
                    )
                cursor = self._connection.execute(statement, values)
                return cursor.fetchall() if cursor.description else []
            except psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction:
                if self._connection is not None:
                    self._connection.close()
                    self._connection = None
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.5)
