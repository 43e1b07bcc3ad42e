"""Changes only the fields that a request names, and only if nobody else has changed them."""

import uuid
from typing import Any

from fastapi import Request, Response
from fastapi.encoders import jsonable_encoder
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field

from crm import database
from crm.database import Record
from crm.rows import find


class Change(BaseModel):
    """Fields that are missing or null stay as they are."""

    was: dict[str, Any] = Field(
        default={}, description="Fields as you have read them. If one differs now, the answer is 409, with the row."
    )

    def columns(self) -> Record:
        """Returns the new values by column."""
        return self.model_dump(exclude_none=True, exclude={"was"})


class Conflict(Exception):
    """Somebody else has changed the row."""

    def __init__(self, current: Record) -> None:
        self.current = current


async def change(what: str, table: str, row_id: uuid.UUID, body: Change, answer: str, also: str = "id = id") -> Record:
    """Returns the columns `answer` of the changed row. `also` is one more assignment; the first field is $2."""
    columns = body.columns()
    arguments = [row_id, *columns.values()]
    assignments = [f"{name} = ${number}" for number, name in enumerate(columns, 2)]
    condition = "id = $1"
    if body.was:
        arguments.append(body.was)
        condition += f" AND (SELECT to_jsonb(seen) FROM (SELECT {answer}) seen) @> ${len(arguments)}::json::jsonb"

    query = f"UPDATE {table} SET {', '.join([*assignments, also])} WHERE {condition} RETURNING {answer}"
    if row := await database.row(query, *arguments):
        return row
    raise Conflict(await find(what, f"SELECT {answer} FROM {table} WHERE id = $1", row_id))


async def conflict(_: Request, error: Conflict) -> Response:
    """Answers with the row as it is now."""
    body = {"detail": "Somebody else has changed this meanwhile.", "current": error.current}
    return JSONResponse(jsonable_encoder(body), 409)
