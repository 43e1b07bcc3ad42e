"""The agents, with a server that speaks the models' protocol and is none."""

import json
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


def test_an_empty_answer_is_an_error_and_the_earlier_one_stays(client: httpx.Client, start_worker) -> None:
    """However many contacts there are, the model reads the latest activity."""
    texts, asked = ["", "All is well."], []

    class Model(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            asked.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
            self.send_response(200)
            self.end_headers()
            answer = {"choices": [{"message": {"content": texts.pop()}}], "usage": {"total_tokens": 1}}
            self.wfile.write(json.dumps(answer).encode())

    account = client.post("/api/accounts", json={"name": "Crowd"}).json()["id"]
    for _ in range(30):
        client.post("/api/contacts", json={"account_id": account, "name": "x" * 300}).raise_for_status()
    client.post(f"/api/accounts/{account}/activities", json={"kind": "call", "text": "The latest"})
    with ThreadingHTTPServer(("127.0.0.1", 0), Model) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        start_worker(LLM_URL=f"http://127.0.0.1:{server.server_port}/v1")
        for _ in range(2):
            client.post(f"/api/accounts/{account}/jobs", json={"kind": "summary"})
            wait_until("the job ends", lambda: jobs(client, account)["summary"]["state"] != "waiting")
        server.shutdown()
    page = client.get(f"/api/accounts/{account}").json()
    assert (page["jobs"][0]["state"], page["answers"][0]["answer"]) == ("failed", "All is well.")
    assert "The latest" in asked[0]


def test_the_budget_ends_the_day(client: httpx.Client, llm: str, start_worker) -> None:
    """Nothing is sent to the model when the day's tokens are used up."""
    account = client.post("/api/accounts", json={"name": "Thrift"}).json()["id"]
    client.post(f"/api/accounts/{account}/jobs", json={"kind": "summary"})
    start_worker(LLM_URL=llm, LLM_DAILY_TOKENS="0")
    wait_until("the job is postponed", lambda: jobs(client, account)["summary"]["error"])
    assert "budget" in jobs(client, account)["summary"]["error"]
