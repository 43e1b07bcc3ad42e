"""What Prometheus reads at /metrics."""

import time

from fastapi import APIRouter, Response
from prometheus_client import CONTENT_TYPE_LATEST, Counter, Gauge, Histogram, generate_latest
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from crm import database
from crm.rows import SUM

# The name that most frameworks use, so that `ennead app list` and ready-made dashboards find it.
SECONDS = Histogram(
    "http_request_duration_seconds",
    "Time to answer a request.",
    ["method", "handler", "status"],
    buckets=(0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10),
)
FEATURES = Counter("crm_feature_uses_total", "How often people used a feature.", ["feature"])
# Every replica reads these two from the database, so a dashboard takes their maximum, not their sum.
ACTIVE_USERS = Gauge("crm_active_users", "Users seen in the last 15 minutes.")
PIPELINE = Gauge("crm_pipeline_euros", "Value of the deals in a stage.", ["stage"])

router = APIRouter()


class CountRequests:
    """Measures requests by handler and status."""

    def __init__(self, app: ASGIApp) -> None:
        self.app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Passes the request on and notes how it was answered."""
        if scope["type"] != "http":
            return await self.app(scope, receive, send)
        start = time.perf_counter()
        status = 500

        async def note_status(message: Message) -> None:
            nonlocal status
            if message["type"] == "http.response.start":
                status = message["status"]
            await send(message)

        try:
            await self.app(scope, receive, note_status)
        finally:
            # The template, such as /api/deals/{deal_id}: one series per handler, not one per deal.
            handler = getattr(scope.get("route"), "path", "none")
            SECONDS.labels(scope["method"], handler, status).observe(time.perf_counter() - start)


@router.get("/metrics", include_in_schema=False)
async def metrics() -> Response:
    """Answers without the business figures while the database is away."""
    ACTIVE_USERS.set(float("nan"))
    PIPELINE.clear()
    try:
        users = await database.first_read("SELECT count(*) FROM users WHERE seen_at > now() - interval '15 minutes'")
        stages = await database.rows(f"SELECT stage, {SUM} AS sum FROM deals GROUP BY stage")
        ACTIVE_USERS.set(users["count"])
        for stage in stages:
            PIPELINE.labels(stage["stage"]).set(stage["sum"])
    except Exception as error:
        if not database.is_lost(error):
            raise
    return Response(generate_latest(), media_type=CONTENT_TYPE_LATEST)
