"""The pipeline."""

import uuid
from datetime import UTC, datetime

from fastapi import APIRouter, Depends
from pydantic import BaseModel, Field
from sqlalchemy import func, or_, select, text

from crm import rows
from crm.auth import current_user
from crm.database import Session
from crm.metrics import FEATURES
from crm.models import Account, Deal, Stage
from crm.rows import Row, find, named

router = APIRouter(prefix="/api/deals", tags=["deals"], dependencies=[Depends(current_user)])


class DealIn(BaseModel):
    """A new deal."""

    account_id: uuid.UUID
    title: str = Field(min_length=1)
    value: int = Field(ge=0, le=10**12)
    stage: Stage = Stage.LEAD


class DealOut(Row):
    """A deal on the board."""

    account_id: uuid.UUID
    account_name: str = ""
    title: str
    value: int
    stage: Stage
    moved_at: datetime


class Move(BaseModel):
    """Another stage; the rest of the deal stays as somebody else may have changed it meanwhile."""

    stage: Stage


@router.get("")
async def list_deals(session: Session) -> list[DealOut]:
    """Returns the board: open deals, and those closed in the last 30 days."""
    recent = Deal.moved_at > func.now() - text("interval '30 days'")
    query = (
        select(Deal, Account.name)
        .join(Account)
        .where(or_(Deal.stage.not_in([Stage.WON, Stage.LOST]), recent))
        .order_by(Deal.moved_at.desc())
        .limit(1000)
    )
    return [named(DealOut, deal, account_name=name) for deal, name in await session.execute(query)]


@router.post("", status_code=201)
async def add_deal(body: DealIn, session: Session) -> DealOut:
    """Adds a deal to the board."""
    account = await find(session, Account, body.account_id)
    deal = await rows.add(session, Deal(**body.model_dump()))
    return named(DealOut, deal, account_name=account.name)


@router.patch("/{deal_id}")
async def move_deal(deal_id: uuid.UUID, body: Move, session: Session) -> DealOut:
    """Moves a deal to another stage."""
    FEATURES.labels("move_deal").inc()
    return await change(session, deal_id, body)


@router.put("/{deal_id}")
async def change_deal(deal_id: uuid.UUID, body: DealIn, session: Session) -> DealOut:
    """Replaces what people may set."""
    return await change(session, deal_id, body)


async def change(session: Session, deal_id: uuid.UUID, body: DealIn | Move) -> DealOut:
    """Sets the fields of `body`."""
    deal = await find(session, Deal, deal_id)
    account = await find(session, Account, getattr(body, "account_id", deal.account_id))
    if body.stage != deal.stage:
        deal.moved_at = datetime.now(UTC)
    return named(DealOut, await rows.change(session, deal, body), account_name=account.name)


@router.delete("/{deal_id}", status_code=204)
async def delete_deal(deal_id: uuid.UUID, session: Session) -> None:
    """Deletes a deal."""
    await rows.delete(session, Deal, deal_id)
