"""Reads a logical slot of three instances under Patroni, while they fail. Each test builds on the one before."""
import json
import os
import re
import signal
import time
import unittest
from functools import partial

import psycopg2
import psycopg2.extras

import support
from support import main_with_patroni, output, run, start, wait_until

MEMBERS = {"db-1": 5441, "db-2": 5442, "db-3": 5443}
FEED = {"feed": {"type": "logical", "database": "postgres", "plugin": "test_decoding"}}
patronis = {}
wait_until = partial(wait_until, pause=0.3)


def place(member):
    return dict(PGHOST="/tmp", PGPORT=str(MEMBERS[member]))


def sql(member, text, check=True):
    return support.sql(text, check=check, env=place(member))


def patronictl(*arguments, stdin=""):
    return output("patronictl", "-c", "/tmp/db-1.yml", *arguments, stdin=stdin)


def primary():
    return wait_until("a primary", lambda: next((it for it in MEMBERS if sql(it, "SELECT pg_is_in_recovery()", False) == "f"), None))


def replicas():
    return sorted(set(MEMBERS) - {primary()})


def slots(member):
    return sql(member, "SELECT slot_name, failover FROM pg_replication_slots WHERE slot_type = 'logical'", False)


def settle():
    wait_until("all have the slot", lambda: all(slots(it) == "feed|t" for it in MEMBERS))
    wait_until("a full quorum", lambda: patronictl("list").count("Quorum Standby") == 2)
    wait_until("readers await it", lambda: "," in sql(primary(), "SHOW synchronized_standby_slots"))


def freeze(member):
    """Stops a replica from receiving WAL, without closing its connection. Returns the process."""
    receiver = int(sql(member, "SELECT pid FROM pg_stat_wal_receiver"))
    os.kill(receiver, signal.SIGSTOP)
    return receiver


class Reader:
    def __init__(self):
        factory = psycopg2.extras.LogicalReplicationConnection
        self.connection = psycopg2.connect(host="127.0.0.1", port=MEMBERS[primary()], user="postgres", connection_factory=factory)
        self.cursor, self.text = self.connection.cursor(), ""
        self.cursor.start_replication("feed", decode=True)

    def has(self, word):
        while message := self.cursor.read_message():
            self.text += "".join(re.findall(r"'\w{,20}'", message.payload))
        return f"'{word}'" in self.text


def setUpModule():
    run("ip", "link", "set", "lo", "up", user="root")
    # On a busy machine, the script would give up, and Patroni would kill the instance later.
    run("sed", "-i", "s/timeout 1 /timeout 60 /", "/srv/end-readers", user="root")
    start("etcd", "--data-dir=/tmp/etcd", "--unsafe-no-fsync", "--log-level=error")
    cluster = dict(ttl=20, loop_wait=2, retry_timeout=7, synchronous_mode="quorum", slots=FEED, ignore_slots=[{"type": "logical"}],
                   postgresql=dict(use_pg_rewind=True, parameters=dict(wal_level="logical")))
    for member, port in MEMBERS.items():
        run("mkdir", f"/tmp/{member}.socket")
        parameters = dict(unix_socket_directories=f"/tmp,/tmp/{member}.socket", wal_sender_timeout="10s", fsync="off", hot_standby_feedback="on")
        postgresql = dict(
            listen=f"127.0.0.1:{port}", connect_address=f"127.0.0.1:{port}", data_dir=f"/tmp/{member}", pgpass=f"/tmp/{member}.pgpass",
            authentication=dict(superuser=dict(username="postgres"), replication=dict(username="replicator")), parameters=parameters,
            basebackup=[{"checkpoint": "fast"}, "no-sync"], before_stop=f"env PGHOST=/tmp PGPORT={port} sh /srv/end-readers",
            pg_hba=["local all all trust", "host all all all trust", "host replication all all trust"])
        rest = f"127.0.0.1:{port + 3000}"
        config = dict(scope="shop", name=member, etcd3=dict(host="127.0.0.1:2379"), restapi=dict(listen=rest, connect_address=rest),
                      bootstrap=dict(dcs=cluster, initdb=["data-checksums", "no-sync"]), postgresql=postgresql, log=dict(level="WARNING"))
        run("tee", f"/tmp/{member}.yml", stdin=json.dumps(config))
        patronis[member] = start("patroni", f"/tmp/{member}.yml")
        # ennead knows only the default port.
        run("ln", "-s", f"/tmp/.s.PGSQL.{port}", f"/tmp/{member}.socket/.s.PGSQL.5432")
        start("ennead", "node", "database", f"/tmp/{member}.socket", stdin='"keep-slots"')

    settle()
    timeout = re.search(r"SELECT 'ALTER ROLE ALL.*?gexec", output("cat", "/srv/roles.sql"), re.S)[0]
    sql(primary(), f"CREATE TABLE words (word text);\n{timeout}")


