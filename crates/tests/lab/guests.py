"""Opens the database `postgres` of an older backup to applications, and tries every way of writing there."""
import os
import subprocess
import unittest
from pathlib import Path

from support import ask, output, pg_hba, run, send

os.environ.update(PGHOST="/tmp", PGPASSWORD="p")
SHARES = {"named": {"shop": 3}, "others": 20}
SHOP = "shop_0000001"
# What earlier versions had in `postgres`, and what an operator may have left there.
OLDER = """CREATE ROLE pooler LOGIN; CREATE ROLE "ennead-pooler" LOGIN; CREATE ROLE "ennead-backup" LOGIN;
    CREATE SCHEMA pooler; CREATE FUNCTION pooler.lookup(text) RETURNS text RETURN 'secret';
    CREATE EXTENSION pg_stat_statements; GRANT EXECUTE ON FUNCTION pg_backup_start TO "ennead-backup";
    CREATE TABLE notes (note text); GRANT ALL ON notes TO PUBLIC; GRANT ALL ON SCHEMA public TO PUBLIC; SELECT lo_create(7);
    GRANT ALL ON LARGE OBJECT 7 TO PUBLIC;
    CREATE FUNCTION note() RETURNS void SECURITY DEFINER LANGUAGE sql AS 'INSERT INTO public.notes VALUES (NULL)'"""
WRITES = """CREATE TABLE public.t (); CREATE TEMPORARY TABLE t (); CREATE TABLE pg_temp.t (); SELECT 1 INTO TEMPORARY t;
    EXPLAIN ANALYZE SELECT 1 INTO TEMPORARY t; EXPLAIN ANALYZE CREATE TABLE public.t AS SELECT 1;
    EXPLAIN ANALYZE CREATE MATERIALIZED VIEW ennead.t AS SELECT 1; CREATE TEMPORARY SEQUENCE s; CREATE SCHEMA s;
    CREATE FUNCTION pg_temp.f() RETURNS int RETURN 1; CREATE EXTENSION citext; CREATE PUBLICATION p; CREATE DATABASE d;
    ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC; DO E'BEGIN DROP OWNED BY shop\\073 END';
    GRANT SELECT ON pg_class TO shop; COMMENT ON SCHEMA public IS 'x'; COMMENT ON DATABASE postgres IS 'x'; DROP OWNED BY shop;
    ALTER DATABASE postgres SET work_mem = 64; ALTER ROLE ALL IN DATABASE postgres SET work_mem = 64; SET event_triggers = off;
    ALTER EVENT TRIGGER ennead_refuse DISABLE; GRANT "ennead-guests" TO analyst; SET ROLE "ennead-guests";
    SELECT lo_create(0); SELECT lo_creat(-1); SELECT lo_from_bytea(0, 'x'); SELECT lo_put(7, 0, 'x'); SELECT lo_unlink(7);
    SELECT pg_logical_emit_message(false, 'x', 'x'); INSERT INTO public.notes VALUES ('x'); SELECT public.note();
    DELETE FROM pg_description"""


def psql(role="postgres", database="postgres"):
    host = "/tmp" if role == "postgres" else "127.0.0.1"
    return ["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-v", "VERBOSITY=verbose", "-h", host, "-U", role, "-d", database]


def sql(text, *login):
    return output(*psql(*login), stdin=text)


def refusal(text, *login):
    return run(*psql(*login), stdin=text, check=False).stderr


def deploy(name):
    wanted = dict(database=name, order="platform", login=f"{name}_0000001", migrator=f"{name}_migrate", password="p", old_password="Revoke")
    ask({"ensure-application": [wanted, SHARES]})


def setUpModule():
    output("ip", "link", "set", "lo", "up", user="root")
    output("initdb", "--no-sync", "/tmp/data")
    # This instance has no TLS, and its clients are on loopback.
    rules = "".join(rule for rule in pg_hba("one") if "cert" not in rule.split())
    Path("/tmp/data/pg_hba.conf").write_text(rules.replace("hostssl", "host").replace("10.1.0.11/", "127.0.0.1/"))
    output("pg_ctl", "-D", "/tmp/data", "-l", "/tmp/log", "-o", "-k /tmp -c fsync=off -c shared_preload_libraries=pg_stat_statements", "start")
    sql(f"{OLDER}; CREATE ROLE analyst LOGIN PASSWORD 'p'")

    def expect_closed():
        deploy("shop")
        assert "pg_hba.conf rejects" in refusal("", SHOP)

    expect_closed()
    assert send("open-postgres", check=False).returncode != 0
    roles = Path("/srv/roles.sql").read_text()
    assert sql(roles) and not sql(roles), "only the first run changes something"
    expect_closed()
    ask("open-postgres")
    ask("open-postgres")


