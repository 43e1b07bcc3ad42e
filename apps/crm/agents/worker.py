"""Takes jobs from the database and has a language model do them: `python worker.py`.

Run as many as you like: no two take the same job.
"""

import logging
import os
import signal
import threading

from prometheus_client import Counter, Histogram, start_http_server

from database import Database
from llm import TIMEOUT_SECONDS, Refused, TryLater, ask
from record import INSTRUCTIONS, RULES, record

# All workers together; when it is used up, jobs wait for the next day.
DAILY_TOKENS = int(os.environ.get("LLM_DAILY_TOKENS", "1000000"))
ATTEMPTS_MAX = 4
FIRST_RETRY_SECONDS = float(os.environ.get("LLM_RETRY_SECONDS", "5"))
# If a worker dies, another one takes its job after this time.
LEASE_SECONDS = 2 * TIMEOUT_SECONDS
IDLE_SECONDS = 1

JOBS = Counter("crm_agent_jobs_total", "Jobs by kind and result.", ["kind", "result"])
TOKENS = Counter("crm_agent_tokens_total", "Tokens of questions and answers.")
SECONDS = Histogram("crm_agent_seconds", "Time that the model took.", buckets=(0.5, 1, 2, 5, 10, 20, 40, 60))

# A counter that first appears with its first job would hide that job from `rate()`.
for kind in INSTRUCTIONS:
    for result in ("done", "retried", "failed", "over_budget"):
        JOBS.labels(kind, result)

log = logging.getLogger("agents")

CLAIM = """
    UPDATE jobs SET attempts = attempts + 1, run_at = now() + %(lease)s * interval '1 second'
     WHERE id = (SELECT id FROM jobs WHERE state = 'waiting' AND run_at <= now()
                  ORDER BY run_at LIMIT 1 FOR UPDATE SKIP LOCKED)
    RETURNING id, account_id, kind, attempts
"""
# `attempts` proves that the job is still ours: a worker that took it over has raised it.
FINISH = """
    UPDATE jobs SET state = %(state)s, answer = %(answer)s, error = %(error)s, tokens = tokens + %(tokens)s,
           finished_at = now()
     WHERE id = %(id)s AND attempts = %(attempts)s AND state = 'waiting'
"""
POSTPONE = """
    UPDATE jobs SET run_at = now() + %(seconds)s * interval '1 second', error = %(error)s
     WHERE id = %(id)s AND attempts = %(attempts)s AND state = 'waiting'
"""
WAIT_FOR_TOMORROW = """
    UPDATE jobs SET run_at = date_trunc('day', now()) + interval '1 day', attempts = 0, error = %(error)s
     WHERE id = %(id)s AND attempts = %(attempts)s AND state = 'waiting'
"""
SPENT_TODAY = "SELECT coalesce(sum(tokens), 0) AS tokens FROM jobs WHERE finished_at >= date_trunc('day', now())"


def work(database: Database) -> bool:
    """Does one job. Returns whether there was one."""
    claimed = database.run(CLAIM, lease=LEASE_SECONDS)
    if not claimed:
        return False
    job = claimed[0]
    mine = {"id": job.id, "attempts": job.attempts}
    if database.run(SPENT_TODAY)[0].tokens >= DAILY_TOKENS:
        database.run(
            WAIT_FOR_TOMORROW, **mine, error="Today's budget for the model is used up. This continues tomorrow."
        )
        result = "over_budget"
    else:
        result = answer(database, job, mine)
    JOBS.labels(job.kind, result).inc()
    log.info("%s of account %s, attempt %s: %s", job.kind, job.account_id, job.attempts, result)
    return True


def answer(database: Database, job, mine: dict) -> str:
    """Asks the model, and stores the answer or when to try again."""
    try:
        with SECONDS.time():
            said = ask(RULES + INSTRUCTIONS[job.kind], record(database, job.account_id))
    except TryLater as error:
        if job.attempts < ATTEMPTS_MAX:
            # 5, 10, 20 seconds.
            seconds = FIRST_RETRY_SECONDS * 2 ** (job.attempts - 1)
            database.run(POSTPONE, **mine, seconds=seconds, error=f"{error} Trying again.")
            return "retried"
        reason = str(error)
    except Refused as error:
        reason = str(error)
    else:
        TOKENS.inc(said.tokens)
        state, reason = ("done", None) if said.text else ("failed", "The model wrote nothing. Ask again.")
        database.run(FINISH, **mine, state=state, answer=said.text or None, error=reason, tokens=said.tokens)
        return state
    database.run(FINISH, **mine, state="failed", answer=None, error=reason, tokens=0)
    return "failed"


def main() -> None:
    """Works until SIGTERM, and finishes the job at hand."""
    logging.basicConfig(level=logging.INFO, format="%(levelname)s %(message)s")
    logging.getLogger("httpx").setLevel(logging.WARNING)
    for name in ("DATABASE_URL", "LLM_URL"):
        if not os.environ.get(name):
            raise SystemExit(f"{name} is not set. See apps/crm/agents/README.md for the variables.")
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    start_http_server(int(os.environ.get("METRICS_PORT", "9000")), os.environ.get("HOST", "0.0.0.0"))
    database = Database()
    while not stopping.is_set():
        if not work(database):
            stopping.wait(IDLE_SECONDS)


if __name__ == "__main__":
    main()
