"""Counts wrong passwords in the cache, which all replicas share. Without a cache nothing is counted."""

import asyncio
import hashlib
import logging
import os
import time

from redis.asyncio import Redis
from redis.exceptions import RedisError

# For an email from one address, for an email from all, and for all emails from one address. So one address cannot lock
# a user out who is elsewhere.
ATTEMPTS_MAX = (10, 100, 100)
WINDOW_SECONDS = 15 * 60
# People can sign in while the cache is away, and do not notice it.
ANSWER_SECONDS = 1

cache = Redis.from_url(url) if (url := os.environ.get("REDIS_URL")) else None
log = logging.getLogger("uvicorn.error")


async def exhausted(email: str, address: str) -> bool:
    """Tells whether there were too many wrong passwords in this window."""
    counts = await asyncio.gather(*(_ask("GET", key) for key in _keys(email, address)))
    return any(int(count or 0) >= most for count, most in zip(counts, ATTEMPTS_MAX, strict=True))


async def count(email: str, address: str) -> None:
    """Notes a wrong password."""
    keys = _keys(email, address)
    await asyncio.gather(*(_ask("INCR", key) for key in keys))
    await asyncio.gather(*(_ask("EXPIRE", key, WINDOW_SECONDS) for key in keys))


def _keys(email: str, address: str) -> list[str]:
    window = int(time.time()) // WINDOW_SECONDS
    digest = hashlib.sha256(email.encode(errors="replace")).hexdigest()
    return [f"crm:attempts:{who}:{window}" for who in (f"{digest}:{address}", digest, address)]


async def _ask(*command: str | int) -> bytes | int | None:
    if cache is None:
        return None
    try:
        async with asyncio.timeout(ANSWER_SECONDS):
            return await cache.execute_command(*command)
    except (RedisError, OSError, TimeoutError) as error:
        log.warning("cache: %s does not work: %r", command[0], error)
        return None
