"""Starts the CRM as the platform runs it: PostgreSQL behind PgBouncer in transaction mode, the api, the agents."""

import contextlib
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import httpx
import pytest

CRM = Path(__file__).parent.parent
PASSWORD = "only-for-tests"
# Nothing that the tests start is reachable from outside.
os.environ["HOST"] = "127.0.0.1"
# PostgreSQL refuses to run as root.
OWNER = {"user": "postgres"} if os.getuid() == 0 else {}


def wait_until(what: str, ready: Callable[[], object], seconds: float = 180) -> None:
    """Returns as soon as `ready` is true; fails after `seconds`."""
    deadline = time.monotonic() + seconds
    while not ready():
        assert time.monotonic() < deadline, f"{what}: not within {seconds} s"
        time.sleep(0.05)


def free_port() -> int:
    """Returns a port on loopback that nobody uses."""
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


def answers(url: str) -> bool:
    """Tells whether `url` answers with 200."""
    with contextlib.suppress(httpx.HTTPError):
        return httpx.get(url).status_code == 200
    return False


class Processes:
    """Programs that end with the test run. Their output is in `folder`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.running: list[subprocess.Popen] = []

    def start(self, name: str, command: list[str | Path], **options: object) -> subprocess.Popen:
        """Starts a program."""
        with (self.folder / f"{name}.log").open("ab") as log:
            process = subprocess.Popen(command, stdout=log, stderr=log, **options)
        self.running.append(process)
        return process

    def stop(self) -> None:
        """Ends them, the latest first."""
        for process in reversed(self.running):
            process.kill()
            process.wait()


class Database:
    """A PostgreSQL that tests may stop, and the PgBouncer before it."""

    def __init__(self, processes: Processes) -> None:
        self.processes = processes
        self.folder = processes.folder
        self.programs = max(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda path: int(path.parent.name))
        self.port, pooler_port = free_port(), free_port()
        self.url = f"postgresql://crm@127.0.0.1:{pooler_port}/crm"
        self._run("initdb", "--auth=trust", "--username=crm", "--no-sync", self.folder / "data")
        self.start()
        self._run("createdb", "--host=127.0.0.1", f"--port={self.port}", "--username=crm", "crm")
        config = self.folder / "pgbouncer.ini"
        config.write_text(
            f"[databases]\ncrm = host=127.0.0.1 port={self.port}\n"
            f"[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {pooler_port}\nunix_socket_dir =\nauth_type = any\n"
            # Fewer backends than clients, so that each transaction may get another one.
            "pool_mode = transaction\ndefault_pool_size = 3\nserver_login_retry = 1\n"
            "server_reset_query = DISCARD ALL\nserver_reset_query_always = 1\n"
            "ignore_startup_parameters = extra_float_digits,options\n"
        )
        # `auth_type = any` logs everybody in as one user.
        config.write_text(config.read_text().replace(f"port={self.port}\n", f"port={self.port} user=crm\n"))
        # Since 1.24, it keeps prepared statements by default.
        version = subprocess.check_output(["pgbouncer", "--version"], text=True).split()[1]
        self.keeps_statements = [int(part) for part in version.split(".")[:2]] >= [1, 24]
        processes.start("pgbouncer", ["pgbouncer", config], **OWNER)

    def _run(self, program: str, *arguments: str | Path) -> None:
        subprocess.run([self.programs / program, *arguments], check=True, stdout=subprocess.DEVNULL, cwd="/", **OWNER)

    def start(self) -> None:
        """Starts PostgreSQL and waits for it."""
        settings = f"-p {self.port} -k '' -c listen_addresses=127.0.0.1 -c fsync=off"
        self._run(
            "pg_ctl", "-D", self.folder / "data", "-l", self.folder / "postgres.log", "-o", settings, "-w", "start"
        )

    def stop(self) -> None:
        """Stops PostgreSQL as a crash does."""
        self._run("pg_ctl", "-D", self.folder / "data", "-m", "immediate", "-w", "stop")


def start_cache(processes: Processes) -> str:
    """Starts a Redis and returns its address."""
    port = str(free_port())
    command = ["redis-server", "--port", port, "--bind", "127.0.0.1", "--save", ""]
    processes.start("redis", command, cwd=processes.folder)
    ping = ["redis-cli", "-p", port, "ping"]
    wait_until("the cache answers", lambda: subprocess.run(ping, capture_output=True, text=True).stdout == "PONG\n")
    return f"redis://127.0.0.1:{port}"


class Crm:
    """The running CRM."""

    def __init__(self, processes: Processes, database: Database) -> None:
        self.processes, self.database = processes, database
        self.environment = {
            **os.environ,
            "DATABASE_URL": database.url,
            "REDIS_URL": start_cache(processes),
            "SECRET_KEY": "only-for-tests",
            "SAMPLE_PASSWORD": PASSWORD,
            "STATEMENT_CACHE_SIZE": "100" if database.keeps_statements else "0",
        }
        self.run("alembic", "upgrade", "head")
        self.run("crm.sample")
        self.url = self.start_api()[0]

    def run(self, module: str, *arguments: str) -> str:
        """Runs one of the api's commands and returns what it prints."""
        command = [sys.executable, "-m", module, *arguments]
        done = subprocess.run(command, cwd=CRM / "api", env=self.environment, text=True, capture_output=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def start_api(self, **settings: str) -> tuple[str, subprocess.Popen]:
        """Starts one more replica and returns its address."""
        port = free_port()
        environment = {**self.environment, "PORT": str(port), **settings}
        process = self.processes.start("api", [sys.executable, "-m", "crm"], cwd=CRM / "api", env=environment)
        url = f"http://127.0.0.1:{port}"
        wait_until("the api is ready", lambda: answers(f"{url}/readyz"))
        return url, process

    @contextlib.contextmanager
    def client(self, url: str = "") -> Iterator[httpx.Client]:
        """Gives a client that is signed in."""
        with httpx.Client(base_url=url or self.url, timeout=120) as client:
            client.post("/api/session", json={"email": "ada@example.com", "password": PASSWORD}).raise_for_status()
            yield client


@pytest.fixture(scope="session")
def crm(request: pytest.FixtureRequest) -> Iterator[Crm]:
    """The CRM with sample data, for all tests."""
    folder = Path(tempfile.mkdtemp(prefix="crm-test-"))
    if OWNER:
        shutil.chown(folder, "postgres")
    processes, database = Processes(folder), None
    try:
        database = Database(processes)
        yield Crm(processes, database)
    finally:
        processes.stop()
        if database:
            database.stop()
        if request.session.testsfailed:
            with request.config.pluginmanager.get_plugin("capturemanager").global_and_fixture_disabled():
                for log in folder.glob("*.log"):
                    print(f"\n== {log.name}\n{log.read_text()[-4000:]}")
        shutil.rmtree(folder)


@pytest.fixture(scope="session")
def llm(crm: Crm) -> str:
    """The address of the server that stands in for a language model."""
    port = free_port()
    crm.processes.start(
        "llm", [sys.executable, "fake_llm.py"], cwd=CRM / "agents", env={**os.environ, "PORT": str(port)}
    )
    return f"http://127.0.0.1:{port}/v1"


@pytest.fixture
def start_worker(crm: Crm) -> Iterator[Callable[..., None]]:
    """Starts workers that end with the test."""
    started = []

    def start(**settings: str) -> None:
        environment = {**crm.environment, "METRICS_PORT": str(free_port()), **settings}
        started.append(
            crm.processes.start("agents", [sys.executable, "worker.py"], cwd=CRM / "agents", env=environment)
        )

    yield start
    for worker in started:
        worker.terminate()
        assert worker.wait(timeout=60) == 0, "a worker that is told to stop ends by itself"


@pytest.fixture
def client(crm: Crm) -> Iterator[httpx.Client]:
    """Somebody who is signed in."""
    with crm.client() as client:
        yield client
