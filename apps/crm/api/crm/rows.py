"""What requests share that read and change rows.

Requests return plain records, and FastAPI validates each once, against the `response_model`.
"""

import uuid
from typing import Annotated

from fastapi import HTTPException, Query
from pydantic import BaseModel, PlainSerializer, StringConstraints

from crm import database
from crm.database import Record

# A list is complete when a page has fewer rows. The frontend knows this number.
PAGE = 50

Offset = Annotated[int, Query(ge=0, le=10**9, description=f"Rows to skip. A page has {PAGE}.")]
Filter = Annotated[str, Query(max_length=100, description="Only rows that contain this text.")]

# Limits are for requests only: rows may be older than they are.
Line = Annotated[str, StringConstraints(strip_whitespace=True, max_length=300)]
Name = Annotated[str, StringConstraints(strip_whitespace=True, min_length=1, max_length=300)]
Note = Annotated[str, StringConstraints(pattern=r"\S", max_length=20_000)]

# A float holds each cent up to 90 trillion euros. The database adds up exactly.
Euros = Annotated[float, PlainSerializer(lambda euros: int(euros) if euros.is_integer() else euros, int | float)]
SUM = "coalesce(sum(value) + sum(cents) / 100.0, 0)::float8"


class Row(BaseModel):
    """An answer that is read from a row of the database."""

    id: uuid.UUID


async def find(what: str, query: str, *arguments: object) -> Record:
    """Returns the row of a statement, or answers 404."""
    row = await database.row(query, *arguments)
    if row is None:
        raise HTTPException(404, f"This {what} does not exist. Somebody may have deleted it.")
    return row


def containing(text: str) -> str:
    """Returns the pattern with which ILIKE finds `text` anywhere."""
    escaped = text.replace("\\", r"\\").replace("%", r"\%").replace("_", r"\_")
    return f"%{escaped}%"
