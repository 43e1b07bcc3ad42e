"""One search box for everything."""

import uuid
from typing import Literal

from fastapi import APIRouter, Depends, Query
from pydantic import BaseModel

from crm import database
from crm.auth import current_user
from crm.database import Record
from crm.metrics import FEATURES
from crm.rows import containing

router = APIRouter(prefix="/api/search", tags=["search"], dependencies=[Depends(current_user)])

# Trigram indexes serve each ILIKE, also in the middle of a word.
FOUND = """
    (SELECT 'account' AS kind, id AS account_id, name AS title, industry AS detail
       FROM accounts WHERE name ILIKE $1 ORDER BY name LIMIT 5)
    UNION ALL
    (SELECT 'contact', account_id, c.name, a.name
       FROM contacts c JOIN accounts a ON a.id = account_id
      WHERE c.name ILIKE $1 OR c.email ILIKE $1 ORDER BY c.name LIMIT 5)
    UNION ALL
    (SELECT 'deal', account_id, title, a.name
       FROM deals d JOIN accounts a ON a.id = account_id WHERE title ILIKE $1 ORDER BY title LIMIT 5)
"""


class Found(BaseModel):
    """A result, and the account whose page shows it."""

    kind: Literal["account", "contact", "deal"]
    account_id: uuid.UUID
    title: str
    detail: str


@router.get("", response_model=list[Found])
async def search(q: str = Query(min_length=2, max_length=100)) -> list[Record]:
    """Finds accounts, contacts and deals that contain `q`."""
    found = await database.rows(FOUND, containing(q))
    FEATURES.labels("search").inc()
    return found
