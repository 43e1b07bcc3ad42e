"""Prints the cells of psycopg or asyncpg, whichever the argument names. README.md describes the trials."""

import asyncio
import os
import sys

import asyncpg
import psycopg

URL = os.environ["DATABASE_URL"]
HOLDS_A_LOCK = "SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())"


class Psycopg:
    async def open(self, settings):
        options = " ".join(f"-c {name}={value}" for name, value in settings.items())
        self.connection = await psycopg.AsyncConnection.connect(URL, autocommit=True, options=options)

    async def ask(self, sql, *values):
        cursor = await self.connection.execute(sql.replace("$1", "%s"), values)
        return (await cursor.fetchone())[0] if cursor.description else None

    async def listen(self, channel, hear):
        self.connection.add_notify_handler(hear)
        await self.ask(f"LISTEN {channel}")


class Asyncpg:
    async def open(self, settings):
        self.connection = await asyncpg.connect(URL, server_settings=settings)

    async def ask(self, sql, *values):
        return await self.connection.fetchval(sql, *values)

    async def listen(self, channel, hear):
        await self.connection.add_listener(channel, hear)


Driver = {"psycopg": Psycopg, "asyncpg": Asyncpg}[sys.argv[1]]
opened = []


async def connect(**settings):
    client = Driver()
    await client.open(settings)
    opened.append(client)
    return client


async def parameters():
    clients = [await connect() for _ in range(4)]
    holder, successor = await connect(), await connect()
    await holder.ask("BEGIN")
    for turn in range(10):
        sent = [f"{turn} {index}" for index in range(len(clients))]
        if await asyncio.gather(*(client.ask("SELECT $1::text", text) for client, text in zip(clients, sent))) != sent:
            return False
        await successor.ask("BEGIN")
        await holder.ask("COMMIT")
        holder, successor = successor, holder
    return True


async def setting():
    client = await connect()
    await client.ask("SET statement_timeout = '77s'")
    return await client.ask("SHOW statement_timeout") == "77s"


async def locks():
    first, second = await connect(), await connect()
    await first.ask("SELECT pg_advisory_lock(1)")
    if await second.ask("SELECT pg_try_advisory_lock(1)") or not await first.ask(HOLDS_A_LOCK):
        return False
    await first.connection.close()
    await second.ask("SELECT pg_advisory_lock(1)")
    return True


async def listen():
    listener, sender = await connect(), await connect()
    heard = []
    await listener.listen("news", lambda *notification: heard.append(notification))
    await sender.ask("NOTIFY news")
    await listener.ask("SELECT 1")
    return bool(heard)


async def timeout_at_login():
    client = await connect(statement_timeout="77000")
    return await client.ask("SHOW statement_timeout") == "77s"


async def cell(trial):
    try:
        return "yes" if await trial() else "no"
    except (psycopg.Error, asyncpg.PostgresError) as error:
        print(f"{sys.argv[1]}: {error}", file=sys.stderr)
        return "error"
    finally:
        while opened:
            await opened.pop().connection.close()


async def main():
    print(" | ".join([await cell(trial) for trial in (parameters, setting, locks, listen, timeout_at_login)]))


asyncio.run(main())
