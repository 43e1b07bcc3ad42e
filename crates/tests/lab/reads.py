"""Reads through a real HAProxy from a replica under Patroni, while it falls behind. Each test builds on the one before.
Also connects through it, and through a worker's route, just as the primary dies."""
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import time
import unittest
from functools import partial

import psycopg2

from support import install, main_with_patroni, run, shell, start, wait_until

# As in nodes.toml.
PRIMARY, REPLICA, BALANCER, WORKER = "10.1.0.11", "10.1.0.12", "10.1.0.13", "10.1.0.21"
PODS = "169.254.20.10"
NAMES = {PRIMARY: "one", REPLICA: "two"}
ADMIN, ROUTE = "/run/haproxy/admin.sock", "/var/lib/ennead-pooler/route.sock"
CERTIFICATE = "openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=own -addext subjectAltName=DNS:one,DNS:two -keyout own.key -out own.pem"
# The script counts this many times faster, and the checks take half a second.
SPEED = 10
patronis = {}
wait_until = partial(wait_until, pause=0.2)


def connect(host=BALANCER, port=5001):
    session = psycopg2.connect(host=host, port=port, user="postgres", connect_timeout=10)
    session.autocommit = True
    return session


def ask(session, query="SELECT host(inet_server_addr())"):
    """Returns the first value, or None if the session was cut."""
    try:
        cursor = session.cursor()
        cursor.execute(query)
        return cursor.fetchone()[0]
    except psycopg2.Error:
        return None


def sql(host, query):
    try:
        return ask(connect(host, 5001 if host == BALANCER else 5432), query)
    except psycopg2.OperationalError:
        return None


def reader():
    return sql(BALANCER, "SELECT host(inet_server_addr())")


def write():
    sql(PRIMARY, "SELECT pg_logical_emit_message(true, 'one', 'write')")


