"""Counts wrong passwords in the cache, which all replicas share. Without a cache nothing is counted."""

import asyncio
import hashlib
import logging
import os
import time

from redis.asyncio import Redis
from redis.exceptions import RedisError

ATTEMPTS_MAX = 10
WINDOW_SECONDS = 15 * 60
# People can sign in while the cache is away, and do not notice it.
ANSWER_SECONDS = 1

cache = Redis.from_url(url) if (url := os.environ.get("REDIS_URL")) else None
log = logging.getLogger("uvicorn.error")


async def exhausted(email: str) -> bool:
    """Tells whether there were too many wrong passwords for `email` in this window."""
    return int(await _ask("GET", _key(email)) or 0) >= ATTEMPTS_MAX


async def count(email: str) -> None:
    """Notes a wrong password."""
    key = _key(email)
    await _ask("INCR", key)
    await _ask("EXPIRE", key, WINDOW_SECONDS)


def _key(email: str) -> str:
    window = int(time.time()) // WINDOW_SECONDS
    return f"crm:attempts:{hashlib.sha256(email.encode(errors='replace')).hexdigest()}:{window}"


async def _ask(*command: str | int) -> bytes | int | None:
    if cache is None:
        return None
    try:
        async with asyncio.timeout(ANSWER_SECONDS):
            return await cache.execute_command(*command)
    except (RedisError, OSError, TimeoutError) as error:
        log.warning("cache: %s does not work: %r", command[0], error)
        return None
