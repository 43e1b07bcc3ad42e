"""An ordinary FastAPI application, for users.py."""
import asyncio
import json
import logging
import os
import time
import uuid

from fastapi import FastAPI, Request, Response
from fastapi.responses import HTMLResponse, StreamingResponse

PROCESS, VERSION = uuid.uuid4().hex, os.environ.get("VERSION")
app = FastAPI()
logging.basicConfig(level=logging.INFO)


@app.get("/health")
def health():
    """Like every handler without `async`, it needs one of FastAPI's 40 threads."""


@app.get("/ask")
def ask(until: float):
    time.sleep(max(0, until - time.time()))


@app.get("/")
async def page():
    # On a new connection, the request for the script may reach another replica.
    return HTMLResponse(f'<script src="assets/{VERSION}.js"></script>', headers={"Connection": "close"})


@app.get(f"/assets/{VERSION}.js")
async def script():
    return Response(VERSION, media_type="text/javascript")


@app.get("/echo")
async def echo(request: Request, response: Response):
    response.headers["Connection"] = "close"
    return {"process": PROCESS, "version": VERSION, "key": os.environ.get("KEY"), "headers": dict(request.headers)}


@app.get("/stream")
async def stream(request: Request, kind: str, goes_on: bool):
    async def lines():
        yield f"{time.time()}\n"
        while not await request.is_disconnected():
            await asyncio.sleep(1)
            if goes_on:
                yield f"{time.time()}\n"

    return StreamingResponse(lines(), media_type=kind)


@app.get("/export")
def export():
    """Needs more than `memory_mib`."""
    return len([b"x" * 10_000_000 for _ in range(60)])


@app.get("/rows")
async def rows():
    return [{"id": number, "name": f"Customer {number}", "stage": "open"} for number in range(5000)]


@app.get("/fail")
async def fail(order: str):
    logging.info("received %s", order)
    logging.error("refused %s", order)
    print(json.dumps({"level": "ERROR", "message": f"unpaid {order}"}))
    raise ValueError(f"unknown {order}")
