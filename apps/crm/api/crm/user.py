"""Adds a user, or gives one a new password: `python -m crm.user EMAIL NAME`."""

import asyncio
import secrets
import sys

from crm import database
from crm.auth import hasher


async def main(email: str, name: str) -> None:
    """Prints the new password, which is stored only as a hash."""
    password = secrets.token_urlsafe(12)
    query = """INSERT INTO users (email, name, password_hash) VALUES ($1, $2, $3)
               ON CONFLICT (email) DO UPDATE SET name = $2, password_hash = $3"""
    async with database.connected():
        await database.rows(query, email.lower(), name, hasher.hash(password))
    print(f"{email} signs in with the password {password}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: python -m crm.user EMAIL NAME")
    asyncio.run(main(*sys.argv[1:]))