class Tests(unittest.TestCase):
    def hold(self, statement, role=SHOP):
        """Runs a statement in a session that lasts as long as the test."""
        session = subprocess.Popen(psql(role), user="postgres", stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd="/tmp")
        self.addCleanup(self.end_sessions, role)
        self.addCleanup(session.communicate)
        print(f"{statement}; \\echo done", file=session.stdin, flush=True)
        self.assertIn("done\n", iter(session.stdout.readline, ""))

    def end_sessions(self, role):
        sql(f"SELECT pg_terminate_backend(pid, 9000) FROM pg_stat_activity WHERE usename = '{role}'")

    def test_applications_list_databases_and_listen(self):
        deploy("blog")
        for role in [SHOP, "shop_migrate", "blog_0000001"]:
            self.assertEqual(sql("SELECT 1 FROM pg_database WHERE datname = 'shop'", role), "1")
            self.assertIn('"imbus" with payload "x"', sql("LISTEN imbus; SELECT pg_notify('imbus', 'x')", role))
        for login in [["analyst"], [SHOP, "ennead-platform"], [SHOP, "template1"]]:
            self.assertIn("pg_hba.conf rejects", refusal("", *login))
        ask({"drop": ["blog", SHARES]})
        self.assertEqual(sql("SELECT rolname FROM pg_roles WHERE rolname ~ 'blog'"), "")

    def test_the_logins_of_a_database_that_its_owner_has_dropped_do_not_open_the_next(self):
        deploy("gone")
        sql("DROP DATABASE gone", "gone_0000001")
        ask({"create": dict(database="gone", password="q", shares=SHARES)})
        for role in ["gone_0000001", "gone_migrate"]:
            self.assertIn("authentication failed", refusal("", role, "gone"))

    def test_nothing_can_be_written(self):
        sql("GRANT SET ON PARAMETER session_replication_role TO shop")
        for write in WRITES.split(";"):
            with self.subTest(write):
                self.assertIn("42501", refusal(f"SET session_replication_role = replica; SET default_transaction_read_only = off; {write}", SHOP))
        # This uses the fast path, which bypasses the parser.
        self.assertIn("permission denied for function lo_creat", refusal(r"\lo_import /srv/roles.sql", SHOP))

    def test_the_platforms_objects_have_moved(self):
        found = """SELECT to_regnamespace('pooler'), to_regclass('public.pg_stat_statements'),
            has_function_privilege('ennead-backup', 'pg_backup_start'::regproc, 'EXECUTE')"""
        self.assertEqual(sql(found), "||f")
        self.assertEqual(sql(found, "postgres", "ennead-platform"), "pooler|public.pg_stat_statements|t")

    def test_no_lock_delays_the_platform(self):
        self.hold("BEGIN; SELECT pg_advisory_lock(1, 1), count(*) FROM pg_class; PREPARE p AS DELETE FROM pg_class")
        ask({"limit-logins": SHARES})

        # None may even wait for its lock: Patroni's queries would wait behind it.
        for statement in ["CREATE RULE r AS ON INSERT TO pg_class DO NOTHING", "BEGIN; LOCK pg_class", "TRUNCATE pg_class", "CLUSTER pg_class",
                "BEGIN; LOCK pg_settings",
                "CREATE TRIGGER t AFTER INSERT ON pg_class EXECUTE FUNCTION f()", "REINDEX TABLE pg_class", "CREATE STATISTICS ON oid, relam FROM pg_class"]:
            self.assertIn("42501", refusal(f"SET lock_timeout = 1000; {statement}", SHOP), statement)
        self.assertIn("skipping", refusal("SET lock_timeout = 1000; VACUUM FULL pg_class", SHOP))

    def test_the_logins_of_workers_and_backup_nodes_take_no_lock(self):
        self.assertIn("42501", refusal('SET ROLE "ennead-backup"; SELECT pg_try_advisory_lock(1, 1)', "postgres", "ennead-platform"))
        for statement in ["SELECT pg_advisory_lock(1, 1)", "BEGIN; LOCK pg_settings", "SELECT lo_create(0)"]:
            self.assertIn("42501", refusal(f'SET ROLE "ennead-pooler"; {statement}', "postgres", "ennead-platform"), statement)

    def test_sessions_count_towards_the_share_and_hide_their_queries(self):
        deploy("blog")
        self.addCleanup(ask, {"drop": ["blog", SHARES]})
        self.end_sessions(SHOP)
        for _ in range(3):
            self.hold("SELECT 'secret'")
        self.assertIn("too many connections", refusal("", SHOP, "shop"))
        self.assertEqual(sql(f"SELECT DISTINCT query FROM pg_stat_activity WHERE usename = '{SHOP}'", "blog_0000001"), "<insufficient privilege>")


unittest.main()
