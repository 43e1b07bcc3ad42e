"""The pipeline."""

import uuid
from datetime import datetime
from decimal import Decimal
from typing import Annotated

from fastapi import APIRouter, Depends
from pydantic import BaseModel, Field

from crm import database
from crm.auth import current_user
from crm.changes import Change, change
from crm.database import Record
from crm.metrics import FEATURES
from crm.models import Stage
from crm.rows import PAGE, Euros, Name, Offset, Row

router = APIRouter(prefix="/api/deals", tags=["deals"], dependencies=[Depends(current_user)])

Amount = Annotated[Decimal, Field(ge=0, le=10**12, decimal_places=2)]


class DealIn(BaseModel):
    """A new deal."""

    account_id: uuid.UUID
    title: Name
    value: Amount
    stage: Stage = Stage.LEAD


class DealOut(Row):
    """A deal on the board."""

    account_id: uuid.UUID
    account_name: str = ""
    title: str
    value: Euros
    stage: Stage
    moved_at: datetime


class DealChange(Change):
    """Some fields of a deal."""

    stage: Stage | None = None
    account_id: uuid.UUID | None = None
    title: Name | None = None
    value: Amount | None = None

    def columns(self) -> Record:
        """The table has euros and cents apart."""
        columns = super().columns()
        if self.value is not None:
            columns["value"], columns["cents"] = euros_and_cents(self.value)
        return columns


def euros_and_cents(amount: Decimal) -> tuple[int, int]:
    """Splits an amount."""
    return divmod(int(amount * 100), 100)


VALUE = "(value * 100 + cents)::float8 / 100 AS value"
ANSWER = f"""
    id, account_id, title, {VALUE}, stage, moved_at, (SELECT name FROM accounts WHERE id = account_id) AS account_name
"""
LIST = f"""
    SELECT {ANSWER}
      FROM (SELECT * FROM deals WHERE stage NOT IN ('won', 'lost') OR moved_at > now() - interval '30 days'
             ORDER BY moved_at DESC, id DESC LIMIT {PAGE} OFFSET $1) page
     ORDER BY moved_at DESC, id DESC
"""
MOVE = "moved_at = CASE WHEN stage = $2 THEN moved_at ELSE now() END"


@router.get("", response_model=list[DealOut])
async def list_deals(offset: Offset = 0) -> list[Record]:
    """Returns a page of the board: open deals, and those closed in the last 30 days. The last to move comes first."""
    return await database.rows(LIST, offset)


@router.post("", status_code=201, response_model=DealOut)
async def add_deal(body: DealIn) -> Record:
    """Adds a deal to the board."""
    query = f"""INSERT INTO deals (account_id, title, stage, value, cents) VALUES ($1, $2, $3, $4, $5)
                RETURNING {ANSWER}"""
    return await database.row(query, body.account_id, body.title, body.stage, *euros_and_cents(body.value))


@router.patch("/{deal_id}", response_model=DealOut)
async def change_deal(deal_id: uuid.UUID, body: DealChange) -> Record:
    """Changes some fields, such as the stage."""
    if body.stage is None:
        return await change("deal", "deals", deal_id, body, ANSWER)
    FEATURES.labels("move_deal").inc()
    return await change("deal", "deals", deal_id, body, ANSWER, also=MOVE)


@router.put("/{deal_id}", response_model=DealOut)
async def replace_deal(deal_id: uuid.UUID, body: DealIn) -> Record:
    """Replaces what people may set."""
    return await change_deal(deal_id, DealChange(**body.model_dump()))


@router.delete("/{deal_id}", status_code=204)
async def delete_deal(deal_id: uuid.UUID) -> None:
    """Deletes a deal; does nothing when it is gone already."""
    await database.rows("DELETE FROM deals WHERE id = $1", deal_id)
