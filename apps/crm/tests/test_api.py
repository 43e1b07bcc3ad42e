"""The api as its users and the platform see it."""

import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from subprocess import PIPE

import httpx
from conftest import PASSWORD, Crm, wait_until


def test_only_users_get_in(crm: Crm) -> None:
    """Without a password there is nothing to see."""
    with httpx.Client(base_url=crm.url, timeout=30) as nobody:
        assert nobody.get("/api/deals").status_code == 401
        wrong = {"email": "ada@example.com", "password": f"not {PASSWORD}"}
        assert nobody.post("/api/session", json=wrong).status_code == 401
        assert nobody.get("/api/deals", headers={"Cookie": "session=forged"}).status_code == 401


def test_passwords_cannot_be_guessed_for_long(crm: Crm) -> None:
    """All replicas count together, in the cache."""
    guess = {"email": "eve@example.com", "password": "1234"}
    with httpx.Client(base_url=crm.url, timeout=30) as eve, ThreadPoolExecutor(30) as at_once:
        statuses = list(at_once.map(lambda _: eve.post("/api/session", json=guess).status_code, range(30)))
    # Up to twice the limit, because a new count may begin meanwhile.
    assert set(statuses) == {401, 429} and statuses.count(401) <= 22


def test_one_address_blocks_nobody_else(crm: Crm) -> None:
    """Neither by wrong passwords for a user, nor by filling the queue."""

    def sign_in(address: str, email: str, password: str) -> int:
        body, headers = {"email": email, "password": password}, {"X-Forwarded-For": address}
        return httpx.post(f"{crm.url}/api/session", json=body, headers=headers, timeout=120).status_code

    # More than ten, because a new count may begin meanwhile.
    assert 429 in (sign_in("192.0.2.1", "ada@example.com", "guess") for _ in range(22))
    with ThreadPoolExecutor(40) as eve:
        flood = [eve.submit(sign_in, f"2001:db8::{number}", f"{number}@example.com", "guess") for number in range(40)]
        wait_until("the flood has begun", lambda: sum(guess.done() for guess in flood) >= 5)
        assert sign_in("192.0.2.2", "ada@example.com", PASSWORD) == 200
        assert sum(guess.done() for guess in flood) < 35


def test_signing_out_ends_only_that_session(crm: Crm, client: httpx.Client) -> None:
    """Also for a copy of its cookie."""
    with crm.client() as laptop:
        copy = {"Cookie": f"session={laptop.cookies['session']}"}
        laptop.delete("/api/session").raise_for_status()
    assert httpx.get(f"{crm.url}/api/deals", headers=copy).status_code == 401
    assert client.get("/api/deals").status_code == 200


def test_large_input_is_refused(crm: Crm, client: httpx.Client) -> None:
    """Also without a length, and without a session."""
    chunks = (b" " * 65536 for _ in range(8))
    answer = httpx.post(f"{crm.url}/api/session", content=chunks, headers={"Content-Type": "application/json"})
    assert answer.status_code == 413
    notes = f"/api/accounts/{client.get('/api/accounts').json()[0]['id']}/activities"
    assert "at most 20,000" in client.post(notes, json={"kind": "note", "text": "x" * 20_001}).text


def test_search_ignores_accents_and_the_form_of_a_number(client: httpx.Client) -> None:
    """And says how many match."""
    account = client.post("/api/accounts", json={"name": "王 Søn"}).json()["id"]
    for _ in range(7):
        contact = {"account_id": account, "name": "José Müller", "phone": "+49 (89) 123-4567"}
        client.post("/api/contacts", json=contact).raise_for_status()
    for text, matches in {"jose muller": 7, "JOSÉ": 7, "089 1234567": 7, "0049891234567": 7, "王": 1}.items():
        found = client.get("/api/search", params={"q": text}).json()
        assert [it["matches"] for it in found] == [matches] * min(matches, 5), text


def test_odd_characters_are_no_server_errors(client: httpx.Client) -> None:
    """Otherwise, anyone could raise an alert."""
    for email, password in [(r'"a\u0000"', '"x"'), (r'"\ud800"', '"x"'), ('"a"', r'"\ud800"'), ("NaN", "1e999")]:
        body = f'{{"email": {email}, "password": {password}}}'
        answer = client.post("/api/session", content=body, headers={"Content-Type": "application/json"})
        assert answer.status_code in (401, 422), body
    assert client.post("/api/session", content=b"\xff").status_code in (400, 422)
    assert client.get("/api/search?q=a%00").status_code == 422


def test_a_new_password_ends_all_sessions(crm: Crm) -> None:
    """Whoever knows the old one is out at once."""

    def new_password() -> str:
        return crm.run("crm.user", "bob@example.com", "Bob Summer").split()[-1]

    with httpx.Client(base_url=crm.url, timeout=30) as bob:
        bob.post("/api/session", json={"email": "bob@example.com", "password": new_password()}).raise_for_status()
        assert bob.get("/api/deals").status_code == 200
        new_password()
        assert bob.get("/api/deals").status_code == 401


