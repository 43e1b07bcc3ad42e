"""Loses servers in the orders that could make Patroni elect a replica without an acknowledged commit.

elections.py MEMBERS
"""

import json
import os
import signal
import subprocess
import sys
import time
import unittest
from functools import partial

import support
from support import main_with_patroni, run, start

COUNT = int(sys.argv.pop())
# The first primary has the paths and the port of a real node.
FIRST, SLOW = "first", "slow"
PORTS = dict(list({FIRST: 5432, SLOW: 5441, "third": 5442, "fourth": 5443}.items())[:COUNT])
REPLICAS = [it for it in PORTS if it != FIRST]
CONFIG = {it: "/etc/patroni/config.yml" if it == FIRST else f"/tmp/{it}.yml" for it in PORTS}
DATA = {it: f"/tmp/data-{it}" for it in PORTS}
INSERT = "INSERT INTO rows SELECT FROM generate_series(1, 100)"
# Nothing shows that Patroni will not act, except the time in which it would: several of its loops.
LOOPS_S = 6
wait_until = partial(support.wait_until, seconds=180, pause=0.3)


def sql(member, text):
    return support.sql(text, "-p", str(PORTS[member]), check=False)


def signal_all(number, condition):
    for process in sql(FIRST, f"SELECT pid FROM pg_stat_activity WHERE {condition}").split():
        os.kill(int(process), number)


def configure(member, scope, mode):
    cluster = {
        "ttl": 20,
        "loop_wait": 1,
        "retry_timeout": 7,
        "check_timeline": True,
        "maximum_lag_on_failover": 1 << 50,
        "synchronous_mode": mode,
        "synchronous_node_count": COUNT - 2,
        "slots": {it: {"type": "physical"} for it in PORTS},
    }
    address, rest = f"127.0.0.1:{PORTS[member]}", f"127.0.0.1:{PORTS[member] + 3000}"
    postgresql = {
        "listen": address,
        "connect_address": address,
        "data_dir": DATA[member],
        "pgpass": f"/tmp/{member}.pgpass",
        "basebackup": [{"checkpoint": "fast"}, "no-sync"],
        "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
        "parameters": {
            "unix_socket_directories": "/var/run/postgresql",
            "fsync": "off",
            "wal_init_zero": "off",
            "shared_buffers": "16MB",
            "wal_sender_timeout": "10min",
            "wal_receiver_timeout": "10min",
        },
        "pg_hba": ["local all all trust", "host all all all trust", "host replication all all trust"],
    }
    config = {
        "scope": scope,
        "name": member,
        "etcd3": {"host": "127.0.0.1:2379"},
        "restapi": {"listen": rest, "connect_address": rest},
        "bootstrap": {"dcs": cluster, "initdb": ["no-sync"]},
        "postgresql": postgresql,
        "log": {"level": "WARNING"},
    }
    run("tee", CONFIG[member], stdin=json.dumps(config))


def setUpModule():
    run("ip", "link", "set", "lo", "up", user="root")
    run("install", "-d", "-o", "postgres", "/var/run/postgresql", "/etc/patroni", "/run/ennead-replay", user="root")
    start("etcd", "--data-dir=/tmp/etcd", "--unsafe-no-fsync", "--log-level=error")


