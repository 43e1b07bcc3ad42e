"""Freezes the replay of one replica under Patroni, in each order with other faults, and counts the acknowledged rows.

    hung_replay.py MEMBERS
"""
import json
import os
import signal
import sys
import time
import unittest
from functools import partial
from pathlib import Path

import support
from support import main_with_patroni, run, start, wait_until

COUNT = int(sys.argv.pop())
# The one that hangs has the paths and the port of a real node, and wins ties.
HUNG, FIRST, SOUND = "hung", "first", "sound"
PORTS = dict(list({FIRST: 5441, HUNG: 5432, SOUND: 5442, "fourth": 5443}.items())[:COUNT])
DATA = {it: f"/tmp/data-{it}" for it in PORTS}
CONFIG = {it: "/etc/patroni/config.yml" if it == HUNG else f"/tmp/{it}.yml" for it in PORTS}
MARK = Path("/run/ennead-replay/hangs")
wait_until = partial(wait_until, seconds=180, pause=0.5)


def sql(member, text):
    return support.sql(text, "-p", str(PORTS[member]), check=False)


def process(member, kind, more=""):
    return int(sql(member, f"SELECT pid FROM pg_stat_activity WHERE backend_type = '{kind}' {more}"))


def started(member):
    return sql(member, "SELECT pg_postmaster_start_time()")


def configure(member, scope):
    cluster = dict(ttl=20, loop_wait=2, retry_timeout=7, primary_start_timeout=0, primary_stop_timeout=10, check_timeline=True, failsafe_mode=True,
                   maximum_lag_on_failover=1 << 50, synchronous_mode="quorum", synchronous_node_count=COUNT - 2, postgresql=dict(use_pg_rewind=True))
    parameters = dict(unix_socket_directories="/var/run/postgresql", fsync="off", wal_init_zero="off", shared_buffers="16MB",
                      wal_retrieve_retry_interval="500ms", wal_sender_timeout="10min", wal_receiver_timeout="10min", max_standby_streaming_delay=-1)
    address, rest = f"127.0.0.1:{PORTS[member]}", f"127.0.0.1:{PORTS[member] + 3000}"
    postgresql = dict(
        listen=address, connect_address=address, data_dir=DATA[member], pgpass=f"/tmp/{member}.pgpass", basebackup=[dict(checkpoint="fast"), "no-sync"],
        authentication=dict(superuser=dict(username="postgres"), replication=dict(username="replicator"), rewind=dict(username="rewind")),
        parameters=parameters, pg_hba=["local all all trust", "host all all all trust", "host replication all all trust"])
    config = dict(scope=scope, name=member, etcd3=dict(host="127.0.0.1:2379"), restapi=dict(listen=rest, connect_address=rest),
                  bootstrap=dict(dcs=cluster, initdb=["data-checksums", "no-sync"]), postgresql=postgresql,
                  log=dict(level="WARNING"), tags=dict(failover_priority=2 if member == HUNG else 1))
    run("tee", CONFIG[member], stdin=json.dumps(config))


def setUpModule():
    run("ip", "link", "set", "lo", "up", user="root")
    run("install", "-d", "-o", "postgres", "/var/run/postgresql", "/etc/patroni", MARK.parent, user="root")
    start("etcd", "--data-dir=/tmp/etcd", "--unsafe-no-fsync", "--log-level=error")


