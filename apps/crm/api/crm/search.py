"""One search box for everything."""

import uuid
from typing import Literal

from fastapi import APIRouter, Depends, Query
from pydantic import BaseModel
from sqlalchemy import text

from crm.auth import current_user
from crm.database import Session
from crm.metrics import FEATURES

router = APIRouter(prefix="/api/search", tags=["search"], dependencies=[Depends(current_user)])

# Trigram indexes serve each ILIKE, also in the middle of a word.
FOUND = text("""
    (SELECT 'account' AS kind, id AS account_id, name AS title, industry AS detail
       FROM accounts WHERE name ILIKE :pattern ORDER BY name LIMIT 5)
    UNION ALL
    (SELECT 'contact', account_id, c.name, a.name
       FROM contacts c JOIN accounts a ON a.id = account_id
      WHERE c.name ILIKE :pattern OR c.email ILIKE :pattern ORDER BY c.name LIMIT 5)
    UNION ALL
    (SELECT 'deal', account_id, title, a.name
       FROM deals d JOIN accounts a ON a.id = account_id WHERE title ILIKE :pattern ORDER BY title LIMIT 5)
""")


class Found(BaseModel):
    """A result, and the account whose page shows it."""

    kind: Literal["account", "contact", "deal"]
    account_id: uuid.UUID
    title: str
    detail: str


@router.get("")
async def search(session: Session, q: str = Query(min_length=2, max_length=100)) -> list[Found]:
    """Finds accounts, contacts and deals that contain `q`."""
    escaped = q.replace("\\", r"\\").replace("%", r"\%").replace("_", r"\_")
    rows = await session.execute(FOUND, {"pattern": f"%{escaped}%"})
    FEATURES.labels("search").inc()
    return [Found(**row._mapping) for row in rows]
