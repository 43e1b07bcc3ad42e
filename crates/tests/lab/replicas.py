"""Takes one of three instances under Patroni away, and brings it back. Each test builds on the one before."""
import json
import os
import unittest
from functools import partial

import support
from support import main_with_patroni, output, run, start, wait_until

# The one that goes away has the paths and the port of a real node.
AWAY = "db-3"
MEMBERS = {"db-1": 5441, "db-2": 5442, AWAY: 5432}
DATA = {"db-1": "/tmp/db-1", "db-2": "/tmp/db-2", AWAY: "/var/lib/postgresql/17/ennead"}
CONFIG = {"db-1": "/tmp/db-1.yml", "db-2": "/tmp/db-2.yml", AWAY: "/etc/patroni/config.yml"}
SOCKETS = "/var/run/postgresql"
patronis = {}
wait_until = partial(wait_until, seconds=180, pause=0.5)


def sql(member, text, check=True):
    return support.sql(text, "-p", str(MEMBERS[member]), check=check)


def primary():
    return wait_until("a primary", lambda: next((it for it in MEMBERS if sql(it, "SELECT pg_is_in_recovery()", False) == "f"), None))


def other():
    return min({"db-1", "db-2"} - {primary()})


def keep_slots(member):
    # ennead begins with the default port, and then asks the instance for its own.
    for port in {5432, MEMBERS[member]}:
        run("ln", "-s", f"{SOCKETS}/.s.PGSQL.{MEMBERS[member]}", f"/tmp/{member}.socket/.s.PGSQL.{port}")
    start("ennead", "node", "database", f"/tmp/{member}.socket", stdin='"keep-slots"')


def rejoin():
    """Does what the timer does."""
    run("ennead", "node", "act", "postgres", "rejoin", json.dumps(dict(scope="shop", member=AWAY)), user="root")


def come(member):
    patronis[member] = start("patroni", CONFIG[member])


def go(member):
    patronis[member].terminate()
    patronis[member].wait()


def copy(member):
    """Identifies a member's copy of the data."""
    return os.stat(f"{DATA[member]}/PG_VERSION").st_ctime_ns


def write(segments):
    for _ in range(segments):
        sql(primary(), "INSERT INTO rows DEFAULT VALUES; SELECT pg_switch_wal()")
    sql(primary(), "CHECKPOINT")
    await_rows(other())
    sql(other(), "CHECKPOINT")


def await_rows(member):
    rows = "SELECT count(*) FROM rows"
    wait_until(f"{member} has all rows", lambda: sql(member, rows, False) == sql(primary(), rows))


def switch_to(member):
    def has_switched():
        # Patroni refuses until the member is in the quorum.
        run("patronictl", "-c", CONFIG[member], "switchover", "--force", "--candidate", member, check=False)
        return primary() == member

    wait_until("the switchover", has_switched)


def crash_as_primary():
    switch_to(AWAY)
    wait_until("a full quorum", lambda: sql(AWAY, "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'") == "2")
    patronis[AWAY].kill()
    run("pg_ctl", "-D", DATA[AWAY], "stop", "-m", "immediate")
    # As the guard would.
    run("etcdctl", "del", "/service/shop/leader")


def slot(member, column):
    return sql(member, f"SELECT {column} FROM pg_replication_slots WHERE slot_name = 'db_3'")


def configure(change):
    run("patronictl", "-c", CONFIG["db-1"], "edit-config", "--force", "--apply", "-", stdin=json.dumps(change))


