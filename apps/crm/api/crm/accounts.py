"""Accounts with their contacts, activities, and what the agents wrote about them."""

import uuid
from datetime import datetime
from typing import Literal

from fastapi import APIRouter, Depends
from pydantic import BaseModel, Field
from sqlalchemy import func, select

from crm import rows
from crm.auth import CurrentUser, current_user
from crm.contacts import ContactOut
from crm.database import Session
from crm.deals import DealOut
from crm.metrics import FEATURES
from crm.models import Account, Activity, Contact, Deal, Job, Stage, User
from crm.rows import Row, find, named

LIST_MAX = 500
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


@router.get("")
async def list_accounts(session: Session) -> list[AccountOut]:
    """Returns accounts by name, with the value of their open deals."""
    open_value = func.coalesce(func.sum(Deal.value).filter(Deal.stage.not_in([Stage.WON, Stage.LOST])), 0)
    query = select(Account, open_value).outerjoin(Deal).group_by(Account.id).order_by(Account.name).limit(LIST_MAX)
    return [named(AccountOut, account, open_value=int(value)) for account, value in await session.execute(query)]


@router.post("", status_code=201)
async def add_account(body: AccountIn, session: Session) -> AccountOut:
    """Adds an account."""
    return named(AccountOut, await rows.add(session, Account(**body.model_dump())))


@router.get("/{account_id}")
async def read_account(account_id: uuid.UUID, session: Session) -> AccountPage:
    """Returns an account with everything that belongs to it."""
    account = await find(session, Account, account_id)
    contacts = await session.scalars(select(Contact).filter_by(account_id=account_id).order_by(Contact.name))
    deals = (await session.scalars(select(Deal).filter_by(account_id=account_id).order_by(Deal.moved_at.desc()))).all()
    activities = await session.execute(
        select(Activity, User.name)
        .join(User)
        .where(Activity.account_id == account_id)
        .order_by(Activity.created_at.desc())
        .limit(100)
    )
    # The latest job of each kind.
    jobs = await session.scalars(
        select(Job).filter_by(account_id=account_id).distinct(Job.kind).order_by(Job.kind, Job.created_at.desc())
    )
    return AccountPage(
        **AccountOut.model_validate(account).model_dump(exclude={"open_value"}),
        open_value=sum(deal.value for deal in deals if deal.stage not in (Stage.WON, Stage.LOST)),
        contacts=[named(ContactOut, contact, account_name=account.name) for contact in contacts],
        deals=[named(DealOut, deal, account_name=account.name) for deal in deals],
        activities=[named(ActivityOut, activity, user_name=name) for activity, name in activities],
        jobs=[JobOut.model_validate(job) for job in jobs],
    )


@router.put("/{account_id}")
async def change_account(account_id: uuid.UUID, body: AccountIn, session: Session) -> AccountOut:
    """Replaces what people may set."""
    account = await find(session, Account, account_id)
    return named(AccountOut, await rows.change(session, account, body))


@router.post("/{account_id}/activities", status_code=201)
async def add_activity(account_id: uuid.UUID, body: ActivityIn, session: Session, user: CurrentUser) -> ActivityOut:
    """Adds an entry to the history."""
    await find(session, Account, account_id)
    activity = await rows.add(session, Activity(account_id=account_id, user_id=user.id, **body.model_dump()))
    FEATURES.labels("activity").inc()
    return named(ActivityOut, activity, user_name=user.name)


@router.post("/{account_id}/jobs", status_code=202)
async def ask_agent(account_id: uuid.UUID, body: JobIn, session: Session) -> JobOut:
    """Hands work to the agents. The answer appears on the account's page."""
    await find(session, Account, account_id)
    job = await session.scalar(select(Job).filter_by(account_id=account_id, kind=body.kind, state="waiting"))
    if job is None:
        job = await rows.add(session, Job(account_id=account_id, kind=body.kind))
        FEATURES.labels(f"agent_{body.kind}").inc()
    return JobOut.model_validate(job)
