"""The agents, with a real language model behind Ollama: `./test --model`. Nothing here depends on what it writes."""

import os
import shutil
import subprocess
from collections.abc import Iterator

import httpx
import psycopg
import pytest
from conftest import Crm, answers, free_port, wait_until
from test_agents import KINDS, jobs

CONTEXT_TOKENS = 4096
ANSWER_TOKENS = 16
# The machine's speed must not decide a test.
PATIENCE_SECONDS = 600
SENTENCE = "We met the buyer at the fair, and she asked for an offer. "
WORDS = len(SENTENCE.split())


@pytest.fixture(scope="module")
def model(crm: Crm) -> Iterator[dict[str, str]]:
    """The variables that lead a worker to the model."""
    folder, address = crm.processes.folder / "ollama", f"127.0.0.1:{free_port()}"
    # Ollama follows no links, and the download consists of them.
    shutil.copytree(os.environ["MODEL_FOLDER"], folder)
    # One thread, because several wait for each other on a busy machine. The seed makes runs repeatable.
    parameters = (f"num_ctx {CONTEXT_TOKENS}", "num_thread 1", "seed 1")
    (folder / "Modelfile").write_text("\nPARAMETER ".join(["FROM .", *parameters]))
    environment = {**os.environ, "HOME": str(folder), "OLLAMA_HOST": address, "OLLAMA_NO_CLOUD": "1"}
    server = crm.processes.start("ollama", ["ollama", "serve"], env=environment)
    try:
        wait_until("Ollama answers", lambda: answers(f"http://{address}/"))
        subprocess.run(["ollama", "create", "small"], cwd=folder, env=environment, check=True)
        yield {
            "LLM_URL": f"http://{address}/v1",
            "LLM_MODEL": "small",
            "LLM_ANSWER_TOKENS": str(ANSWER_TOKENS),
            "LLM_TIMEOUT_SECONDS": str(PATIENCE_SECONDS),
        }
    finally:
        # If it were killed, the process that holds the model would stay.
        server.terminate()
        server.wait()


def ask(crm: Crm, client: httpx.Client, kind: str, notes: list[str]) -> dict:
    """Has a job done for a new account with these notes, and returns the job with its `tokens`."""
    account = client.post("/api/accounts", json={"name": "Northwind"}).json()["id"]
    for note in notes:
        client.post(f"/api/accounts/{account}/activities", json={"kind": "note", "text": note}).raise_for_status()
    client.post(f"/api/accounts/{account}/jobs", json={"kind": kind}).raise_for_status()
    wait_until("the job ends", lambda: jobs(client, account)[kind]["state"] != "waiting", PATIENCE_SECONDS)
    with psycopg.connect(crm.database.url) as database:
        (tokens,) = database.execute("SELECT tokens FROM jobs WHERE account_id = %s", [account]).fetchone()
    return {**jobs(client, account)[kind], "tokens": tokens}


def test_each_kind_of_job_is_answered(crm: Crm, client: httpx.Client, model: dict, start_worker) -> None:
    """The server's count of tokens shows that the record arrived."""
    start_worker(**model)
    for kind in KINDS:
        job = ask(crm, client, kind, [SENTENCE * 20])
        assert job["state"] == "done" and job["answer"], job
        assert job["tokens"] > 20 * WORDS, job


def test_a_long_history_fits(crm: Crm, client: httpx.Client, model: dict, start_worker) -> None:
    """Ollama silently shortens a question until it fills the context."""
    start_worker(**model)
    job = ask(crm, client, "summary", [SENTENCE * 40] * 20)
    assert job["state"] == "done", job
    assert 40 * WORDS < job["tokens"] < CONTEXT_TOKENS - 600, job


def test_an_answer_that_is_cut_off_says_so(crm: Crm, client: httpx.Client, model: dict, start_worker) -> None:
    """Otherwise, somebody sends half an email."""
    start_worker(**{**model, "LLM_ANSWER_TOKENS": "1"})
    assert "cut off" in ask(crm, client, "follow_up", [SENTENCE])["answer"]


def test_a_refusal_has_the_servers_reason(crm: Crm, client: httpx.Client, model: dict, start_worker) -> None:
    """A wrong name of the model is the usual mistake."""
    start_worker(**{**model, "LLM_MODEL": "misspelt"})
    job = ask(crm, client, "summary", [])
    assert job["state"] == "failed" and "misspelt" in job["error"], job
