"""Runs the watcher of migrations and the renewal of pools against a real PostgreSQL and a real PgBouncer."""
import json
import os
import pathlib
import re
import subprocess
import unittest

from support import output, run, send, wait_until

os.environ.update(PGHOST="/tmp", HOME="/tmp")
MIGRATOR = "postgresql://shop_migrate:p@localhost/shop"
DIRECT = "postgresql://shop_0000001:p@localhost/shop"
POOLED = "postgresql://shop_0000001@localhost:6432/shop"
DATE = "SELECT '01/02/2026'::date - '2026-01-01', current_setting('TimeZone'), current_setting('work_mem')"
CERTIFICATES = """
new="openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"
$new -subj /CN=ca -keyout ca.key -out ca.pem
$new -subj /CN=watcher -keyout own.key -out own.pem -CA ca.pem -CAkey ca.key \
    -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost,IP:127.0.0.1
"""
PGBOUNCER = """[databases]
* = host=/tmp
[pgbouncer]
listen_addr = 127.0.0.1
unix_socket_dir = /tmp
auth_type = trust
auth_file = /tmp/users
pool_mode = transaction
server_reset_query_always = 1
logfile = /tmp/pgbouncer.log
"""


def sql(text, url=DIRECT):
    return output("psql", "-XqAt", url, "-v", "ON_ERROR_STOP=1", stdin=text)


def start(test, *argv):
    process = subprocess.Popen(argv, user="postgres", stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd="/tmp")
    test.addCleanup(process.communicate)
    test.addCleanup(process.kill)
    return process


def say(session, text):
    print(text, file=session.stdin, flush=True)
    return session.stdout.readline().strip()


def wait_for(expected, look):
    wait_until(f"it is {expected!r}", lambda: look() == expected, seconds=60, pause=0.05, explain=look)


def ask(task):
    return json.loads(output("ennead", "node", "migration", stdin=json.dumps(dict(url=MIGRATOR, task=task))))


def setUpModule():
    run("ip", "link", "set", "lo", "up", user="root")
    pathlib.Path("/etc/hosts").write_text("127.0.0.1 localhost\n")
    run("sh", "-ec", CERTIFICATES)
    run("install", "-D", "/tmp/ca.pem", "/etc/ennead/ca.pem", user="root")

    run("initdb", "--no-sync", "/tmp/data")
    pathlib.Path("/tmp/data/pg_hba.conf").write_text("local all all trust\nhostssl all watcher all cert\nhostssl shop all all scram-sha-256\n")
    tls = "-c ssl=on -c ssl_cert_file=/tmp/own.pem -c ssl_key_file=/tmp/own.key -c ssl_ca_file=/tmp/ca.pem"
    run("pg_ctl", "-D", "/tmp/data", "-l", "/tmp/log", "-o", f"-k /tmp -c fsync=off {tls}", "start")

    application = dict(database="shop", order="platform", login="shop_0000001", migrator="shop_migrate", password="p", old_password="Keep")
    send({"ensure-application": [application, dict(named={}, others=60)]})
    sql("CREATE ROLE watcher LOGIN; CREATE ROLE other LOGIN; CREATE DATABASE other", "postgres")