class Tests(unittest.TestCase):
    def reader(self):
        wait_until("the slot is free", lambda: sql(primary(), "SELECT active FROM pg_replication_slots WHERE slot_name = 'feed'") == "f")
        reader = Reader()
        self.addCleanup(reader.connection.close)
        return reader

    def test_1_a_reader_may_pause_but_a_replica_may_not(self):
        reader, leader = self.reader(), primary()
        paused = time.monotonic()
        frozen = freeze(replicas()[0])
        sql(leader, "INSERT INTO words SELECT repeat('x', 500) FROM generate_series(1, 40000); INSERT INTO words VALUES ('first')")
        wait_until("the replica is dropped", lambda: sql(leader, "SELECT count(*) FROM pg_stat_replication WHERE usename = 'replicator'") == "1", seconds=45)

        wait_until("a minute has passed", lambda: time.monotonic() > paused + 60)

        wait_until("the reader goes on without that replica", lambda: reader.has("first"))
        os.kill(frozen, signal.SIGCONT)

    def test_2_a_paused_reader_does_not_delay_a_switchover(self):
        settle()
        old, (new, _) = primary(), replicas()
        self.reader()
        sql(old, "SELECT pg_create_logical_replication_slot('undeclared', 'pgoutput')")
        stuck = "SELECT active_pid FROM pg_replication_slots JOIN pg_stat_activity ON pid = active_pid"
        stuck += " WHERE slot_name = 'feed' AND wait_event = 'WalSenderWriteData'"
        sender = int(wait_until("the sender is stuck", lambda: sql(old, stuck)))
        # Each time it wakes, it sends a little more, until there is no room for a last message.
        for _ in range(8):
            os.kill(sender, signal.SIGHUP)
            time.sleep(0.2)

        # As on a busy server, the sender gets no CPU at first, and all signals until then count as one.
        os.kill(sender, signal.SIGSTOP)
        request = None

        def is_shutting_down():
            nonlocal request
            # Patroni refuses if the candidate does not answer within 2 s.
            if not request or request.poll() is not None:
                request = start("patronictl", "-c", "/tmp/db-1.yml", "switchover", "--force", "--leader", old, "--candidate", new)
            return not sql(old, "SELECT 1", False)

        wait_until("the shutdown begins", is_shutting_down)
        os.kill(sender, signal.SIGCONT)

        wait_until("the switchover", lambda: sql(new, "SELECT pg_is_in_recovery()", False) == "f")
        # It also waits until the former primary has lost its undeclared slot.
        settle()

    def test_3_a_reader_gets_no_commit_that_a_failover_loses(self):
        reader, old = self.reader(), primary()
        sql(old, "INSERT INTO words VALUES ('kept')")
        wait_until("it has caught up", lambda: reader.has("kept"))
        senders = [int(it) for it in sql(old, "SELECT pid FROM pg_stat_replication WHERE usename = 'replicator'").split()]
        for sender in senders:
            os.kill(sender, signal.SIGSTOP)

        start("psql", "-c", "INSERT INTO words VALUES ('lost')", env=place(old))
        wait_until("the commit waits", lambda: sql(old, "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'"))
        is_held = lambda: sql(old, "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'WaitForStandbyConfirmation'")
        wait_until("it is sent or held", lambda: reader.has("lost") or is_held())
        self.assertFalse(reader.has("lost"))

        patronis[old].kill()
        for process in [int(output("head", "-n", "1", f"/tmp/{old}/postmaster.pid")), *senders]:
            os.kill(process, signal.SIGKILL)
        reader = self.reader()
        sql(primary(), "INSERT INTO words VALUES ('after')")
        wait_until("it reads from the new primary", lambda: reader.has("after"))
        self.assertEqual((reader.has("lost"), sql(primary(), "SELECT count(*) FROM words WHERE word = 'lost'")), (False, "0"))
        patronis[old] = start("patroni", f"/tmp/{old}.yml")

    def test_4_a_removed_slot_is_gone_everywhere(self):
        for member in MEMBERS:
            # The former primary is still starting.
            wait_until(f"{member} reports the slot", lambda: re.search(
                r'"name": "feed", "bytes": \d', output("psql", "-XqAtf", "/srv/observe.sql", check=False, env=place(member))))
        self.reader()
        sql(primary(), "SELECT pg_create_logical_replication_slot('undeclared', 'pgoutput')")

        patronictl("edit-config", "--force", "--apply", "-", stdin='{"slots": {"feed": null}}')

        wait_until("it is gone", lambda: sorted(map(slots, MEMBERS)) == ["", "", "undeclared|f"])
        held = "SELECT count(catalog_xmin) FROM pg_replication_slots WHERE slot_type = 'physical'"
        wait_until("no replica holds back vacuum", lambda: sql(primary(), held) == "0")
        self.assertEqual(sql(primary(), "SHOW synchronized_standby_slots"), "")


main_with_patroni()
