"""Logs in without TLS from a pod, through the rendered firewalls, proxies and pg_hba.conf of a worker and a database node.

This script's own network is the worker's.
"""
import contextlib
import http.server
import json
import os
import select
import socket
import ssl
import subprocess
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import psycopg2

from support import files_of, install, pg_hba, shell, wait_until, write

LOCAL, DATA, WORKER = "169.254.20.10", "10.1.0.11", "10.1.0.21"
TUNNEL, POOLER = "/etc/ennead-postgres-tunnel", "/etc/ennead-pooler"
PG_CTL = "pg_ctl -s -D /tmp/data -l /tmp/postgres.log"
networks = {}
wait_until = partial(wait_until, ignore=[OSError, psycopg2.OperationalError])


@contextlib.contextmanager
def within(name):
    with open("/proc/thread-self/ns/net") as own, open(f"/proc/{networks[name]}/ns/net") as other:
        os.setns(other)
        try:
            yield
        finally:
            os.setns(own)


def add_network(name, link, address, gateway, inner="eth0"):
    holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep 900"], stdout=subprocess.PIPE)
    holder.stdout.readline()
    networks[name] = holder.pid
    shell(f"""ip link add {link} type veth peer {inner} netns {holder.pid}
        ip address add {gateway} peer {address} dev {link}; ip link set {link} up""")
    with within(name):
        shell(f"""ip address add {address} peer {gateway} dev {inner}
            ip link set lo up; ip link set {inner} up; ip route add default via {gateway}""")


def add_pod(name, address, mounts, env=()):
    add_network(name, f"veth-{name}", address, "100.64.1.1")
    namespaces = [{"type": "pid"}, {"type": "network", "path": f"/proc/{networks[name]}/ns/net"}]
    config = {"process": {"env": env}, "mounts": [{"destination": it} for it in mounts], "linux": {"namespaces": namespaces}}
    write(f"/tmp/{name}/config.json", json.dumps(config, separators=(",", ":")))
    shell(f"sh /etc/kubelet/runc create --bundle /tmp/{name}")


def certify(path, name, by="-CA /etc/ennead/ca.pem -CAkey /etc/ennead/ca.pem.key"):
    names = f"-addext subjectAltName=DNS:data,IP:{LOCAL}"
    shell(f"""openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN={name} {by} {names} \
        -out {path} -keyout {path}.key""", stderr=subprocess.DEVNULL)


class Patroni(http.server.BaseHTTPRequestHandler):
    """Calls its instance the primary, and a replica too if `is_replica`."""
    is_replica = False

    def do_GET(self):
        self.send_response(200 if self.path == "/primary" or self.is_replica else 503)
        self.end_headers()
        self.wfile.write(b'{"role": "primary", "replication_state": "streaming"}')

    do_OPTIONS = do_GET

    def log_message(self, *_):
        pass


def start_database():
    certify("/tmp/server.pem", "postgres")
    shell("chown postgres /tmp/server.pem.key")
    shell("initdb --no-sync -A trust /tmp/data", user="postgres", stdout=subprocess.DEVNULL)
    write("/tmp/data/pg_hba.conf", "".join(pg_hba("data")))
    write("/tmp/data/postgresql.auto.conf", f"""listen_addresses = '{DATA},127.0.0.1'
        unix_socket_directories = '/tmp'
        fsync = off
        ssl = on
        ssl_cert_file = '/tmp/server.pem'
        ssl_key_file = '/tmp/server.pem.key'
        ssl_ca_file = '/etc/ennead/ca.pem'""")
    shell(f"""{PG_CTL} start
        psql -Xqh /tmp -c "CREATE ROLE shop LOGIN PASSWORD 'p'" -c 'CREATE DATABASE shop OWNER shop'""", user="postgres")

    patroni = http.server.ThreadingHTTPServer((DATA, 8008), Patroni)
    patroni.handle_error = lambda *_: None
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain("/tmp/server.pem", "/tmp/server.pem.key")
    patroni.socket = tls.wrap_socket(patroni.socket, server_side=True)
    threading.Thread(target=patroni.serve_forever, daemon=True).start()


def start_proxy(path):
    shell(f"haproxy -D -f {path}")


def setUpModule():
    install("data", TUNNEL)
    install("rest", POOLER, "/etc/kubelet/runc")
    write("/usr/local/bin/runc", "#!/bin/sh\n")
    shell(f"""chmod +x /usr/local/bin/runc; mkdir -p /etc/ennead /var/lib/ennead-pooler /var/lib/ennead-tunnel
        ip link set lo up; ip address add {LOCAL}/32 dev lo""")
    certify("/etc/ennead/ca.pem", "ca", by="")
    certify(f"{TUNNEL}/postgres-tunnel.pem", "postgres-tunnel")
    certify(f"{POOLER}/pooler.pem", "ennead-pooler")

    add_network("data", "private", DATA, WORKER, inner="private")
    add_pod("asks", "100.64.1.2", ["/ennead/no-database-tls"])
    add_pod("other", "100.64.1.3", [], env=['A="destination":"/ennead/no-database-tls"'])
    with within("data"):
        shell("nft -f -", input=files_of("data")["/etc/ennead/firewall.nft"].encode())
        start_database()
        start_proxy(f"{TUNNEL}/tunnel.cfg")
    shell("nft -f -", input=files_of("rest")["/etc/ennead/firewall.nft"].encode())
    start_proxy(f"{POOLER}/route.cfg")
    wait_until("a pod logs in", log_in)


