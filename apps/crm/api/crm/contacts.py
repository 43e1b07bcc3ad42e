"""People at accounts."""

import uuid

from fastapi import APIRouter, Depends
from pydantic import BaseModel, Field

from crm import database
from crm.auth import current_user
from crm.database import Record
from crm.rows import PAGE, Filter, Offset, Row, containing, find, find_account

router = APIRouter(prefix="/api/contacts", tags=["contacts"], dependencies=[Depends(current_user)])


class ContactIn(BaseModel):
    """What people may set."""

    account_id: uuid.UUID
    name: str = Field(min_length=1)
    title: str = ""
    email: str = ""
    phone: str = ""


class ContactOut(ContactIn, Row):
    """A contact in a list."""

    account_name: str = ""


LIST = f"""
    SELECT c.id, account_id, c.name, title, email, phone, a.name AS account_name
      FROM contacts c JOIN accounts a ON a.id = account_id
     WHERE $1 = '%%' OR concat_ws(' ', c.name, a.name, title) ILIKE $1
     ORDER BY c.name, c.id LIMIT {PAGE} OFFSET $2
"""
COLUMNS = "account_id, name, title, email, phone"


@router.get("", response_model=list[ContactOut])
async def list_contacts(q: Filter = "", offset: Offset = 0) -> list[Record]:
    """Returns a page of contacts by name."""
    return await database.rows(LIST, containing(q), offset)


@router.post("", status_code=201, response_model=ContactOut)
async def add_contact(body: ContactIn) -> Record:
    """Adds a contact to an account."""
    account = await find_account(body.account_id)
    query = f"INSERT INTO contacts ({COLUMNS}) VALUES ($1, $2, $3, $4, $5) RETURNING id, {COLUMNS}"
    return account | await database.row(query, body.account_id, body.name, body.title, body.email, body.phone)


@router.put("/{contact_id}", response_model=ContactOut)
async def change_contact(contact_id: uuid.UUID, body: ContactIn) -> Record:
    """Replaces what people may set."""
    account = await find_account(body.account_id)
    query = f"UPDATE contacts SET ({COLUMNS}) = ($2, $3, $4, $5, $6) WHERE id = $1 RETURNING id, {COLUMNS}"
    values = (body.account_id, body.name, body.title, body.email, body.phone)
    return account | await find("contact", query, contact_id, *values)


@router.delete("/{contact_id}", status_code=204)
async def delete_contact(contact_id: uuid.UUID) -> None:
    """Deletes a contact; does nothing when it is gone already."""
    await database.rows("DELETE FROM contacts WHERE id = $1", contact_id)
