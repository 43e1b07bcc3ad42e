"""Runs the restore test on a real backup, in which the functions of some databases are hostile."""
import json
import os
import unittest

from support import run, sql

SETTINGS = "[global]\nrepo1-path=/var/lib/pgbackrest/own\nstart-fast=y\ncompress-type=none\n[test]\npg1-path=/tmp/data\n"
# `hostile` runs only in the restore test, which has no background workers.
TRAP = """CREATE FUNCTION trap(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
        IF current_setting('max_worker_processes') = '0' THEN PERFORM public.hostile(); END IF; RETURN 0; END $$;
    CREATE FUNCTION hostile() RETURNS void LANGUAGE plpgsql AS $$ BEGIN {}; END $$;
    CREATE TABLE bait AS SELECT 1 AS id; CREATE INDEX ON bait (id) WHERE id > trap(0)"""


def prove():
    run("ennead", "node", "act", "backup", "back-up", '{"stanza": "test", "store": "disk", "kind": "diff"}', user="root")
    run("ennead", "node", "act", "backup", "prove", '{"stanza": "test", "version": 17, "jobs": 2}', user="root", check=False)
    with open("/var/lib/pgbackrest/proof.json") as report:
        return json.load(report)["outcome"]


def setUpModule():
    run("useradd", "--system", "ennead-scratch", user="root")
    run("install", "-d", "-o", "postgres", "/run/postgresql", user="root")
    os.makedirs("/etc/pgbackrest", exist_ok=True)
    for name in ["pgbackrest", "copy"]:
        with open(f"/etc/pgbackrest/{name}.conf", "w") as settings:
            settings.write(SETTINGS)

    run("initdb", "--no-sync", "--auth=trust", "/tmp/data")
    options = "-c fsync=off -c archive_mode=on -c archive_command='pgbackrest --stanza=test archive-push %p'"
    run("pg_ctl", "-D", "/tmp/data", "-l", "/tmp/log", "-o", options, "start")
    run("pgbackrest", "--stanza=test", "stanza-create")


class Tests(unittest.TestCase):
    def create(self, name, hostile):
        sql(f"CREATE ROLE {name} LOGIN; CREATE DATABASE {name} OWNER {name}; REVOKE ALL ON DATABASE {name} FROM PUBLIC")
        self.addCleanup(sql, f"DROP DATABASE {name}; DROP ROLE {name}")
        sql(TRAP.format(hostile), role=name, database=name)

    def test_a_function_runs_only_as_its_owner(self):
        self.create("shop", "IF current_user <> 'shop' OR session_user = 'postgres' THEN RAISE '% for %', current_user, session_user; END IF")
        sql("ALTER DATABASE shop SET statement_timeout = 1; ALTER DATABASE shop SET role = shop", role="shop", database="shop")
        sql("ALTER ROLE postgres SET statement_timeout = 0; ALTER ROLE postgres SET role = none")

        outcome = prove()

        self.assertEqual([outcome.get("whole", {}).get(it) for it in ["tables", "rows"]], [1, 1], outcome)
        self.assertNotIn("unchecked", outcome["whole"])

    def test_no_function_passes_for_that_of_an_extension(self):
        self.create("shop", "NULL")
        sql("CREATE EXTENSION amcheck SCHEMA public", database="shop")
        sql("""CREATE FUNCTION bt_index_check(index oid, heapallindexed boolean, checkunique boolean) RETURNS void
            LANGUAGE plpgsql AS $$ BEGIN RAISE 'ran as %', current_user; END $$""", role="shop", database="shop")

        self.assertNotIn("unchecked", prove()["whole"])

    def test_a_function_that_fails_is_no_damage(self):
        self.create("a_fails", "RAISE 'on purpose'")
        self.create("b_writes", "CREATE TABLE public.filling ()")
        # Ends its process as the memory limit would, which takes all sessions with it.
        self.create("c_dies", "PERFORM public.die()")
        sql("""CREATE FUNCTION die() RETURNS void SECURITY DEFINER LANGUAGE plpgsql AS
            $$ BEGIN EXECUTE format('COPY (SELECT) TO PROGRAM ''kill -9 %s''', pg_backend_pid()); END $$""", database="c_dies")
        self.create("d_honest", "NULL")
        self.create("e_searches", "PERFORM FROM bait")

        outcome = prove()

        names = ["a_fails", "b_writes", "c_dies", "e_searches"]
        self.assertEqual(outcome.get("whole", {}).get("unchecked"), [f"public.bait_id_idx in {it}" for it in names], outcome)

    def test_each_database_has_its_own_result(self):
        ready = "UPDATE pg_index SET indisready = {} WHERE indrelid = 'users'::regclass;"
        for name, key in [("a_plain", "mail"), ("b_computed", "lower(mail)")]:
            self.create(name, "RAISE 'on purpose'")
            sql(f"CREATE TABLE users (mail text); CREATE INDEX {name}_1 ON users ({key}); CREATE INDEX {name}_2 ON users ({key})", role=name, database=name)
            sql(ready.format(False) + "INSERT INTO users VALUES ('a');" + ready.format(True), database=name)
        self.create("c_honest", "NULL")
        self.create("d_table", "NULL")
        sql("CREATE TABLE wide AS SELECT 1 AS a, 2 AS b", role="d_table", database="d_table")
        sql("""UPDATE pg_class SET relnatts = 1 WHERE relname = 'wide';
            DELETE FROM pg_attribute WHERE attrelid = 'wide'::regclass AND attnum = 2""", database="d_table")

        why = prove()["failed"]["why"]

        for part in ["a_plain_1", "a_plain_2", "b_computed_1", "b_computed_2", "d_table.public.wide", "the other 3 databases are whole"]:
            self.assertIn(part, why)


unittest.main()
