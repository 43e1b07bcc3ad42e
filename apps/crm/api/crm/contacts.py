"""People at accounts."""

import uuid

from fastapi import APIRouter, Depends
from pydantic import BaseModel

from crm import database
from crm.auth import current_user
from crm.changes import Change, change
from crm.database import Record
from crm.rows import PAGE, Filter, Line, Name, Offset, Row, containing

router = APIRouter(prefix="/api/contacts", tags=["contacts"], dependencies=[Depends(current_user)])


class ContactIn(BaseModel):
    """What people may set."""

    account_id: uuid.UUID
    name: Name
    title: Line = ""
    email: Line = ""
    phone: Line = ""


class ContactChange(Change):
    """Some fields of a contact."""

    account_id: uuid.UUID | None = None
    name: Name | None = None
    title: Line | None = None
    email: Line | None = None
    phone: Line | None = None


class ContactOut(Row):
    """A contact in a list."""

    account_id: uuid.UUID
    account_name: str = ""
    name: str
    title: str
    email: str
    phone: str


LIST = f"""
    SELECT c.id, account_id, c.name, title, email, phone, a.name AS account_name
      FROM contacts c JOIN accounts a ON a.id = account_id
     WHERE $1 = '%%' OR unaccent(concat_ws(' ', c.name, a.name, title)) ILIKE (SELECT plain($1))
     ORDER BY c.name, c.id LIMIT {PAGE} OFFSET $2
"""
COLUMNS = "account_id, name, title, email, phone"
ANSWER = f"id, {COLUMNS}, (SELECT name FROM accounts WHERE id = account_id) AS account_name"


@router.get("", response_model=list[ContactOut])
async def list_contacts(q: Filter = "", offset: Offset = 0) -> list[Record]:
    """Returns a page of contacts by name."""
    return await database.rows(LIST, containing(q), offset)


@router.post("", status_code=201, response_model=ContactOut)
async def add_contact(body: ContactIn) -> Record:
    """Adds a contact to an account."""
    query = f"INSERT INTO contacts ({COLUMNS}) VALUES ($1, $2, $3, $4, $5) RETURNING {ANSWER}"
    return await database.row(query, body.account_id, body.name, body.title, body.email, body.phone)


@router.patch("/{contact_id}", response_model=ContactOut)
async def change_contact(contact_id: uuid.UUID, body: ContactChange) -> Record:
    """Changes some fields."""
    return await change("contact", "contacts", contact_id, body, ANSWER)


@router.put("/{contact_id}", response_model=ContactOut)
async def replace_contact(contact_id: uuid.UUID, body: ContactIn) -> Record:
    """Replaces what people may set."""
    return await change_contact(contact_id, ContactChange(**body.model_dump()))


@router.delete("/{contact_id}", status_code=204)
async def delete_contact(contact_id: uuid.UUID) -> None:
    """Deletes a contact; does nothing when it is gone already."""
    await database.rows("DELETE FROM contacts WHERE id = $1", contact_id)