class Tests(unittest.TestCase):
    def begin(self, mode="quorum"):
        self.scope, self.programs, self.rows = self._testMethodName[:6], {}, 0
        for member in PORTS:
            configure(member, self.scope, mode)
            self.start(member)
            wait_until("a primary", lambda: sql(FIRST, "SELECT NOT pg_is_in_recovery()") == "t")

        streams = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND flush_lsn IS NOT NULL"
        wait_until("all replicas stream", lambda: sql(FIRST, streams) == str(len(REPLICAS)))
        if mode:
            wait_until("all replicas vote", lambda: self.voters() == set(REPLICAS) and self.key("sync")["quorum"] == 1)
        sql(FIRST, "CREATE TABLE rows ()")
        wait_until("all have the table", lambda: all(sql(it, "SELECT count(*) FROM rows") for it in REPLICAS))

    def tearDown(self):
        for program in self.programs.values():
            program.kill()
        run("pkill", "-KILL", "-x", "postgres", check=False)
        wait_until("they have ended", lambda: run("pgrep", "-x", "postgres", check=False).returncode)
        run("rm", "-rf", *DATA.values())

    def start(self, member):
        self.programs[member] = start("patroni", CONFIG[member])

    def lose(self, member):
        """Ends a member at once, with whatever its processes have not sent yet."""
        self.programs[member].kill()
        postmaster = run("head", "-1", f"{DATA[member]}/postmaster.pid").stdout.strip()
        run("kill", "-KILL", postmaster, *run("pgrep", "-P", postmaster).stdout.split(), check=False)
        run("etcdctl", "del", f"/service/{self.scope}/members/{member}")
        if member == FIRST:
            run("etcdctl", "del", f"/service/{self.scope}/leader")

    def key(self, name):
        return json.loads(run("etcdctl", "get", "--print-value-only", f"/service/{self.scope}/{name}").stdout or "{}")

    def voters(self):
        return set((self.key("sync").get("sync_standby") or "").split(","))

    def write(self, seconds=120):
        support.sql(INSERT, timeout=seconds)
        self.rows += 100

    def primary(self):
        return next((it for it in PORTS if sql(it, "SELECT pg_is_in_recovery()") == "f"), None)

    def expect_no_loss(self, returning):
        """Loses the primary, lets the others elect, and then brings members back."""
        time.sleep(LOOPS_S)
        self.lose(FIRST)
        time.sleep(LOOPS_S)
        if not self.primary():
            for member in returning:
                self.start(member)

        primary = wait_until("a primary", self.primary)
        self.assertEqual(sql(primary, "SELECT count(*) FROM rows"), str(self.rows), f"{primary} was elected")

    def test_1_the_replicas_that_confirmed_are_lost_and_then_the_primary(self):
        self.begin()
        signal_all(signal.SIGSTOP, f"application_name = '{SLOW}'")
        self.write()

        for member in REPLICAS[1:]:
            self.lose(member)
        wait_until("commits wait for the slow one", lambda: "third" not in sql(FIRST, "SHOW synchronous_standby_names"))

        self.expect_no_loss(returning=PORTS.keys() - {SLOW})

    def test_2_the_primary_is_lost_just_after_it_has_stopped_committing_alone(self):
        self.begin(mode=False)
        # Commits wait only once the checkpointer has read the new setting.
        senders, checkpointer = "backend_type = 'walsender'", "backend_type = 'checkpointer'"
        signal_all(signal.SIGSTOP, f"{senders} OR {checkpointer}")
        run("patronictl", "-c", CONFIG[FIRST], "edit-config", "--force", "--set", "synchronous_mode=quorum")
        wait_until("the setting names the replicas", lambda: SLOW in sql(FIRST, "SHOW synchronous_standby_names"))
        time.sleep(2)

        self.programs[FIRST].send_signal(signal.SIGSTOP)
        signal_all(signal.SIGCONT, senders)
        counts = "SELECT bool_and(sync_state = 'quorum' AND flush_lsn = pg_current_wal_lsn()) FROM pg_stat_replication"
        wait_until("the replicas count, and have all WAL", lambda: sql(FIRST, counts) == "t")
        signal_all(signal.SIGSTOP, senders)
        self.write()
        signal_all(signal.SIGCONT, checkpointer)
        self.programs[FIRST].send_signal(signal.SIGCONT)

        self.expect_no_loss(returning=[FIRST])

    def test_3_a_primary_commits_alone_only_on_request_and_until_a_replica_is_back(self):
        self.begin()
        act = ["ennead", "node", "act", "postgres"]
        self.programs["watcher"] = start(
            *act, "watch-replay", json.dumps({"member": FIRST, "data": DATA[FIRST], "login": ""})
        )

        def is_strict():
            return self.key("config").get("synchronous_mode_strict")

        wait_until("the mode is strict", is_strict)
        for member in REPLICAS:
            self.lose(member)
        self.assertRaises(subprocess.TimeoutExpired, self.write, seconds=LOOPS_S)

        run(*act, "write-alone", "null")
        self.write()

        self.start(SLOW)
        wait_until("the mode is strict again", is_strict)


main_with_patroni()
