"""One search box for everything."""

import re
import uuid
from typing import Annotated, Literal

from fastapi import APIRouter, Depends, Query
from pydantic import BaseModel

from crm import database
from crm.auth import current_user
from crm.database import Record
from crm.metrics import FEATURES
from crm.rows import PAGE, containing

router = APIRouter(prefix="/api/search", tags=["search"], dependencies=[Depends(current_user)])

# Trigram indexes serve each LIKE, also in the middle of a word. Counting all matches would read them all.
FOUND = f"""
    (SELECT 'account' AS kind, id AS account_id, name AS title, industry AS detail, count(*) OVER () AS matches
       FROM (SELECT * FROM accounts WHERE plain(name) ILIKE plain($1) LIMIT {PAGE + 1}) a
      ORDER BY name LIMIT $3)
    UNION ALL
    (SELECT 'contact', account_id, name, (SELECT name FROM accounts WHERE id = account_id), count(*) OVER ()
       FROM (SELECT * FROM contacts
              WHERE plain(name || ' ' || email) ILIKE plain($1) OR regexp_replace(phone, '[^0-9]', '', 'g') LIKE $2
              LIMIT {PAGE + 1}) c
      ORDER BY c.name LIMIT $3)
    UNION ALL
    (SELECT 'deal', account_id, title, (SELECT name FROM accounts WHERE id = account_id), count(*) OVER ()
       FROM (SELECT * FROM deals WHERE plain(title) ILIKE plain($1) LIMIT {PAGE + 1}) d
      ORDER BY title LIMIT $3)
"""


class Found(BaseModel):
    """A result, and the account whose page shows it."""

    kind: Literal["account", "contact", "deal"]
    account_id: uuid.UUID
    title: str
    detail: str
    matches: int
    """How many of this kind there are. 51 means more than 50."""


def phone_pattern(text: str) -> str | None:
    """Returns the pattern for the digits of a phone number, if `text` may be one."""
    digits = re.sub("[^0-9]", "", text).lstrip("0")
    if len(digits) < 3 or any(character.isalpha() for character in text):
        return None
    # A number's end is the same with and without its country's code.
    return f"%{digits[-7:]}%"


@router.get("", response_model=list[Found])
async def search(
    q: Annotated[str, Query(min_length=1, max_length=100)],
    shown: Annotated[int, Query(ge=1, le=PAGE, description="Results for each kind.")] = 5,
) -> list[Record]:
    """Finds accounts, contacts and deals that contain `q`, whatever its case and accents."""
    found = await database.rows(FOUND, containing(q), phone_pattern(q), shown)
    FEATURES.labels("search").inc()
    return found
