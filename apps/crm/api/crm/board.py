"""The pipeline as a board: open deals, and those closed in the last 30 days."""

import time
from typing import Annotated

from fastapi import APIRouter, Depends, Query
from pydantic import BaseModel

from crm import database
from crm.auth import current_user
from crm.database import Record
from crm.deals import ANSWER, DealOut
from crm.models import Stage
from crm.rows import SUM, Euros

router = APIRouter(prefix="/api/board", tags=["deals"], dependencies=[Depends(current_user)])

SINCE = "CASE WHEN {} IN ('won', 'lost') THEN now() - interval '30 days' ELSE '-infinity' END"
TOTALS = f"SELECT stage, count(*), {SUM} AS value FROM deals WHERE moved_at > {SINCE.format('stage')} GROUP BY stage"
CARDS = f"""
    SELECT {ANSWER}
      FROM unnest(ARRAY{[stage.value for stage in Stage]}) wanted,
           LATERAL (SELECT * FROM deals WHERE stage = wanted AND moved_at > {SINCE.format("wanted")}
                     ORDER BY moved_at DESC, id DESC LIMIT $1) page
     ORDER BY moved_at DESC, id DESC
"""


class Total(BaseModel):
    """All deals of a stage, however many of them are shown."""

    stage: Stage
    count: int
    value: Euros


class Board(BaseModel):
    """A stage without deals has no total."""

    totals: list[Total]
    deals: list[DealOut]


# Adding up reads all deals, and each open board asks again and again. This is when that last began, and its result.
last_totals: tuple[float, list[Record]] = (float("-inf"), [])


@router.get("", response_model=Board)
async def read_board(
    shown: Annotated[int, Query(ge=1, le=1000, description="Deals for each stage, the last to move first.")] = 10,
    max_age: Annotated[float, Query(ge=0, le=60, description="How many seconds old the totals may be.")] = 0,
) -> Record:
    """Returns the first deals of each stage, and the totals of all."""
    global last_totals
    now = time.monotonic()
    began, totals = last_totals
    if now - began >= max_age:
        totals = await database.rows(TOTALS)
        last_totals = (now, totals)
    return {"totals": totals, "deals": await database.rows(CARDS, shown)}