def setUpModule():
    run("ip", "link", "set", "lo", "up", user="root")
    run("install", "-d", "-o", "postgres", SOCKETS, "/var/lib/postgresql/17", "/etc/patroni", user="root")
    start("etcd", "--data-dir=/tmp/etcd", "--unsafe-no-fsync", "--log-level=error")
    limits = dict(wal_level="logical", wal_keep_size="16MB", min_wal_size="32MB", max_wal_size="32MB", max_slot_wal_keep_size="160MB")
    cluster = dict(ttl=20, loop_wait=1, retry_timeout=7, synchronous_mode="quorum", member_slots_ttl=0,
                   slots={it.replace("-", "_"): dict(type="physical") for it in MEMBERS}, postgresql=dict(use_pg_rewind=True, parameters=limits))
    for member, port in MEMBERS.items():
        run("mkdir", f"/tmp/{member}.socket")
        # Segments that are not filled with zeros take little memory.
        parameters = dict(unix_socket_directories=SOCKETS, fsync="off", hot_standby_feedback="on", wal_init_zero="off", shared_buffers="16MB",
                          wal_receiver_status_interval="1s", wal_retrieve_retry_interval="500ms")
        postgresql = dict(
            listen=f"127.0.0.1:{port}", connect_address=f"127.0.0.1:{port}", data_dir=DATA[member], pgpass=f"/tmp/{member}.pgpass",
            authentication=dict(superuser=dict(username="postgres"), replication=dict(username="replicator"), rewind=dict(username="rewind")),
            parameters=parameters, pg_hba=["local all all trust", "host all all all trust", "host replication all all trust"],
            create_replica_methods=["primary"],
            primary=dict(command="sh /srv/copy-primary", programs="/usr/lib/postgresql/17/bin", slot=member.replace("-", "_")))
        rest = f"127.0.0.1:{port + 3000}"
        config = dict(scope="shop", name=member, etcd3=dict(host="127.0.0.1:2379"), restapi=dict(listen=rest, connect_address=rest),
                      bootstrap=dict(dcs=cluster, initdb=["data-checksums", "no-sync"]), postgresql=postgresql, log=dict(level="WARNING"))
        run("tee", CONFIG[member], stdin=json.dumps(config))
        keep_slots(member)

    come("db-1")
    # A whole restore writes this setting. It removes it too, but nothing relies on that.
    sql(primary(), "CREATE TABLE rows (); ALTER SYSTEM SET restore_command = 'touch /tmp/fetched; false'")
    come("db-2")
    come(AWAY)
    await_rows("db-2")
    await_rows(AWAY)


class Tests(unittest.TestCase):
    def test_1_no_replica_reads_from_a_repository(self):
        for member in ["db-2", AWAY]:
            self.assertEqual(sql(member, "SHOW restore_command"), "")
        self.assertFalse(os.path.exists("/tmp/fetched"))

    def test_2_wal_is_kept_across_a_switchover_but_vacuum_goes_on(self):
        wait_until("it holds back vacuum", lambda: slot(primary(), "xmin"))
        before, old, new = copy(AWAY), primary(), other()
        go(AWAY)
        write(4)
        wait_until("vacuum may go on", lambda: not slot(old, "xmin"))

        switch_to(new)
        write(2)
        self.assertEqual(slot(new, "pg_wal_lsn_diff(pg_current_wal_lsn(), restart_lsn) > 5 * 2^24"), "t")

        come(AWAY)
        await_rows(AWAY)
        rejoin()
        self.assertEqual(copy(AWAY), before)

    def test_3_beyond_the_limit_it_copies_again_but_only_from_a_primary_that_answers(self):
        before = copy(AWAY)
        go(AWAY)
        write(12)
        wait_until("the lost slot is replaced", lambda: slot(primary(), "wal_status") in ["reserved", "extended"])
        come(AWAY)
        wait_until("it asks for WAL", lambda: sql(AWAY, "SELECT pg_last_wal_receive_lsn()", False))

        sql(primary(), "ALTER ROLE rewind NOLOGIN")
        rejoin()
        self.assertEqual(copy(AWAY), before)

        sql(primary(), "ALTER ROLE rewind LOGIN")
        self.await_new_copy()
        self.assertNotEqual(copy(AWAY), before)

    def test_4_a_former_primary_is_rewound(self):
        crash_as_primary()
        write(5)

        come(AWAY)
        await_rows(AWAY)
        self.assertIn("pg_rewind", output("cat", f"{DATA[AWAY]}/backup_label.old"))

    def test_5_a_former_primary_that_is_rewound_in_vain_copies_again(self):
        crash_as_primary()
        write(12)

        come(AWAY)
        wait_until("it cannot open", lambda: output("sh", "/srv/replay.sh", check=False))
        self.await_new_copy()

    def test_6_it_leaves_an_abandoned_timeline_that_has_the_number_of_the_primarys(self):
        go(AWAY)
        alone = ["pg_ctl", "-D", DATA[AWAY], "-l", "/tmp/alone", "-o", "-c primary_conninfo= -c synchronous_standby_names="]
        run(*alone, "start")
        sql(AWAY, "SELECT pg_promote(); INSERT INTO rows SELECT FROM generate_series(1, 1000)")
        run(*alone, "stop")
        run("touch", f"{DATA[AWAY]}/standby.signal")
        write(1)
        switch_to(other())

        come(AWAY)
        wait_until("it asks for WAL", lambda: sql(AWAY, "SELECT pg_last_wal_receive_lsn()", False))
        self.await_new_copy()

    def await_new_copy(self):
        def has_followed():
            rejoin()
            return sql(AWAY, "SELECT count(*) FROM rows", False) == sql(primary(), "SELECT count(*) FROM rows")

        wait_until("it follows", has_followed)

    def test_7_a_removed_member_holds_no_wal(self):
        go(AWAY)
        configure(dict(slots=dict(db_3=None)))
        wait_until("its slots are gone", lambda: not slot("db-1", "1") and not slot("db-2", "1"))


main_with_patroni()
