"""The pipeline."""

import uuid
from datetime import datetime

from fastapi import APIRouter, Depends
from pydantic import BaseModel, Field

from crm import database
from crm.auth import current_user
from crm.database import Record
from crm.metrics import FEATURES
from crm.models import Stage
from crm.rows import PAGE, Offset, Row, find, find_account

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


ANSWER = """
    id, account_id, title, value, stage, moved_at, (SELECT name FROM accounts WHERE id = account_id) AS account_name
"""
LIST = f"""
    SELECT {ANSWER}
      FROM (SELECT * FROM deals WHERE stage NOT IN ('won', 'lost') OR moved_at > now() - interval '30 days'
             ORDER BY moved_at DESC, id DESC LIMIT {PAGE} OFFSET $1) page
     ORDER BY moved_at DESC, id DESC
"""
MOVE = "stage = $2, moved_at = CASE WHEN stage = $2 THEN moved_at ELSE now() END"


@router.get("", response_model=list[DealOut])
async def list_deals(offset: Offset = 0) -> list[Record]:
    """Returns a page of the board: open deals, and those closed in the last 30 days. The last to move comes first."""
    return await database.rows(LIST, offset)


@router.post("", status_code=201, response_model=DealOut)
async def add_deal(body: DealIn) -> Record:
    """Adds a deal to the board."""
    await find_account(body.account_id)
    query = f"INSERT INTO deals (account_id, title, value, stage) VALUES ($1, $2, $3, $4) RETURNING {ANSWER}"
    return await database.row(query, body.account_id, body.title, body.value, body.stage)


@router.patch("/{deal_id}", response_model=DealOut)
async def move_deal(deal_id: uuid.UUID, body: Move) -> Record:
    """Moves a deal to another stage."""
    FEATURES.labels("move_deal").inc()
    return await find("deal", f"UPDATE deals SET {MOVE} WHERE id = $1 RETURNING {ANSWER}", deal_id, body.stage)


@router.put("/{deal_id}", response_model=DealOut)
async def change_deal(deal_id: uuid.UUID, body: DealIn) -> Record:
    """Replaces what people may set."""
    await find_account(body.account_id)
    query = f"UPDATE deals SET {MOVE}, account_id = $3, title = $4, value = $5 WHERE id = $1 RETURNING {ANSWER}"
    return await find("deal", query, deal_id, body.stage, body.account_id, body.title, body.value)


@router.delete("/{deal_id}", status_code=204)
async def delete_deal(deal_id: uuid.UUID) -> None:
    """Deletes a deal; does nothing when it is gone already."""
    await database.rows("DELETE FROM deals WHERE id = $1", deal_id)
