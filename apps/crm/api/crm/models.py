"""The tables, from which Alembic makes migrations. Requests use SQL: loading objects took most of their time."""

import enum
import uuid
from datetime import datetime
from typing import ClassVar

from sqlalchemy import BigInteger, DateTime, ForeignKey, Index, SmallInteger, Text, column, func, text
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column


class Base(DeclarativeBase):
    """All tables have an id and the time at which the row was made."""

    type_annotation_map: ClassVar = {str: Text, datetime: DateTime(timezone=True)}

    id: Mapped[uuid.UUID] = mapped_column(primary_key=True, server_default=func.gen_random_uuid())
    created_at: Mapped[datetime] = mapped_column(server_default=func.now())


def searched(name: str, expression: str) -> Index:
    """Returns an index that serves ILIKE '%part of a word%'. The function `plain` removes accents."""
    words = column(expression, is_literal=True).label("words")
    return Index(name, words, postgresql_using="gin", postgresql_ops={"words": "gin_trgm_ops"})


class Stage(enum.StrEnum):
    """Where a deal is in the pipeline, in order."""

    LEAD = "lead"
    QUALIFIED = "qualified"
    PROPOSAL = "proposal"
    NEGOTIATION = "negotiation"
    WON = "won"
    LOST = "lost"


class User(Base):
    """Somebody who can sign in."""

    __tablename__ = "users"

    email: Mapped[str] = mapped_column(unique=True)
    name: Mapped[str]
    password_hash: Mapped[str]
    seen_at: Mapped[datetime | None]


class EndedSession(Base):
    """A cookie whose user has signed out. It is kept until the cookie has expired."""

    __tablename__ = "ended_sessions"


class Account(Base):
    """A company that we sell to."""

    __tablename__ = "accounts"
    __table_args__ = (searched("ix_accounts_search", "plain(name)"), Index("ix_accounts_order", "name", "id"))

    name: Mapped[str]
    industry: Mapped[str] = mapped_column(server_default="")
    website: Mapped[str] = mapped_column(server_default="")


class Contact(Base):
    """A person at an account."""

    __tablename__ = "contacts"
    __table_args__ = (
        searched("ix_contacts_search", "plain((name || ' ') || email)"),
        searched("ix_contacts_phone", "regexp_replace(phone, '[^0-9]', '', 'g')"),
        Index("ix_contacts_order", "name", "id"),
    )

    account_id: Mapped[uuid.UUID] = mapped_column(ForeignKey("accounts.id", ondelete="CASCADE"), index=True)
    name: Mapped[str]
    title: Mapped[str] = mapped_column(server_default="")
    email: Mapped[str] = mapped_column(server_default="")
    phone: Mapped[str] = mapped_column(server_default="")


class Deal(Base):
    """A possible sale."""

    __tablename__ = "deals"
    __table_args__ = (
        searched("ix_deals_search", "plain(title)"),
        Index("ix_deals_order", "moved_at", "id"),
        Index("ix_deals_board", "stage", "moved_at", "id"),
    )

    account_id: Mapped[uuid.UUID] = mapped_column(ForeignKey("accounts.id", ondelete="CASCADE"), index=True)
    title: Mapped[str]
    value: Mapped[int] = mapped_column(BigInteger)
    """In whole euros."""
    cents: Mapped[int] = mapped_column(SmallInteger, server_default="0")
    """What the deal is worth above `value`, from 0 to 99."""
    stage: Mapped[str] = mapped_column(server_default=Stage.LEAD)
    moved_at: Mapped[datetime] = mapped_column(server_default=func.now())


class Activity(Base):
    """Something that happened with an account: a call, a meeting, an email, a note."""

    __tablename__ = "activities"

    account_id: Mapped[uuid.UUID] = mapped_column(ForeignKey("accounts.id", ondelete="CASCADE"), index=True)
    user_id: Mapped[uuid.UUID] = mapped_column(ForeignKey("users.id"))
    kind: Mapped[str]
    text: Mapped[str]


class Job(Base):
    """Work for the agents. They take it from this table and write the answer into it."""

    __tablename__ = "jobs"
    __table_args__ = (Index("ix_jobs_waiting", "run_at", postgresql_where=text("state = 'waiting'")),)

    account_id: Mapped[uuid.UUID] = mapped_column(ForeignKey("accounts.id", ondelete="CASCADE"), index=True)
    kind: Mapped[str]
    state: Mapped[str] = mapped_column(server_default="waiting")
    attempts: Mapped[int] = mapped_column(server_default="0")
    run_at: Mapped[datetime] = mapped_column(server_default=func.now())
    """Not before this time. A worker moves it ahead while it works, so a dead worker's job is taken again."""
    finished_at: Mapped[datetime | None]
    answer: Mapped[str | None]
    error: Mapped[str | None]
    tokens: Mapped[int] = mapped_column(server_default="0")
