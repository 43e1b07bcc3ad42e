"""Accounts with their contacts, activities, and what the agents wrote about them."""

import uuid
from datetime import datetime
from typing import Literal

from fastapi import APIRouter, Depends
from pydantic import BaseModel, Field

from crm import database
from crm.auth import CurrentUser, current_user
from crm.contacts import ContactOut
from crm.database import Record
from crm.deals import DealOut
from crm.metrics import FEATURES
from crm.rows import PAGE, Filter, Offset, Row, containing, find, find_account

router = APIRouter(prefix="/api/accounts", tags=["accounts"], dependencies=[Depends(current_user)])


class AccountIn(BaseModel):
    """What people may set."""

    name: str = Field(min_length=1)
    industry: str = ""
    website: str = ""


class AccountOut(AccountIn, Row):
    """An account in a list."""

    open_value: int = 0


class ActivityIn(BaseModel):
    """What people may set."""

    kind: Literal["note", "call", "email", "meeting"]
    text: str = Field(min_length=1)


class ActivityOut(ActivityIn, Row):
    """An entry in the history of an account."""

    created_at: datetime
    user_name: str = ""


class JobIn(BaseModel):
    """Work for the agents."""

    kind: Literal["summary", "score", "follow_up"]


class JobOut(JobIn, Row):
    """What became of it."""

    state: Literal["waiting", "done", "failed"]
    created_at: datetime
    finished_at: datetime | None
    answer: str | None
    error: str | None


class AccountPage(AccountOut):
    """All that the page of an account shows."""

    contacts: list[ContactOut]
    deals: list[DealOut]
    activities: list[ActivityOut]
    jobs: list[JobOut]


OPEN_VALUE = """
    (SELECT coalesce(sum(value), 0)::bigint FROM deals WHERE account_id = a.id AND stage NOT IN ('won', 'lost'))
"""
# The page is chosen first, so that the deals of skipped accounts are not added up.
LIST = f"""
    SELECT id, name, industry, website, {OPEN_VALUE} AS open_value
      FROM (SELECT * FROM accounts WHERE $1 = '%%' OR name ILIKE $1 ORDER BY name, id LIMIT {PAGE} OFFSET $2) a
     ORDER BY name, id
"""
# One statement instead of five. Of the jobs, the latest of each kind.
READ = f"""
    SELECT id, name, industry, website, {OPEN_VALUE} AS open_value,
           (SELECT coalesce(json_agg(c ORDER BY c.name), '[]')
              FROM (SELECT *, a.name AS account_name FROM contacts WHERE account_id = a.id) c) AS contacts,
           (SELECT coalesce(json_agg(d ORDER BY d.moved_at DESC), '[]')
              FROM (SELECT *, a.name AS account_name FROM deals WHERE account_id = a.id) d) AS deals,
           (SELECT coalesce(json_agg(h ORDER BY h.created_at DESC), '[]')
              FROM (SELECT *, (SELECT name FROM users WHERE id = user_id) AS user_name
                      FROM activities WHERE account_id = a.id ORDER BY created_at DESC LIMIT 100) h) AS activities,
           (SELECT coalesce(json_agg(j ORDER BY j.kind), '[]')
              FROM (SELECT DISTINCT ON (kind) * FROM jobs WHERE account_id = a.id
                     ORDER BY kind, created_at DESC) j) AS jobs
      FROM accounts a WHERE id = $1
"""
JOB = "id, kind, state, created_at, finished_at, answer, error"


@router.get("", response_model=list[AccountOut])
async def list_accounts(q: Filter = "", offset: Offset = 0) -> list[Record]:
    """Returns a page of accounts by name, with the value of their open deals."""
    return await database.rows(LIST, containing(q), offset)


@router.post("", status_code=201, response_model=AccountOut)
async def add_account(body: AccountIn) -> Record:
    """Adds an account."""
    query = "INSERT INTO accounts (name, industry, website) VALUES ($1, $2, $3) RETURNING id, name, industry, website"
    return await database.row(query, body.name, body.industry, body.website)


@router.get("/{account_id}", response_model=AccountPage)
async def read_account(account_id: uuid.UUID) -> Record:
    """Returns an account with everything that belongs to it."""
    return await find("account", READ, account_id)


@router.put("/{account_id}", response_model=AccountOut)
async def change_account(account_id: uuid.UUID, body: AccountIn) -> Record:
    """Replaces what people may set."""
    query = """UPDATE accounts SET name = $2, industry = $3, website = $4 WHERE id = $1
               RETURNING id, name, industry, website"""
    return await find("account", query, account_id, body.name, body.industry, body.website)


@router.post("/{account_id}/activities", status_code=201, response_model=ActivityOut)
async def add_activity(account_id: uuid.UUID, body: ActivityIn, user: CurrentUser) -> Record:
    """Adds an entry to the history."""
    query = """INSERT INTO activities (account_id, user_id, kind, text) SELECT id, $2, $3, $4 FROM accounts
                WHERE id = $1 RETURNING id, kind, text, created_at"""
    activity = await find("account", query, account_id, user["id"], body.kind, body.text)
    FEATURES.labels("activity").inc()
    return activity | {"user_name": user["name"]}


@router.post("/{account_id}/jobs", status_code=202, response_model=JobOut)
async def ask_agent(account_id: uuid.UUID, body: JobIn) -> Record:
    """Hands work to the agents. The answer appears on the account's page."""
    await find_account(account_id)
    waiting = f"SELECT {JOB} FROM jobs WHERE account_id = $1 AND kind = $2 AND state = 'waiting'"
    job = await database.row(waiting, account_id, body.kind)
    if job is None:
        query = f"INSERT INTO jobs (account_id, kind) VALUES ($1, $2) RETURNING {JOB}"
        job = await database.row(query, account_id, body.kind)
        FEATURES.labels(f"agent_{body.kind}").inc()
    return job
