"""Data and requests for `ennead drill load`: `python -m crm.load fill`, `headers` or `requests`.

It adds thousands of made-up accounts, so use it only on a database for tests.
"""

import asyncio
import itertools
import json
import random
import secrets
import sys
from urllib.parse import quote

from crm import auth, database, sample
from crm.models import Stage

ACCOUNTS = 10_000
USERS = 200
OURS = "email LIKE '%@load.example'"
# How many of 20 requests each page gets. Two of them write.
MIX = {"account": 6, "search": 4, "pipeline": 3, "accounts": 2, "contacts": 2, "session": 1, "note": 1, "move": 1}
SYLLABLES = "ba ber co del fa gran hu jo ka lin mo nor pe quin ra sol tu ver wen xa yor zi".split()

# The same seed, so that all measurements are alike.
pick = random.Random(7)


async def fill() -> None:
    """Adds users, and accounts like those of the sample until there are enough."""
    query = """INSERT INTO users (email, name, password_hash)
               SELECT n || '@load.example', 'User ' || n, $2 FROM generate_series(1, $1) n ON CONFLICT DO NOTHING"""
    await database.rows(query, USERS, auth.hasher.hash(secrets.token_urlsafe()))
    users = await database.rows(f"SELECT id FROM users WHERE {OURS}")
    names = ["".join(syllables).title() for syllables in itertools.product(SYLLABLES, repeat=3)]
    pick.shuffle(names)

    async with database.pool.acquire() as db, db.transaction():
        for number in range(await db.fetchval("SELECT count(*) FROM accounts"), ACCOUNTS):
            industry = pick.choice(sample.COMPANIES)[1]
            await sample.add_account(db, pick, pick.choice(users)["id"], f"{names[number]} {industry}", industry)
            if number % 1000 == 0:
                print(f"{number} of {ACCOUNTS} accounts", file=sys.stderr)
    # As autovacuum would soon. Until then, searches read all new rows.
    await database.rows("VACUUM ANALYZE users, accounts, contacts, deals, activities")


async def headers() -> None:
    """Prints a cookie for each of those users."""
    for user in await database.rows(f"{auth.USER} WHERE {OURS}"):
        print(f"Cookie: {auth.COOKIE}={auth.signer.dumps(auth.session_of(user))}\n")


async def requests() -> None:
    """Prints 10,000 requests of the mix, in a random order."""
    query = "SELECT d.id, account_id, name FROM deals d JOIN accounts a ON a.id = account_id ORDER BY name, title"
    deals = await database.rows(query)
    pages = [page for page, count in MIX.items() for _ in range(count)]
    for _ in range(500):
        pick.shuffle(pages)
        for page in pages:
            deal = pick.choice(deals)
            account = f"/api/accounts/{deal['account_id']}"
            lines = {
                "account": f"GET {account}",
                # People type the first letters of a company or a person.
                "search": f"GET /api/search?q={quote(pick.choice([deal['name'], pick.choice(sample.LAST)])[:5])}",
                "pipeline": "GET /api/board?max_age=5",
                "accounts": "GET /api/accounts",
                "contacts": "GET /api/contacts",
                "session": "GET /api/session",
                "note": f"POST {account}/activities {json.dumps({'kind': 'call', 'text': 'Asked for a quote.'})}",
                "move": f"PATCH /api/deals/{deal['id']} {json.dumps({'stage': pick.choice(list(Stage))})}",
            }
            print(lines[page])


async def main(command: str) -> None:
    """Runs one of the three."""
    async with database.connected():
        await {"fill": fill, "headers": headers, "requests": requests}[command]()


if __name__ == "__main__":
    if sys.argv[1:] not in (["fill"], ["headers"], ["requests"]):
        sys.exit("usage: python -m crm.load fill | headers | requests")
    asyncio.run(main(sys.argv[1]))
