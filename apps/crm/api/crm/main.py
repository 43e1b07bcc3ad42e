"""The application: routes, health checks, metrics."""

from contextlib import asynccontextmanager

import asyncpg
from fastapi import FastAPI, Request, Response
from fastapi.exceptions import RequestValidationError
from fastapi.responses import JSONResponse
from starlette.datastructures import MutableHeaders
from starlette.middleware.body_limit import RequestBodyLimitMiddleware
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from crm import accounts, auth, board, contacts, deals, metrics, search
from crm.changes import Conflict, conflict
from crm.database import connected, failed, ping

# The longest note fits, even if each of its characters is an escaped emoji.
BODY_BYTES_MAX = 256 * 1024
# What people read beside a field, by the type of pydantic's error.
REASONS = {
    "string_too_short": "Fill this in.",
    "string_pattern_mismatch": "Fill this in.",
    "string_too_long": "This can have at most {max_length:,} characters.",
    "greater_than_equal": "This must be at least {ge:,}.",
    "less_than_equal": "This can be at most {le:,}.",
    "decimal_max_places": "This can have at most {decimal_places} digits for cents.",
}


@asynccontextmanager
async def lifespan(app: FastAPI):
    """Keeps the database connections while the server runs."""
    async with connected():
        yield


class LeaveConnections:
    """Closes each connection with its next answer once the server is stopping, so that proxies do not reuse it."""

    def __init__(self, app: ASGIApp) -> None:
        self.app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Adds `Connection: close` while the server is stopping."""

        async def say_close(message: Message) -> None:
            if message["type"] == "http.response.start":
                MutableHeaders(scope=message)["Connection"] = "close"
            await send(message)

        await self.app(scope, receive, say_close if app.state.stopping else send)


class NameRequests:
    """Puts the request's ID into each traceback, so that one search finds it and the load balancer's line."""

    def __init__(self, app: ASGIApp) -> None:
        self.app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        try:
            await self.app(scope, receive, send)
        except Exception as error:
            request_id = dict(scope.get("headers", [])).get(b"x-request-id", b"")
            error.add_note(f"request_id={request_id.decode('latin-1')}")
            raise


app = FastAPI(
    title="CRM",
    lifespan=lifespan,
    docs_url="/api/docs",
    openapi_url="/api/openapi.json",
    # Otherwise, each request looks for OpenTelemetry. Prometheus gets our metrics.
    telemetry={"tracing": False, "metrics": False, "logs": False},
)
app.state.stopping = False
app.state.met_database = False
app.add_middleware(RequestBodyLimitMiddleware, max_body_size=BODY_BYTES_MAX)
app.add_middleware(metrics.CountRequests)
app.add_middleware(LeaveConnections)
app.add_middleware(NameRequests)
for failure in (asyncpg.InterfaceError, asyncpg.PostgresError, OSError):
    app.add_exception_handler(failure, failed)
app.add_exception_handler(Conflict, conflict)
# FastAPI tries routes in this order, so the busiest come first.
for module in (accounts, search, board, deals, contacts, auth, metrics):
    app.include_router(module.router)
app.include_router(accounts.history)


@app.exception_handler(RequestValidationError)
async def invalid(_: Request, error: RequestValidationError) -> Response:
    """Says what is wrong with a request. FastAPI's own answer repeats the input, and fails if that is not JSON."""
    detail = []
    for problem in error.errors():
        reason = REASONS.get(problem["type"], "").format(**problem.get("ctx", {}))
        detail.append({"type": problem["type"], "loc": problem["loc"], "msg": reason or problem["msg"]})
    return JSONResponse({"detail": detail}, 422)


@app.get("/healthz", include_in_schema=False)
async def healthz() -> str:
    """The process works. Says nothing of the database: a restart would not bring it back."""
    return "ok"


@app.get("/readyz", include_in_schema=False)
async def readyz(response: Response) -> str:
    """Ready once the database has answered, until the server stops.

    A database that is lost later does not change that: all replicas would leave the load balancer at once, while
    requests that wait for the failover succeed.
    """
    if app.state.stopping:
        response.status_code = 503
        return "stopping"
    if not app.state.met_database:
        try:
            await ping()
        except Exception as error:
            response.status_code = 503
            return f"no database: {error}"
        app.state.met_database = True
    return "ok"