def test_many_sign_in_at_once(crm: Crm) -> None:
    """Monday, nine o'clock: all get in, and a replica keeps to the memory that the platform gives it."""
    url, process = crm.start_api()

    def sign_in(_: int) -> None:
        with crm.client(url):
            pass

    with ThreadPoolExecutor(80) as people:
        list(people.map(sign_in, range(80)))
    status = Path(f"/proc/{process.pid}/status").read_text()
    peak_kib = next(int(line.split()[1]) for line in status.splitlines() if line.startswith("VmHWM"))
    assert peak_kib < 256 * 1024


def test_migrations_make_the_tables_of_the_models(crm: Crm) -> None:
    """Fails when a model was changed without a migration."""
    assert "No new upgrade operations" in crm.run("alembic", "check")


def test_a_deal_from_the_first_call_to_the_metrics(client: httpx.Client) -> None:
    """What people add is found, moved, and counted."""
    account = client.post("/api/accounts", json={"name": "100% Zinc"}).json()
    path = f"/api/accounts/{account['id']}"
    zoe = {"account_id": account["id"], "name": "Zoe Zink"}
    contact = client.post("/api/contacts", json=zoe).json()["id"]
    client.put(f"/api/contacts/{contact}", json=zoe | {"name": "Zoe Zinc"}).raise_for_status()
    client.post(f"{path}/activities", json={"kind": "call", "text": "Wants zinc."}).raise_for_status()
    deal = client.post("/api/deals", json={"account_id": account["id"], "title": "Zinc", "value": 1234567}).json()
    client.patch(f"/api/deals/{deal['id']}", json={"stage": "won"}).raise_for_status()

    page = client.get(path).json()
    assert [(deal["stage"], deal["value"]) for deal in page["deals"]] == [("won", 1234567)]
    assert page["activities"][0]["user_name"] == "Ada Winter"
    assert {found["kind"] for found in client.get("/api/search", params={"q": "zinc"}).json()} == {
        "account", "contact", "deal",
    }  # fmt: skip
    assert len(client.get("/api/search", params={"q": "0%"}).json()) == 1, "% is a character, not a wildcard"

    assert [client.delete(f"/api/contacts/{contact}").status_code for _ in range(2)] == [204, 204]
    assert client.get(path).json()["contacts"] == []

    metrics = client.get("/metrics").text
    assert 'http_request_duration_seconds_count{handler="/api/deals/{deal_id}",method="PATCH",status="200"}' in metrics
    for gauge, least in {"crm_active_users": 1, 'crm_pipeline_euros{stage="won"}': 1234567}.items():
        line = next(line for line in metrics.splitlines() if line.startswith(f"{gauge} "))
        assert float(line.split()[-1]) >= least


def test_pages_hold_every_row_once(client: httpx.Client) -> None:
    """Also rows with the same name."""
    accounts = [client.post("/api/accounts", json={"name": "Twin_"}).json()["id"] for _ in range(60)]
    for account in accounts:
        client.post("/api/contacts", json={"account_id": account, "name": "Tom"}).raise_for_status()

    for path, field in {"/api/accounts": "id", "/api/contacts": "account_id"}.items():
        pages = [client.get(path, params={"q": "twin_", "offset": offset}).json() for offset in (0, 50)]
        assert [len(page) for page in pages] == [50, 10]
        assert {row[field] for page in pages for row in page} == set(accounts)
    assert client.get("/api/deals", params={"offset": -1}).status_code == 422


def test_a_broken_connection_fails_no_request(crm: Crm, client: httpx.Client) -> None:
    """The database ends the connection on which the session is being checked."""
    psql = ["psql", "-h", "127.0.0.1", "-p", str(crm.database.port), "-U", "crm", "-qAt"]
    end = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
    with ThreadPoolExecutor() as visitor, subprocess.Popen(psql, stdin=PIPE, stdout=PIPE, text=True) as blocker:
        print("BEGIN; LOCK users; SELECT 'locked';", file=blocker.stdin, flush=True)
        assert blocker.stdout.readline() == "locked\n"
        answer = visitor.submit(client.get, "/api/deals")
        wait_until("its connection is ended", lambda: subprocess.check_output([*psql, "-c", end]))
    assert answer.result().status_code == 200


def test_it_outlives_its_database(crm: Crm, client: httpx.Client) -> None:
    """Without PostgreSQL it says so, and afterwards it goes on by itself."""
    crm.database.stop()
    try:
        assert client.get("/readyz").status_code == 200
        assert client.get("/api/accounts").status_code == 503
    finally:
        crm.database.start()
    wait_until("it answers again", lambda: client.get("/api/accounts").status_code == 200)


def test_a_replica_that_stops_fails_no_request(crm: Crm) -> None:
    """It says so first, goes on answering, and asks proxies to leave."""
    # Nobody answers there: without its cache, the api works all the same.
    url, process = crm.start_api(REDIS_URL="redis://127.0.0.1:1")
    with crm.client(url) as client:
        process.send_signal(signal.SIGTERM)
        wait_until("readiness ends", lambda: client.get("/readyz").status_code == 503)
        answer = client.get("/api/deals")
        assert (answer.status_code, answer.headers["connection"]) == (200, "close")
    assert process.wait(timeout=20) in (0, -signal.SIGTERM)