class Migrations(unittest.TestCase):
    def test_a_cancelled_script_records_no_version(self):
        sql("CREATE TABLE busy (); CREATE TABLE versions (n int); CREATE TABLE prices AS SELECT 5 AS amount")
        say(start(self, "psql", "-XqAt", DIRECT), "BEGIN; SELECT count(*) FROM busy;")
        script = ["UPDATE prices SET amount = amount * 100", "ALTER TABLE busy ADD vat int", "INSERT INTO versions VALUES (1)"]
        migration = start(self, "psql", "-Xq", MIGRATOR, *(f"--command={statement}" for statement in script))
        waiting = lambda: sql("SELECT count(*) FROM pg_locks WHERE NOT granted")
        wait_for("1", waiting)
        watch = lambda: len(ask({"Watch": {"lock_timeout_s": 1}}))
        self.assertEqual(watch(), 0, "it holds up nobody yet")

        query = start(self, "psql", "-XqAtc", "SELECT count(*) FROM busy", DIRECT)
        wait_for(1, watch)
        self.assertEqual(waiting(), "2", "watching changes nothing, so its answer may be lost")
        self.assertEqual(ask("EndSessions"), [])

        self.assertEqual(query.stdout.readline(), "0\n")
        self.assertNotEqual(migration.wait(), 0)
        self.assertEqual(sql("SELECT amount, (SELECT count(*) FROM versions) FROM prices"), "500|0")

    def test_a_lock_that_is_held_counts_even_if_each_client_gives_up_sooner(self):
        sql("CREATE TABLE accounts AS SELECT generate_series(1, 2) AS id")
        for change, visit in [("ALTER TABLE accounts ADD x int", "TABLE accounts"), ("UPDATE accounts SET id = id", "UPDATE accounts SET id = 3")]:
            start(self, "psql", "-Xqc", f"{change}; SELECT pg_sleep(90)", MIGRATOR)
            wait_for("1", lambda: sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'", "postgres"))
            watch = lambda: ask({"Watch": {"lock_timeout_s": 2}})
            self.assertEqual(watch(), [], "it holds up nobody yet")

            visits = start(self, "psql", "-Xq", DIRECT, "--command=SET lock_timeout = 500", *[f"--command={visit}"] * 100)
            self.assertEqual(wait_until("it is found", watch), [f"it held a lock on public.accounts, in `{change}; SELECT pg_sleep(90)`"])
            self.assertEqual(ask("EndSessions"), [])
            visits.wait()

    def test_a_stamp_keeps_the_comment_and_ends_with_a_restore(self):
        stamps = lambda: ask("Describe")["stamps"]
        comment = lambda: sql("SELECT shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = 'shop'")
        sql("COMMENT ON DATABASE shop IS 'it''s ours'")
        for app, digest in [("api", "1"), ("api-2", "2"), ("api", "3"), ("gone", "4"), ("gone", None)]:
            ask({"Stamp": dict(app=app, digest=digest)})
        self.assertEqual(stamps(), {"api-2": "2", "api": "3"})
        self.assertIn("plpgsql", ask("Describe")["extensions"])
        self.assertIn("shop_migrate", ask("Describe")["logins"])

        send({"forget-migrations": None})
        self.assertEqual((stamps(), comment()), ({}, "it's ours"))

        sql("COMMENT ON DATABASE shop IS 'ennead has migrated api 3 in 1'")
        self.assertEqual(stamps(), {}, "that stamp is another database's")

    def test_only_the_start_of_a_huge_comment_is_read(self):
        length = lambda: int(sql("SELECT length(shobj_description(oid, 'pg_database')) FROM pg_database WHERE datname = 'shop'"))
        for change in [
            lambda: ask({"Stamp": dict(app="api", digest="1")}),
            lambda: run("ennead", "node", "database", "/tmp", stdin=json.dumps({"forget-migrations": None})),
        ]:
            sql("DO $$ BEGIN EXECUTE format('COMMENT ON DATABASE shop IS %L', E'ennead has migrated x\\n' || repeat('a', 1000000)); END $$")
            change()
            self.assertLess(length(), 101000)
        sql("COMMENT ON DATABASE shop IS NULL")


class Pools(unittest.TestCase):
    def setUp(self):
        sql("ALTER DATABASE shop RESET ALL; ALTER ROLE shop_0000001 RESET timezone; ALTER SYSTEM RESET ALL; SELECT pg_reload_conf()", "postgres")
        pathlib.Path("/tmp/users").write_text('"shop_0000001" ""\n"other" ""\n')
        pathlib.Path("/tmp/pgbouncer.ini").write_text(PGBOUNCER)
        start(self, "pgbouncer", "--quiet", "/tmp/pgbouncer.ini")
        wait_for(0, lambda: subprocess.run(["pg_isready", "-qh", "localhost", "-p", "6432"]).returncode)
        self.zone = sql("SHOW timezone", POOLED)

    def renew(self, database="host=/tmp user=watcher dbname=postgres", *options):
        start(self, "ennead", "node", "pools", database, "host=/tmp port=6432 user=pgbouncer dbname=pgbouncer", *options)

    def change(self, statement, expected, url=DIRECT):
        sql(statement, url)
        wait_for(expected, lambda: sql(DATE, POOLED))

    def test_new_clients_get_new_settings(self):
        sql("ALTER DATABASE shop SET datestyle = 'ISO, DMY'")
        self.assertEqual(sql(DATE, POOLED), f"1|{self.zone}|4MB", "by itself, PgBouncer keeps the old ones")

        self.renew("host=127.0.0.1 user=watcher dbname=postgres sslmode=require", "--certificate", "/tmp/own.pem", "--key", "/tmp/own.key")

        self.change("", f"31|{self.zone}|4MB")
        self.change("ALTER DATABASE shop SET work_mem = '5MB'", f"31|{self.zone}|5MB", POOLED)
        self.change("ALTER SYSTEM SET timezone = 'Asia/Tokyo'; SELECT pg_reload_conf()", "31|Asia/Tokyo|5MB", "postgres")
        self.change("ALTER DATABASE shop SET timezone = 'Europe/Berlin'", "31|Europe/Berlin|5MB")
        self.change("SET ROLE NONE; ALTER ROLE shop_0000001 SET timezone = 'Europe/Paris'", "31|Europe/Paris|5MB")
        sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'watcher'", "postgres")
        self.change("ALTER DATABASE shop RESET ALL", "1|Europe/Paris|4MB")

    def test_a_query_ends_when_its_client_is_gone(self):
        setting = re.search("client_connection_check_interval: (.*)", pathlib.Path("/srv/config.yml").read_text())[1]
        sql(f"ALTER SYSTEM SET client_connection_check_interval = '{setting}'; SELECT pg_reload_conf()", "postgres")
        sleeping = lambda: sql("SELECT count(*) FROM pg_stat_activity WHERE query = 'SELECT pg_sleep(300)'", "postgres")
        clients = [start(self, "psql", "-XqAtc", "SELECT pg_sleep(300)", url) for url in [DIRECT, POOLED]]
        wait_for("2", sleeping)

        for client in clients:
            client.kill()

        wait_for("0", sleeping)

    def test_no_client_is_cut_and_other_databases_are_left_alone(self):
        self.renew()
        self.change("ALTER DATABASE shop SET work_mem = '5MB'", f"1|{self.zone}|5MB")
        other = lambda: sql("SELECT pg_backend_pid()", "postgresql://other@localhost:6432/other")
        backend, session = other(), start(self, "psql", "-XqAt", POOLED)
        transaction = say(session, "BEGIN; SELECT pg_current_xact_id();")
        load = start(self, "pgbench", "--no-vacuum", "--client=8", "--rate=100", "--time=6", "--file=-", POOLED)
        load.stdin.write("SELECT pg_sleep(0.01)")
        load.stdin.close()
        load.stdin = None

        for size in range(6, 14):
            self.change(f"ALTER DATABASE shop SET work_mem = '{size}MB'", f"1|{self.zone}|{size}MB")

        self.assertEqual(say(session, "SELECT pg_current_xact_id(); COMMIT;"), transaction)
        self.assertEqual((load.wait(), other()), (0, backend))


unittest.main()
