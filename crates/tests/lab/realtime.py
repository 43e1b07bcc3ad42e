"""Starts PostgreSQL and two replicas of Realtime, and runs a program for Node.js against them.

Without an argument, that is replicas.mjs. Node.js is this machine's, and sees only /tmp.
"""
import base64
import json
import os
import shutil
import subprocess
import sys
import time
import urllib.request

from supabase_database import start

SECRET = "a secret of more than thirty-two letters"
PORTS = [4001, 4002]


def serve(port):
    url = "postgresql://supabase_realtime_{}@127.0.0.1/supabase?sslmode=disable".format
    key = {"kty": "oct", "alg": "HS256", "k": base64.urlsafe_b64encode(SECRET.encode()).decode().rstrip("=")}
    variables = dict(PORT=str(port), READER_URL=url("reader"), CHECKER_URL=url("checker"), SCHEMAS="public", SECRET_KEY="sb_secret_new", JWKS=json.dumps({"keys": [key]}))
    return subprocess.Popen(["/usr/local/bin/ennead", "node", "realtime"], user="nobody", env=variables)


def is_healthy(port):
    try:
        return urllib.request.urlopen(f"http://127.0.0.1:{port}/health").status == 200
    except OSError:
        return False


start()
servers = [serve(port) for port in PORTS]
while not all(map(is_healthy, PORTS)):
    assert all(server.poll() is None for server in servers), "a server has ended"
    time.sleep(0.05)

shutil.copytree("/srv/supabase-js", "/tmp/js", symlinks=True)
os.makedirs("/host/proc")
subprocess.run(["mount", "--bind", "/proc", "/host/proc"], check=True)
variables = dict(SECRET=SECRET, PIDS=" ".join(str(server.pid) for server in servers), PORTS=" ".join(map(str, PORTS)))
program = (sys.argv[1:] or ["replicas.mjs"])
sys.exit(subprocess.run(["chroot", "/host", "node", f"/tmp/js/{program[0]}", *program[1:]], env=os.environ | variables, stdout=sys.stderr).returncode)
