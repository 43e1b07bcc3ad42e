"""What requests share that read and change rows.

Requests return plain records, and FastAPI validates each once, against the `response_model`.
"""

import uuid
from typing import Annotated

from fastapi import HTTPException, Query
from pydantic import BaseModel

from crm import database
from crm.database import Record

# A list is complete when a page has fewer rows. The frontend knows this number.
PAGE = 50

Offset = Annotated[int, Query(ge=0, le=10**9, description=f"Rows to skip. A page has {PAGE}.")]
Filter = Annotated[str, Query(max_length=100, description="Only rows that contain this text.")]


class Row(BaseModel):
    """An answer that is read from a row of the database."""

    id: uuid.UUID


async def find(what: str, query: str, *arguments: object) -> Record:
    """Returns the row of a statement, or answers 404."""
    row = await database.row(query, *arguments)
    if row is None:
        raise HTTPException(404, f"There is no {what} with this id.")
    return row


async def find_account(account_id: uuid.UUID) -> Record:
    """Returns the `account_name` that answers about contacts and deals have, or answers 404."""
    return await find("account", "SELECT name AS account_name FROM accounts WHERE id = $1", account_id)


def containing(text: str) -> str:
    """Returns the pattern with which ILIKE finds `text` anywhere."""
    escaped = text.replace("\\", r"\\").replace("%", r"\%").replace("_", r"\_")
    return f"%{escaped}%"