def log_in(pod="asks", **options):
    with within(pod):
        session = psycopg2.connect(**{"host": LOCAL, "user": "shop", "password": "p", "sslmode": "disable", **options})
    session.autocommit = True
    return session


def ask(session, text):
    cursor = session.cursor()
    cursor.execute(text)
    return cursor.fetchone()[0]


def count(proxy, server, column):
    """Returns a figure of the worker's HAProxy."""
    with socket.socket(socket.AF_UNIX) as route:
        route.connect("/var/lib/ennead-pooler/route.sock")
        route.sendall(b"show stat\n")
        rows = [line.split(",") for line in route.makefile()]
    return next(int(row[rows[0].index(column)] or 0) for row in rows if row[:2] == [proxy, server])


class Tests(unittest.TestCase):
    def test_every_mode_logs_in_at_every_address(self):
        for host, port in [(LOCAL, 5432), (LOCAL, 5433), (DATA, 5002)]:
            for mode in ["disable", "allow", "prefer", "require"]:
                self.assertEqual(ask(log_in(host=host, port=port, sslmode=mode), "SELECT host(inet_client_addr())"), "127.0.0.2")
        log_in(sslmode="verify-full", sslrootcert="/etc/ennead/ca.pem", channel_binding="require")

        for wrong, refusal in [({"password": "q"}, "password authentication failed"), ({"user": "postgres"}, "rejects")]:
            self.assertRaisesRegex(psycopg2.OperationalError, refusal, log_in, **wrong)

    def test_reads_go_to_a_replica(self):
        Patroni.is_replica = True
        self.addCleanup(setattr, Patroni, "is_replica", False)
        wait_until("a replica has a session", lambda: log_in(port=5433) and count("plain-replicas", "node-data", "stot"))

    def test_it_is_a_session_of_postgresql(self):
        session = log_in(options="-c work_mem=7MB")
        self.assertEqual(ask(session, "LISTEN news; SHOW work_mem"), "7MB")
        ask(log_in(), "SELECT pg_notify('news', 'hello')")
        wait_until("the notification arrives", lambda: session.poll() or session.notifies)

        with ThreadPoolExecutor() as pool:
            sleep = pool.submit(ask, session, "SELECT pg_sleep(600)")
            wait_until("it sleeps", lambda: ask(log_in(), "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))
            with within("asks"):
                session.cancel()
            self.assertIsInstance(sleep.exception(), psycopg2.errors.QueryCanceled)

    def test_nothing_readable_leaves_the_worker(self):
        def carried(link):
            with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)) as tap:
                tap.bind((link, 0))
                ask(log_in(), "SELECT 'confidential'")
                packets = b""
                while select.select([tap], [], [], 0)[0]:
                    packets += tap.recv(65536)
            return b"confidential" in packets

        self.assertEqual([carried(link) for link in ["veth-asks", "veth-other", "private"]], [True, False, False])

    def test_other_pods_need_tls(self):
        for port in [5432, 5433]:
            self.assertRaisesRegex(psycopg2.OperationalError, "no encryption", log_in, "other", port=port)
        log_in("other", sslmode="require")

        # A pod that asks would get round its limit of sessions there.
        for pod, port in [("other", 5434), ("other", 5435), ("asks", 5434)]:
            with within(pod):
                self.assertRaises(TimeoutError, socket.create_connection, (LOCAL, port), 1)

    def test_a_switchover_holds_new_sessions(self):
        write(f"{POOLER}/console", "#!/bin/sh\n")
        shell(f"chmod +x {POOLER}/console; sh {POOLER}/hold start")
        try:
            self.assertRaisesRegex(psycopg2.OperationalError, "timeout expired", log_in, connect_timeout=2)
        finally:
            shell(f"sh {POOLER}/hold end")
        log_in()

    def test_new_sessions_wait_while_postgresql_is_down(self):
        def is_refused():
            tls = ssl.create_default_context(cafile="/etc/ennead/ca.pem")
            try:
                tls.wrap_socket(socket.create_connection((DATA, 5430)), server_hostname="data").close()
            except (ConnectionError, ssl.SSLEOFError):
                return True
            return False

        shell(f"{PG_CTL} stop -m fast", user="postgres")
        wait_until("the tunnel has noticed", is_refused)
        retries = count("plain-sessions", "BACKEND", "wretr") + count("plain-sessions", "BACKEND", "wredis")
        with within("asks"), socket.create_connection((LOCAL, 5432)) as client:
            client.sendall(bytes.fromhex("0000000804d2162f"))  # Asks for TLS, which PostgreSQL answers even while it starts.
            wait_until("the worker tries again", lambda: sum(count("plain-sessions", "BACKEND", it) for it in ["wretr", "wredis"]) > retries)
            with within("data"):
                shell(f"{PG_CTL} start", user="postgres")
            self.assertEqual(client.recv(1), b"S")


unittest.main(warnings="ignore")
