"""Signing in: a signed cookie that names the user."""

import asyncio
import hashlib
import uuid
from datetime import UTC, datetime, timedelta
from typing import Annotated

from argon2 import PasswordHasher
from argon2.exceptions import VerifyMismatchError
from fastapi import APIRouter, Depends, HTTPException, Request, Response
from fastapi.concurrency import run_in_threadpool
from itsdangerous import BadSignature, URLSafeTimedSerializer
from pydantic import BaseModel

from crm import attempts, database
from crm.database import Record
from crm.settings import required

COOKIE = "session"
SESSION_SECONDS = 12 * 3600
USER = "SELECT id, name, email, password_hash, seen_at FROM users"
TOO_MANY = "Too many wrong passwords. Try again in 15 minutes."

hasher = PasswordHasher()
# Compared with when the email is unknown, so that the answer takes as long as for a wrong password.
NOBODY = hasher.hash(uuid.uuid4().hex)
# Each check takes 64 MiB, so sign-ins take turns.
turn = asyncio.Lock()
signer = URLSafeTimedSerializer(required("SECRET_KEY"), salt="user/password")
router = APIRouter(prefix="/api/session", tags=["session"])


def session_of(user: Record) -> str:
    """Returns what the cookie says. It names the password too, so that a new one ends all sessions."""
    password = hashlib.sha256(user["password_hash"].encode()).hexdigest()
    return f"{user['id']}/{password}"


async def current_user(request: Request) -> Record:
    """Returns who sent the request, or answers 401."""
    try:
        known = signer.loads(request.cookies.get(COOKIE, ""), max_age=SESSION_SECONDS)
    except BadSignature:
        raise HTTPException(401, "Sign in first.") from None
    user = await database.first_read(f"{USER} WHERE id = $1", known.partition("/")[0])
    if user is None or session_of(user) != known:
        raise HTTPException(401, "Sign in again.")
    now = datetime.now(UTC)
    if user["seen_at"] is None or now - user["seen_at"] > timedelta(minutes=1):
        await database.rows("UPDATE users SET seen_at = $2 WHERE id = $1", user["id"], now)
    return user


CurrentUser = Annotated[Record, Depends(current_user)]


class Credentials(BaseModel):
    """What the sign-in form sends."""

    email: str
    password: str


class Me(BaseModel):
    """The user who is signed in."""

    name: str
    email: str


@router.post("")
async def sign_in(credentials: Credentials, request: Request, response: Response) -> Me:
    """Checks the password and sets the cookie."""
    email = credentials.email.strip().lower()
    if await attempts.exhausted(email):
        raise HTTPException(429, TOO_MANY)
    user = await database.first_read(f"{USER} WHERE email = $1", email)
    password = credentials.password.encode(errors="replace")
    try:
        async with turn:
            await run_in_threadpool(hasher.verify, user["password_hash"] if user else NOBODY, password)
    except VerifyMismatchError:
        user = None

    # Guesses that arrive together have all passed the first test.
    if await attempts.exhausted(email):
        raise HTTPException(429, TOO_MANY)
    if user is None:
        await attempts.count(email)
        raise HTTPException(401, "Wrong email or password.")
    response.set_cookie(
        COOKIE,
        signer.dumps(session_of(user)),
        max_age=SESSION_SECONDS,
        httponly=True,
        samesite="lax",
        secure=request.url.scheme == "https",
    )
    return Me(name=user["name"], email=user["email"])


@router.get("")
async def who_am_i(user: CurrentUser) -> Me:
    """Returns the user who is signed in."""
    return Me(name=user["name"], email=user["email"])


@router.delete("", status_code=204)
async def sign_out(response: Response) -> None:
    """Removes the cookie."""
    response.delete_cookie(COOKIE)
