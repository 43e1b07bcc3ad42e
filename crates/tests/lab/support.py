"""What the tests of this directory share. They run as root, in a copy of the servers' image: see in-image.sh."""
import contextlib
import json
import os
import subprocess
import time
import unittest
from pathlib import Path

os.environ.update(PATH="/usr/lib/postgresql/17/bin:/usr/local/bin:/usr/sbin:/usr/bin:/srv", LC_ALL="C.UTF-8")
LOG = Path("/tmp/log")


def run(*argv, stdin="", check=True, user="postgres", cwd="/tmp", env={}, **options):
    """Runs a program, which must succeed if `check`. `env` adds to the environment."""
    done = subprocess.run(argv, input=stdin, user=user, cwd=cwd, env=os.environ | env, capture_output=True, text=True, **options)
    assert done.returncode == 0 or not check, f"{argv}: {done.stdout}{done.stderr}"
    return done


def output(*argv, **options):
    return run(*argv, **options).stdout.strip()


def shell(script, **options):
    """Runs a script, by default as root. Its output is not captured, so it may leave daemons behind."""
    subprocess.run(["sh", "-ec", script], check=True, cwd="/tmp", **options)


def start(*argv, stdin="", user="postgres", env={}):
    """Starts a program in the background. Its output goes to the log."""
    with LOG.open("a") as log:
        process = subprocess.Popen(argv, user=user, cwd="/tmp", env=os.environ | env, stdin=subprocess.PIPE, stdout=log, stderr=log)
    process.stdin.write(stdin.encode())
    process.stdin.close()
    return process


def psql(text, *arguments, role="postgres", database="postgres", **options):
    return run("psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-U", role, "-d", database, *arguments, stdin=text, **options)


def sql(text, *arguments, **options):
    return psql(text, *arguments, **options).stdout.strip()


def send(request, sockets="/tmp", **options):
    """Sends a request to the superuser of the instance whose socket is in this directory."""
    return run("ennead", "node", "database", sockets, stdin=json.dumps(request), **options)


def ask(request, sockets="/tmp", **options):
    return json.loads(send(request, sockets, **options).stdout)


def end_of_log():
    return LOG.read_text(errors="replace")[-8000:] if LOG.exists() else ""


def wait_until(what, holds, seconds=120, pause=0.1, ignore=(), explain=end_of_log):
    """Returns the first true value of `holds`. The exceptions in `ignore` count as false."""
    deadline = time.monotonic() + seconds
    while True:
        with contextlib.suppress(*ignore):
            if found := holds():
                return found
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}\n{explain()}"
        time.sleep(pause)


def write(path, text):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)


def files_of(node):
    """Returns the files that a node gets, by path. `run_with_files` in image.rs has rendered them."""
    return json.loads(Path("/srv/files.json").read_text())[node]


def install(node, *prefixes):
    """Writes those files of a node whose paths begin like this."""
    for path, text in files_of(node).items():
        if path.startswith(prefixes):
            write(path, text)


def pg_hba(node):
    rules = files_of(node)["/etc/patroni/config.yml"].split("\n  pg_hba:\n")[1].split("\n  pg_ident:")[0]
    return [line.removeprefix("    - ") + "\n" for line in rules.splitlines() if line.startswith("    - ")]


def main_with_patroni():
    """Runs tests that build on each other. As the first process, reaps the instances that have ended: Patroni waits for that."""
    if tests := os.fork():
        while (ended := os.wait())[0] != tests:
            pass
        raise SystemExit(ended[1] != 0)
    unittest.main(failfast=True, verbosity=2, warnings="ignore")
