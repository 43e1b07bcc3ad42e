"""Lets password checks take turns, because each takes 64 MiB. An address has one place in the queue."""

import asyncio
import ipaddress
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from fastapi import HTTPException, Request

# Enough for a whole office behind one address.
WAITING_MAX = 100


@dataclass
class Line:
    """The sign-ins from one address."""

    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    waiting: int = 0


lines: dict[str, Line] = {}
checking = asyncio.Lock()


def address_of(request: Request) -> str:
    """Returns the client's address. With IPv6, one connection to the internet has a whole network."""
    try:
        address = ipaddress.ip_address(request.client.host if request.client else "")
    except ValueError:
        return "unknown"
    if isinstance(address, ipaddress.IPv4Address):
        return str(address)
    return str(address.ipv4_mapped or ipaddress.ip_network((int(address), 64), strict=False))


@asynccontextmanager
async def turn(address: str) -> AsyncGenerator[None]:
    """Waits until a password from `address` may be checked, or answers 429."""
    line = lines.setdefault(address, Line())
    if line.waiting >= WAITING_MAX:
        raise HTTPException(429, "Too many people are signing in from your network. Try again in a minute.")
    line.waiting += 1
    try:
        async with line.lock, checking:
            yield
    finally:
        line.waiting -= 1
        if line.waiting == 0:
            del lines[address]
