"""Sample data, and a user to look at it with: `python -m crm.sample`."""

import asyncio
import os
import random
import secrets
import uuid
from datetime import UTC, datetime, timedelta

import asyncpg

from crm import database
from crm.auth import hasher
from crm.models import Stage

EMAIL = "ada@example.com"
COMPANIES = [
    ("Nordlicht Logistik", "Logistics"), ("Bergmann Optik", "Manufacturing"), ("Café Central Group", "Hospitality"),
    ("Hafen Energie", "Energy"), ("Lumen Architects", "Construction"), ("Vela Health", "Healthcare"),
    ("Atlas Freight", "Logistics"), ("Brightwater Foods", "Retail"), ("Kestrel Robotics", "Manufacturing"),
    ("Solvay Street Dental", "Healthcare"), ("Orchard & Pine", "Retail"), ("Meridian Legal", "Services"),
    ("Polar Data", "Software"), ("Tessera Design", "Services"), ("Ironbridge Rail", "Transport"),
    ("Juniper Travel", "Hospitality"), ("Helix Labs", "Healthcare"), ("Quarry Bank", "Finance"),
]  # fmt: skip
FIRST = "Mara Jonas Aisha Felix Ingrid Tomas Priya Samuel Chloe Henrik Leila Marcus Yuki Nadia Oscar Ruth".split()
LAST = "Lindqvist Okafor Weber Moreau Tanaka Silva Novak Byrne Haddad Keller Rossi Patel Andersen Fischer".split()
TITLES = ["Head of Operations", "CFO", "IT Manager", "Managing Director", "Purchasing", "Head of Sales"]
DEALS = ["Yearly licence", "Fleet tracking", "Store rollout", "Support contract", "Pilot project", "Data migration"]
HISTORY = [
    ("call", "Asked for a quote with 24-month terms. Budget is approved for the first quarter."),
    ("meeting", "Demo for the operations team. They liked the reports and want single sign-on."),
    ("email", "Sent the security questionnaire. Legal needs a week."),
    ("note", "Their contract with the current supplier ends in March."),
    ("call", "Price is fine. They worry about the migration and asked for a reference customer."),
    ("meeting", "Met the new managing director. She wants a decision before the summer."),
]


async def add_account(db: asyncpg.Connection, pick: random.Random, user: uuid.UUID, name: str, industry: str) -> None:
    """Adds an account with some contacts, deals and history."""
    now = datetime.now(UTC)
    domain = "".join(letter for letter in name.lower().replace("é", "e") if letter.isalnum()) + ".example"
    query = "INSERT INTO accounts (name, industry, website) VALUES ($1, $2, $3) RETURNING id"
    account = await db.fetchval(query, name, industry, f"https://{domain}")

    for first in pick.sample(FIRST, pick.randint(1, 3)):
        last, title, phone = pick.choice(LAST), pick.choice(TITLES), f"+49 30 5550 {pick.randint(1000, 9999)}"
        query = "INSERT INTO contacts (account_id, name, title, email, phone) VALUES ($1, $2, $3, $4, $5)"
        await db.execute(query, account, f"{first} {last}", title, f"{first}.{last}@{domain}".lower(), phone)
    for title in pick.sample(DEALS, pick.randint(1, 2)):
        value, stage = pick.randint(4, 90) * 1000, pick.choices(list(Stage), [6, 5, 4, 3, 3, 1])[0]
        query = "INSERT INTO deals (account_id, title, value, stage, moved_at) VALUES ($1, $2, $3, $4, $5)"
        await db.execute(query, account, title, value, stage, now - timedelta(days=pick.randint(0, 25)))
    for kind, entry in pick.sample(HISTORY, pick.randint(2, 4)):
        when = now - timedelta(days=pick.randint(1, 60), minutes=pick.randint(0, 600))
        query = "INSERT INTO activities (account_id, user_id, kind, text, created_at) VALUES ($1, $2, $3, $4, $5)"
        await db.execute(query, account, user, kind, entry, when)


async def main() -> None:
    """Adds the data once; a second run changes nothing."""
    password = os.environ.get("SAMPLE_PASSWORD") or secrets.token_urlsafe(9)
    # The same seed, so everybody sees the same companies.
    pick = random.Random(7)
    query = "INSERT INTO users (email, name, password_hash) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING RETURNING id"
    async with database.connected(), database.pool.acquire() as db, db.transaction():
        user = await db.fetchval(query, EMAIL, "Ada Winter", hasher.hash(password))
        if user is None:
            print(f"The sample data is there already. Sign in as {EMAIL}.")
            return
        for name, industry in COMPANIES:
            await add_account(db, pick, user, name, industry)
    print(f"Added {len(COMPANIES)} accounts. Sign in as {EMAIL} with the password {password}")


if __name__ == "__main__":
    asyncio.run(main())
