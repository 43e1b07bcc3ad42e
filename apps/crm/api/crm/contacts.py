"""People at accounts."""

import uuid

from fastapi import APIRouter, Depends
from pydantic import BaseModel, Field
from sqlalchemy import select

from crm import rows
from crm.auth import current_user
from crm.database import Session
from crm.models import Account, Contact
from crm.rows import Row, find, named

LIST_MAX = 500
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


@router.get("")
async def list_contacts(session: Session) -> list[ContactOut]:
    """Returns contacts by name."""
    query = select(Contact, Account.name).join(Account).order_by(Contact.name).limit(LIST_MAX)
    return [named(ContactOut, contact, account_name=name) for contact, name in await session.execute(query)]


@router.post("", status_code=201)
async def add_contact(body: ContactIn, session: Session) -> ContactOut:
    """Adds a contact to an account."""
    account = await find(session, Account, body.account_id)
    contact = await rows.add(session, Contact(**body.model_dump()))
    return named(ContactOut, contact, account_name=account.name)


@router.put("/{contact_id}")
async def change_contact(contact_id: uuid.UUID, body: ContactIn, session: Session) -> ContactOut:
    """Replaces what people may set."""
    contact = await find(session, Contact, contact_id)
    account = await find(session, Account, body.account_id)
    return named(ContactOut, await rows.change(session, contact, body), account_name=account.name)


@router.delete("/{contact_id}", status_code=204)
async def delete_contact(contact_id: uuid.UUID, session: Session) -> None:
    """Deletes a contact."""
    await rows.delete(session, Contact, contact_id)
