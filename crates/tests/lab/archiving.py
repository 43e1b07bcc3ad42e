"""Switches archiving off in a real PostgreSQL, and expects the watcher to miss the commits."""
import json
import os
import unittest

from support import run, sql, wait_until

REPOSITORIES = "".join(f"repo{n}-path=/var/lib/pgbackrest/r{n}\n" for n in [1, 2])
ORDER = json.dumps({"stanza": "test", "repositories": {"r1": 1, "r2": 2}})


def wait_for(query):
    wait_until(query, lambda: sql(query) == "t", seconds=900)


def change(statement, expected):
    sql(statement)
    sql("SELECT pg_reload_conf()")
    wait_for(f"SELECT current_setting('archive_command') LIKE '{expected}%'")


def missing():
    """Commits, watches once, and lets PostgreSQL archive the probe by itself. Returns how many earlier probes each repository lacked."""
    sql("SELECT pg_current_xact_id()")
    run("ennead", "node", "act", "backup", "watch", ORDER, user="root")
    with open("/run/ennead-archive.json") as state:
        waiting = json.load(state)
    wait_for(f"SELECT last_archived_wal >= '{waiting['r1'][-1]['segment']}' FROM pg_stat_archiver")
    return [len(probes) - 1 for probes in waiting.values()]


def setUpModule():
    run("install", "-d", "-o", "postgres", "/run/postgresql", user="root")
    os.makedirs("/etc/pgbackrest", exist_ok=True)
    with open("/etc/pgbackrest/pgbackrest.conf", "w") as settings:
        settings.write(f"[global]\n{REPOSITORIES}compress-type=lz4\n[test]\npg1-path=/tmp/data\n")

    settings = ["fsync=off", "archive_mode=on", "archive_timeout=1", "archive_command=pgbackrest --stanza=test archive-push %p"]
    run("initdb", "--no-sync", "--auth=trust", *(f"--set={it}" for it in settings), "/tmp/data")
    run("pg_ctl", "-D", "/tmp/data", "-l", "/tmp/log", "start")
    run("pgbackrest", "--stanza=test", "stanza-create")
    # After a start, the checkpointer heeds `archive_timeout` only once it has been woken.
    sql("CHECKPOINT")


class Tests(unittest.TestCase):
    def test_only_what_is_in_a_repository_counts(self):
        self.assertEqual([missing(), missing()], [[0, 0], [0, 0]])

        change("ALTER SYSTEM SET archive_command = '/bin/true'", "/bin/true")
        self.assertEqual([missing(), missing(), missing()], [[0, 0], [1, 1], [2, 2]])

        change("ALTER SYSTEM RESET archive_command", "pgbackrest")
        missing()
        self.assertEqual(missing(), [0, 0])

        run("sh", "-c", "rm -r /var/lib/pgbackrest/r2/archive/test/17-1")
        self.assertEqual(missing(), [0, 1])


unittest.main()
