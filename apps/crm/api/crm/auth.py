"""Signing in: a signed cookie that names the user."""

import hashlib
import secrets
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
from crm.turns import address_of, turn

COOKIE = "session"
SESSION_SECONDS = 12 * 3600
USER = "SELECT id, name, email, password_hash, seen_at FROM users"
SIGNED_IN = f"{USER} WHERE id = $1 AND NOT EXISTS (SELECT FROM ended_sessions WHERE id = $2)"
TOO_MANY = "Too many wrong passwords. Try again in 15 minutes."

hasher = PasswordHasher()
# Compared with when the email is unknown, so that the answer takes as long as for a wrong password.
NOBODY = hasher.hash(uuid.uuid4().hex)
signer = URLSafeTimedSerializer(required("SECRET_KEY"), salt="user/password")
router = APIRouter(prefix="/api/session", tags=["session"])


def session_of(user: Record) -> str:
    """Returns how the cookie begins. It names the password too, so that a new one ends all sessions."""
    password = hashlib.sha256(user["password_hash"].encode()).hexdigest()
    return f"{user['id']}/{password}"


def cookie_of(request: Request) -> str | None:
    """Returns what the cookie says, unless it is missing, forged or too old."""
    try:
        return signer.loads(request.cookies.get(COOKIE, ""), max_age=SESSION_SECONDS)
    except BadSignature:
        return None


def session_id(cookie: str) -> uuid.UUID:
    """Returns the session's key in `ended_sessions`."""
    return uuid.uuid5(uuid.NAMESPACE_OID, cookie)


async def current_user(request: Request) -> Record:
    """Returns who sent the request, or answers 401."""
    known = cookie_of(request)
    if known is None:
        raise HTTPException(401, "Sign in first.")
    user = await database.first_read(SIGNED_IN, known.partition("/")[0], session_id(known))
    if user is None or not known.startswith(session_of(user)):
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
    email, address = credentials.email.strip().lower(), address_of(request)
    if await attempts.exhausted(email, address):
        raise HTTPException(429, TOO_MANY)
    user = await database.first_read(f"{USER} WHERE email = $1", email)
    password = credentials.password.encode(errors="replace")
    try:
        async with turn(address):
            await run_in_threadpool(hasher.verify, user["password_hash"] if user else NOBODY, password)
    except VerifyMismatchError:
        user = None

    # Guesses that arrive together have all passed the first test.
    if await attempts.exhausted(email, address):
        raise HTTPException(429, TOO_MANY)
    if user is None:
        await attempts.count(email, address)
        raise HTTPException(401, "Wrong email or password.")
    response.set_cookie(
        COOKIE,
        # The random part keeps the cookies of a user's devices apart.
        signer.dumps(f"{session_of(user)}/{secrets.token_urlsafe(12)}"),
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
async def sign_out(request: Request, response: Response) -> None:
    """Ends the session, also for each copy of its cookie."""
    if known := cookie_of(request):
        query = """WITH expired AS (DELETE FROM ended_sessions WHERE created_at < now() - $2::interval)
                   INSERT INTO ended_sessions (id) VALUES ($1) ON CONFLICT DO NOTHING"""
        await database.rows(query, session_id(known), timedelta(seconds=2 * SESSION_SECONDS))
    response.delete_cookie(COOKIE)