def signal_replay(number):
    # Patroni would end a `pg_wal_replay_pause()`.
    os.kill(sql(REPLICA, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'"), number)


def delay_replay(delay):
    path = pathlib.Path("/tmp/two.yml")
    config = json.loads(path.read_text())
    config["postgresql"]["recovery_conf"] = dict(recovery_min_apply_delay=delay)
    path.write_text(json.dumps(config))
    patronis[REPLICA].send_signal(signal.SIGHUP)


def has_passed():
    return re.search("^fresh,.*L7OK", tell(ADMIN, "show stat"), re.M)


def tell(path, command):
    """Returns HAProxy's answer; nothing while it starts."""
    with socket.socket(socket.AF_UNIX) as admin:
        if admin.connect_ex(path) != 0:
            return ""
        admin.send(f"{command}\n".encode())
        return admin.makefile().read()


def edit(path, pattern, replacement):
    path = pathlib.Path(path)
    path.write_text(re.sub(pattern, replacement, path.read_text()))


def prepare_proxies():
    """Installs the files of the load balancer and of the worker's route. One certificate serves all."""
    install("entry", "/etc/haproxy/haproxy.cfg", "/etc/haproxy/users.cfg", "/etc/haproxy/steer-reads.lua", "/etc/haproxy/pause-checks.lua")
    install("worker", "/etc/ennead-pooler/")
    shell("""mkdir -p /run/haproxy /var/lib/ennead-pooler; install -D own.pem /etc/ennead/ca.pem
        for pem in /etc/haproxy/tls/haproxy.pem /etc/ennead-pooler/pooler.pem; do install -D own.pem $pem; cp own.key $pem.key; done""")

    # PostgreSQL stands in for PgBouncer, and for the port that counts connections.
    edit("/etc/haproxy/haproxy.cfg", r"\b(6432|5431)\b", "5432")
    edit("/etc/ennead-pooler/route.cfg", r"\b5431\b", "5432")
    edit("/etc/ennead-pooler/hand-over.lua", r"msleep\(1000\)", f"msleep({1000 // SPEED})")
    edit("/etc/haproxy/haproxy.cfg", r"inter \d+s", "inter 500ms")
    edit("/etc/haproxy/steer-reads.lua", r"msleep\(1000\)", f"msleep({1000 // SPEED})")


def setUpModule():
    shell("ip link set lo up")
    for address in [PRIMARY, REPLICA, BALANCER, WORKER, PODS]:
        shell(f"ip address add {address}/32 dev lo")
    run(*CERTIFICATE.split())
    start("etcd", "--data-dir=/tmp/etcd", "--unsafe-no-fsync", "--log-level=error")
    for address, name in NAMES.items():
        postgresql = dict(
            listen=f"{address}:5432", connect_address=f"{address}:5432", data_dir=f"/tmp/{name}", pgpass=f"/tmp/{name}.pgpass",
            authentication=dict(superuser=dict(username="postgres"), replication=dict(username="replicator")),
            parameters=dict(unix_socket_directories="", fsync="off"), basebackup=[{"checkpoint": "fast"}, "no-sync"],
            pg_hba=["host all all all trust", "host replication all all trust"])
        rest = dict(listen=f"{address}:8008", connect_address=f"{address}:8008", certfile="/tmp/own.pem", keyfile="/tmp/own.key")
        config = dict(
            scope="shop", name=name, etcd3=dict(host="127.0.0.1:2379"), restapi=rest,
            bootstrap=dict(dcs=dict(loop_wait=1), initdb=["no-sync"]), postgresql=postgresql, log=dict(level="WARNING"),
            tags=dict(nofailover=address == REPLICA))
        pathlib.Path(f"/tmp/{name}.yml").write_text(json.dumps(config))
        patronis[address] = start("patroni", f"/tmp/{name}.yml")
        wait_until(f"{name} runs", lambda: sql(address, "SELECT 1"))

    prepare_proxies()
    start_balancer()
    wait_until("the replica has passed a check", has_passed)


def start_balancer(*options):
    return start("haproxy", "-db", "-f", "/etc/haproxy/haproxy.cfg", "-f", "/etc/haproxy/users.cfg", *options, user="root")


class Connecting(unittest.TestCase):
    def first_byte(self, port, admin, server, meanwhile=lambda: None, host="127.0.0.1"):
        """Asks for TLS while the primary is silent, and has it marked down. Raises if the client is left hanging."""
        wait_until("it is up", lambda: re.search(f"^{server.replace('/', ',')},.*,UP,.*L7OK", tell(admin, "show stat"), re.M))
        drop = f"add table t; add chain t c {{ type filter hook input priority 0; }}; add rule t c ip daddr {PRIMARY} tcp dport 5432 tcp flags == syn drop"
        subprocess.run(["nft", drop], check=True)
        with socket.create_connection((host, port), timeout=30) as client:
            client.send(bytes.fromhex("0000000804d2162f"))
            wait_until("it connects", lambda: re.search(r"srv=\S*one ", tell(admin, "show sess")))
            tell(admin, f"set server {server} health down")
            meanwhile()
            subprocess.run(["nft", "delete table t"], check=True)
            return client.recv(1)

    def test_a_load_balancer_ends_the_connection(self):
        for port in [5000, 5002]:
            self.assertEqual(self.first_byte(port, ADMIN, "write/one"), b"")

    def start_route(self, *options):
        process = start("haproxy", "-db", "-f", "/etc/ennead-pooler/route.cfg", *options, user="root")
        self.addCleanup(lambda: process.kill() or process.wait())
        return process

    def keep_down(self):
        """Makes the checks of the route's present process fail."""
        tell(ROUTE, "set server primary/node-one check-port 1")
        wait_until("it is down", lambda: re.search("^primary,node-one,.*,DOWN,.*L4CON", tell(ROUTE, "show stat"), re.M))

    def test_replicas_are_asked_for_the_primary_only_when_it_fails(self):
        self.start_route()
        for admin, one, two in [(ROUTE, "primary/node-one", "primary/node-two"), (ADMIN, "write/one", "write/two")]:
            for server, state in [(one, "UP"), (two, "DOWN")]:
                wait_until(f"{server} is {state}", lambda: re.search(f"^{server.replace('/', ',')},.*,{state},", tell(admin, "show stat"), re.M))

            with socket.create_server((WORKER, 8008)) as replica:
                tell(admin, f"set server {two} addr {WORKER}")
                replica.settimeout(3)
                self.assertRaises(TimeoutError, replica.accept)

                tell(admin, f"set server {one} check-port 1")
                replica.settimeout(60)
                replica.accept()
            tell(admin, f"set server {one} check-port 8008; set server {two} addr {REPLICA}")
        wait_until("the primary is back", lambda: re.search("^write,one,.*,UP,", tell(ADMIN, "show stat"), re.M))

    def test_a_poolers_login_waits_for_the_next_primary(self):
        self.start_route()
        self.assertEqual(self.first_byte(5004, ROUTE, "primary/node-one"), b"N")

    def first_byte_across_a_reload(self, host, port):
        old = self.start_route()

        def reload():
            self.keep_down()
            self.start_route("-sf", str(old.pid))

        return self.first_byte(port, ROUTE, "primary/node-one", reload, host)

    def test_a_poolers_login_finds_the_next_primary_across_a_reload(self):
        self.assertEqual(self.first_byte_across_a_reload("127.0.0.1", 5004), b"N")

    def test_a_pods_session_finds_the_next_primary_across_a_reload(self):
        self.assertEqual(self.first_byte_across_a_reload(PODS, 5432), b"N")

    def test_a_poolers_connection_to_a_former_primary_is_cut(self):
        self.start_route()
        wait_until("the route runs", lambda: tell(ROUTE, "show info"))
        session = connect("127.0.0.1", 5004)
        self.keep_down()
        wait_until("the session is cut", lambda: not ask(session))

    def test_a_session_from_before_a_reload_lasts_until_its_server_is_down(self):
        old = self.start_route()
        wait_until("the route runs", lambda: tell(ROUTE, "show info"))
        session = connect(PODS, 5432)
        new = self.start_route("-sf", str(old.pid))
        wait_until("the new process runs", lambda: f"Pid: {new.pid}\n" in tell(ROUTE, "show info"))
        self.assertTrue(ask(session, "SELECT true FROM pg_sleep(1.5)"))

        self.keep_down()
        wait_until("the session is cut", lambda: not ask(session), seconds=20)
        old.wait(20)


class Tests(unittest.TestCase):
    def setUp(self):
        wait_until("the replica gets the reads", lambda: reader() == REPLICA)
        self.session = connect()

    def test_0_an_unused_replica_is_checked_again_for_a_short_read_and_when_its_pooler_dies(self):
        def is_paused():
            return re.search("^read,two,.*,no check,", tell(ADMIN, "show stat"), re.M)

        self.session.close()
        for wake in [reader, lambda: tell(ADMIN, "set server poolers/two check-port 1")]:
            wait_until("its check pauses", is_paused)
            wake()
            wait_until("its check resumes", lambda: not is_paused(), pause=0.02)
        tell(ADMIN, "set server poolers/two check-port 5432")

    def test_1_an_idle_primary_makes_no_replica_look_stale(self):
        sql(PRIMARY, "SELECT pg_switch_wal()")
        end = time.monotonic() + 6
        while time.monotonic() < end:
            self.assertEqual(reader(), REPLICA)

    def test_2_a_replica_that_lacks_one_write_loses_new_sessions_and_then_open_ones(self):
        older = self.session
        new = start_balancer("-sf", re.search(r"^Pid: (\d+)", tell(ADMIN, "show info"), re.M)[1])
        wait_until("the new process runs", lambda: f"Pid: {new.pid}\n" in tell(ADMIN, "show info") and has_passed())
        self.setUp()
        signal_replay(signal.SIGSTOP)
        write()

        wait_until("the primary gets the reads", lambda: reader() == PRIMARY)
        self.assertEqual([ask(self.session), ask(older)], [REPLICA, REPLICA])
        wait_until("the session is cut", lambda: not ask(self.session))
        wait_until("so is the one from before the reload", lambda: not ask(older), seconds=20)
        signal_replay(signal.SIGCONT)

    def test_3_a_replica_that_is_behind_but_advances_keeps_its_sessions(self):
        delay_replay("4s")
        wait_until("the primary gets the reads", lambda: write() or reader() == PRIMARY)

        end = time.monotonic() + 1.5 * 120 / SPEED
        wait_until("a stalled one would have lost them", lambda: write() or time.monotonic() > end)

        self.assertEqual((ask(self.session), reader()), (REPLICA, PRIMARY))
        delay_replay("0")

    def test_4_a_replica_that_is_cut_off_gets_reads_only_without_a_primary(self):
        pathlib.Path("/tmp/one/pg_hba.conf").write_text("host all all all trust\n")
        sql(PRIMARY, "SELECT pg_reload_conf()")
        end = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_replication"
        wait_until("the primary gets the reads", lambda: not sql(PRIMARY, end) and reader() == PRIMARY)

        patronis[PRIMARY].terminate()

        wait_until("the replica gets them again", lambda: reader() == REPLICA)

    def test_5_a_replica_that_fails_its_check_loses_its_sessions(self):
        patronis[REPLICA].kill()
        wait_until("the session is cut", lambda: not ask(self.session))


main_with_patroni()
