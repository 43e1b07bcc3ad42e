"""The agents, with a server that speaks the models' protocol and is none."""

from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

import httpx
from conftest import Crm, wait_until

KINDS = ("summary", "score", "follow_up")


def jobs(client: httpx.Client, account_id: str) -> dict[str, dict]:
    """Returns the account's latest job of each kind."""
    return {job["kind"]: job for job in client.get(f"/api/accounts/{account_id}").json()["jobs"]}


def test_workers_share_the_jobs(crm: Crm, client: httpx.Client, llm: str, start_worker) -> None:
    """Each job is done once, also when the database goes away meanwhile."""
    accounts = [account["id"] for account in client.get("/api/accounts").json()[:6]]
    for account in accounts:
        for kind in KINDS:
            client.post(f"/api/accounts/{account}/jobs", json={"kind": kind}).raise_for_status()
    start_worker(LLM_URL=llm)
    start_worker(LLM_URL=llm)
    wait_until("the first answer", lambda: any(job["state"] == "done" for job in jobs(client, accounts[0]).values()))
    crm.database.stop()
    crm.database.start()
    wait_until("the api answers again", lambda: client.get("/api/accounts").status_code == 200)
    done = []
    for account in accounts:
        wait_until(
            "all answers", lambda account=account: {j["state"] for j in jobs(client, account).values()} == {"done"}
        )
        done += jobs(client, account).values()
    assert len(done) == len(accounts) * len(KINDS)
    assert all("No language model is connected" in job["answer"] for job in done)


def test_a_model_that_is_down_is_asked_again(client: httpx.Client, start_worker) -> None:
    """Users see why they wait, and in the end that it failed."""
    asked = []

    class Down(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            asked.append(self.path)
            self.send_error(503)

        def log_message(self, *_: object) -> None:
            """Says nothing."""

    with ThreadingHTTPServer(("127.0.0.1", 0), Down) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        account = client.post("/api/accounts", json={"name": "Patience"}).json()["id"]
        client.post(f"/api/accounts/{account}/jobs", json={"kind": "summary"})
        start_worker(LLM_URL=f"http://127.0.0.1:{server.server_port}/v1", LLM_RETRY_SECONDS="0.1")
        wait_until("the job fails", lambda: jobs(client, account)["summary"]["state"] == "failed")
        server.shutdown()
    assert len(asked) == 4
    assert jobs(client, account)["summary"]["error"] == "The model is not available (status 503)."


def test_the_budget_ends_the_day(client: httpx.Client, llm: str, start_worker) -> None:
    """Nothing is sent to the model when the day's tokens are used up."""
    account = client.post("/api/accounts", json={"name": "Thrift"}).json()["id"]
    client.post(f"/api/accounts/{account}/jobs", json={"kind": "summary"})
    start_worker(LLM_URL=llm, LLM_DAILY_TOKENS="0")
    wait_until("the job is postponed", lambda: jobs(client, account)["summary"]["error"])
    assert "budget" in jobs(client, account)["summary"]["error"]
