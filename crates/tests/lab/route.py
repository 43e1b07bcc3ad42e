"""Runs the checks of the pooler's route against the real Patroni, which has the lock but has not promoted its instance yet."""
import json
import re
import ssl
import subprocess
import urllib.request
from functools import partial

from support import files_of, output, run, start, wait_until, write

wait_until = partial(wait_until, pause=0.2, ignore=[OSError])


def is_in_recovery():
    return output("psql", "-XAt", "-h", "/tmp", "-c", "SELECT pg_is_in_recovery()", check=False)


def check():
    """Returns the result of HAProxy's last check, once it has an answer."""
    rows = urllib.request.urlopen("http://127.0.0.1:9000/;csv").read().decode()
    return re.search(r"^primary,db,.*?,(?:\* )?(L7\w+),", rows, re.M)


subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
start("etcd", "--data-dir=/tmp/etcd", "--unsafe-no-fsync", "--log-level=error")

run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=db", "-keyout", "/tmp/key", "-out", "/tmp/cert")

# An instance in recovery, whose promotion waits for /tmp/go.
run("initdb", "--no-sync", "/tmp/data")
run("touch", "/tmp/data/standby.signal")
write("/tmp/wait", "until [ -e /tmp/go ]; do sleep 0.1; done")
postgresql = dict(
    listen="127.0.0.1:5432", connect_address="127.0.0.1:5432", data_dir="/tmp/data", pgpass="/tmp/pgpass", pre_promote="sh /tmp/wait",
    authentication=dict(superuser=dict(username="postgres"), replication=dict(username="postgres")),
    parameters=dict(unix_socket_directories="/tmp", fsync="off"))
write("/tmp/patroni.yml", json.dumps(dict(
    scope="shop", name="db", etcd3=dict(host="127.0.0.1:2379"), log=dict(level="ERROR"), postgresql=postgresql, loop_wait=1,
    restapi=dict(listen="127.0.0.1:8008", connect_address="127.0.0.1:8008", certfile="/tmp/cert", keyfile="/tmp/key"))))
start("patroni", "/tmp/patroni.yml")
wait_until("Patroni has the lock", lambda: urllib.request.urlopen("https://127.0.0.1:8008/primary", context=ssl._create_unverified_context()))

section = re.search(r"^listen primary\n(.*?)\n\n", files_of("worker")["/etc/ennead-pooler/route.cfg"], re.M | re.S)[1]
rules = "\n".join(re.findall(r"^ +(?:option httpchk|http-check) .*", section, re.M))
write("/tmp/route.cfg", f"""defaults
  timeout connect 1m
  timeout client 1m
  timeout server 1m
  timeout check 1m
listen stats
  mode http
  bind 127.0.0.1:9000
  stats uri /
backend primary
{rules}
  server db 127.0.0.1:5432 check port 8008 inter 200ms check-ssl ssl-max-ver TLSv1.2 verify none
""")
start("haproxy", "-f", "/tmp/route.cfg")

result = wait_until("the first check", check)[1]
assert is_in_recovery() == "t"
assert result != "L7OK", "sessions would reach an instance in recovery"

run("touch", "/tmp/go")
wait_until("sessions reach the primary", lambda: (found := check()) and found[1] == "L7OK")
assert is_in_recovery() == "f"