class Tests(unittest.TestCase):
    def setUp(self):
        self.scope, self.programs, self.rows = self._testMethodName[:6], {}, 0
        for member in PORTS:
            configure(member, self.scope)
            self.programs[member] = start("patroni", CONFIG[member])
            if member == FIRST:
                wait_until("a primary", lambda: sql(FIRST, "CREATE TABLE IF NOT EXISTS rows (); SELECT 1"))
        voters = lambda: json.loads(run("etcdctl", "get", "--print-value-only", f"/service/{self.scope}/sync").stdout or "{}")
        wait_until("all replicas vote", lambda: len((voters().get("sync_standby") or "").split(",")) == COUNT - 1 and voters()["quorum"] == 1)
        wait_until("all replicas confirm", lambda: sql(FIRST, "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'") == str(COUNT - 1))

        watch = dict(member=HUNG, data=DATA[HUNG], login="")
        self.programs["watcher"] = start("ennead", "node", "act", "postgres", "watch-replay", json.dumps(watch))
        self.before = started(HUNG)
        self.write(FIRST)

    def tearDown(self):
        for program in self.programs.values():
            program.kill()
        run("pkill", "-KILL", "-x", "postgres", check=False)
        wait_until("they have ended", lambda: run("pgrep", "-x", "postgres", check=False).returncode)
        run("rm", "-rf", *DATA.values(), MARK)

    def write(self, member):
        """Returns when the rows are acknowledged."""
        support.sql("INSERT INTO rows SELECT FROM generate_series(1, 100)", "-p", str(PORTS[member]), timeout=170)
        self.rows += 100

    def hang(self, member=HUNG):
        startup = process(member, "startup")
        os.kill(startup, signal.SIGSTOP)
        return startup

    def cut_off_the_sound_one(self):
        os.kill(process(FIRST, "walsender", f"AND application_name = '{SOUND}'"), signal.SIGSTOP)

    def kill_the_primary(self):
        self.programs[FIRST].kill()
        run("pkill", "-KILL", "-f", f"^postgres: {self.scope}: walsender|-D {DATA[FIRST]} ")
        # As the guard would.
        run("etcdctl", "del", f"/service/{self.scope}/leader")
        self.died = time.monotonic()

    def await_a_primary(self):
        is_primary = lambda it: it != FIRST and sql(it, "SELECT pg_is_in_recovery()") == "f"
        return wait_until("a new primary", lambda: next(filter(is_primary, PORTS), None))

    def expect_all_rows(self, primary):
        self.write(primary)
        self.assertEqual(sql(primary, "SELECT count(*) FROM rows"), str(self.rows))
        print(f"{primary} wrote {time.monotonic() - self.died:.0f} s after the primary's death", file=sys.stderr)

    def test_1_it_is_restarted_only_when_the_others_have_its_wal(self):
        self.cut_off_the_sound_one()
        self.hang()
        self.write(FIRST)
        wait_until("it is unhealthy", MARK.exists)
        # Nothing can show that a restart does not come, except the time in which it would.
        time.sleep(30)
        self.assertEqual(started(HUNG), self.before)

        os.kill(process(FIRST, "walsender", f"AND application_name = '{SOUND}'"), signal.SIGCONT)
        wait_until("it replays again", lambda: sql(HUNG, "SELECT count(*) FROM rows") == str(self.rows))
        wait_until("it is healthy", lambda: not MARK.exists())
        self.assertEqual(sql(FIRST, "SELECT pg_is_in_recovery()"), "f")

    def test_2_it_yields_to_a_replica_that_has_fetched_its_wal(self):
        self.hang()
        self.cut_off_the_sound_one()
        self.write(FIRST)
        self.kill_the_primary()
        primary = self.await_a_primary()
        self.assertNotEqual(primary, HUNG)
        self.expect_all_rows(primary)

    def test_3_it_yields_to_no_replica_that_lacks_commits(self):
        self.cut_off_the_sound_one()
        # Only replay asks for WAL, so this one fetches none from the next holder of the lock.
        sound = self.hang(SOUND)
        self.hang()
        self.write(FIRST)
        self.kill_the_primary()
        primary = self.await_a_primary()
        self.assertEqual(primary, HUNG if COUNT == 3 else "fourth")
        os.kill(sound, signal.SIGCONT)
        self.expect_all_rows(primary)

    def test_4_the_primary_dies_after_it_has_stopped_receiving(self):
        self.hang()
        self.write(FIRST)
        wait_until("it receives no more", lambda: sql(HUNG, "SELECT count(*) FROM pg_stat_wal_receiver") != "1", pause=0.1)
        self.write(FIRST)
        self.kill_the_primary()
        self.expect_all_rows(self.await_a_primary())

    @unittest.skipIf(COUNT > 3, "it does not depend on the others")
    def test_5_a_long_query_and_a_pause_are_no_hang(self):
        self.programs["query"] = start("psql", "-c", "BEGIN; SELECT count(*) FROM rows; SELECT pg_sleep(25)")
        wait_until("the query runs", lambda: sql(HUNG, "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))
        sql(FIRST, "ALTER TABLE rows ADD note text")
        while self.programs["query"].poll() is None:
            self.assertFalse(MARK.exists())
            time.sleep(0.5)

        sql(HUNG, "SELECT pg_wal_replay_pause()")
        for _ in range(50):
            self.write(FIRST)
            self.assertFalse(MARK.exists())
            time.sleep(0.5)
        self.assertEqual(started(HUNG), self.before)


main_with_patroni()
