"""Accounts with their contacts, activities, and what the agents wrote about them."""

import uuid
from datetime import datetime
from typing import Annotated, Literal

from fastapi import APIRouter, Depends, Query
from pydantic import BaseModel

from crm import database
from crm.auth import CurrentUser, current_user
from crm.changes import Change, change
from crm.contacts import ContactOut
from crm.database import Record
from crm.deals import VALUE, DealOut
from crm.metrics import FEATURES
from crm.rows import PAGE, SUM, Euros, Filter, Line, Name, Note, Offset, Row, containing, find

router = APIRouter(prefix="/api/accounts", tags=["accounts"], dependencies=[Depends(current_user)])
history = APIRouter(prefix="/api/activities", tags=["accounts"], dependencies=[Depends(current_user)])

ActivityKind = Literal["note", "call", "email", "meeting"]


class AccountIn(BaseModel):
    """What people may set."""

    name: Name
    industry: Line = ""
    website: Line = ""


class AccountChange(Change):
    """Some fields of an account."""

    name: Name | None = None
    industry: Line | None = None
    website: Line | None = None


class AccountOut(Row):
    """An account in a list."""

    name: str
    industry: str
    website: str
    open_value: Euros = 0.0


class ActivityIn(BaseModel):
    """What people may set."""

    kind: ActivityKind
    text: Note


class ActivityChange(Change):
    """Some fields of an entry."""

    kind: ActivityKind | None = None
    text: Note | None = None


class ActivityOut(Row):
    """An entry in the history of an account."""

    kind: ActivityKind
    text: str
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
    activity_count: int
    jobs: list[JobOut]
    answers: list[JobOut]
    """Of each kind, the latest job that is done."""


OPEN_VALUE = f"(SELECT {SUM} FROM deals WHERE account_id = a.id AND stage NOT IN ('won', 'lost'))"
# The page is chosen first, so that the deals of skipped accounts are not added up.
LIST = f"""
    SELECT id, name, industry, website, {OPEN_VALUE} AS open_value
      FROM (SELECT * FROM accounts WHERE $1 = '%%' OR plain(name) ILIKE plain($1)
             ORDER BY name, id LIMIT {PAGE} OFFSET $2) a
     ORDER BY name, id
"""
# One statement instead of seven. Of the jobs, the latest of each kind.
READ = f"""
    SELECT id, name, industry, website, {OPEN_VALUE} AS open_value,
           (SELECT coalesce(json_agg(c ORDER BY c.name), '[]')
              FROM (SELECT *, a.name AS account_name FROM contacts WHERE account_id = a.id) c) AS contacts,
           (SELECT coalesce(json_agg(d ORDER BY d.moved_at DESC), '[]')
              FROM (SELECT id, account_id, title, {VALUE}, stage, moved_at, a.name AS account_name
                      FROM deals WHERE account_id = a.id) d) AS deals,
           (SELECT coalesce(json_agg(h ORDER BY h.created_at DESC), '[]')
              FROM (SELECT *, (SELECT name FROM users WHERE id = user_id) AS user_name
                      FROM activities WHERE account_id = a.id ORDER BY created_at DESC LIMIT $2) h) AS activities,
           (SELECT count(*) FROM activities WHERE account_id = a.id) AS activity_count,
           (SELECT coalesce(json_agg(j ORDER BY j.kind), '[]')
              FROM (SELECT DISTINCT ON (kind) * FROM jobs WHERE account_id = a.id
                     ORDER BY kind, created_at DESC) j) AS jobs,
           (SELECT coalesce(json_agg(j ORDER BY j.kind), '[]')
              FROM (SELECT DISTINCT ON (kind) * FROM jobs WHERE account_id = a.id AND state = 'done'
                     ORDER BY kind, created_at DESC) j) AS answers
      FROM accounts a WHERE id = $1
"""
JOB = "id, kind, state, created_at, finished_at, answer, error"
ACTIVITY = "id, kind, text, created_at, (SELECT name FROM users WHERE id = user_id) AS user_name"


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
async def read_account(
    account_id: uuid.UUID,
    activities: Annotated[int, Query(ge=1, le=100_000, description="How many of the latest activities.")] = 100,
) -> Record:
    """Returns an account with everything that belongs to it."""
    return await find("account", READ, account_id, activities)


@router.patch("/{account_id}", response_model=AccountOut)
async def change_account(account_id: uuid.UUID, body: AccountChange) -> Record:
    """Changes some fields."""
    return await change("account", "accounts", account_id, body, "id, name, industry, website")


@router.put("/{account_id}", response_model=AccountOut)
async def replace_account(account_id: uuid.UUID, body: AccountIn) -> Record:
    """Replaces what people may set."""
    return await change_account(account_id, AccountChange(**body.model_dump()))


@router.delete("/{account_id}", status_code=204)
async def delete_account(account_id: uuid.UUID) -> None:
    """Deletes an account with its contacts, deals and activities; does nothing when it is gone already."""
    await database.rows("DELETE FROM accounts WHERE id = $1", account_id)


@router.post("/{account_id}/activities", status_code=201, response_model=ActivityOut)
async def add_activity(account_id: uuid.UUID, body: ActivityIn, user: CurrentUser) -> Record:
    """Adds an entry to the history."""
    query = """INSERT INTO activities (account_id, user_id, kind, text) SELECT id, $2, $3, $4 FROM accounts
                WHERE id = $1 RETURNING id, kind, text, created_at"""
    activity = await find("account", query, account_id, user["id"], body.kind, body.text)
    FEATURES.labels("activity").inc()
    return activity | {"user_name": user["name"]}


@history.patch("/{activity_id}", response_model=ActivityOut)
async def change_activity(activity_id: uuid.UUID, body: ActivityChange) -> Record:
    """Corrects an entry."""
    return await change("activity", "activities", activity_id, body, ACTIVITY)


@history.delete("/{activity_id}", status_code=204)
async def delete_activity(activity_id: uuid.UUID) -> None:
    """Deletes an entry; does nothing when it is gone already."""
    await database.rows("DELETE FROM activities WHERE id = $1", activity_id)


@router.post("/{account_id}/jobs", status_code=202, response_model=JobOut)
async def ask_agent(account_id: uuid.UUID, body: JobIn) -> Record:
    """Hands work to the agents. The answer appears on the account's page."""
    waiting = f"SELECT {JOB} FROM jobs WHERE account_id = $1 AND kind = $2 AND state = 'waiting'"
    job = await database.row(waiting, account_id, body.kind)
    if job is None:
        query = f"INSERT INTO jobs (account_id, kind) VALUES ($1, $2) RETURNING {JOB}"
        job = await database.row(query, account_id, body.kind)
        FEATURES.labels(f"agent_{body.kind}").inc()
    return job
