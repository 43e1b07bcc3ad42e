"""Damages a real PostgreSQL, expects the metrics to show it, and repairs it as the guide says."""
import os
import re
import subprocess
import unittest
from functools import partial

from support import ask, psql, run, sql

HOSTILE = '"a""} 1\n\x1b[2J\\"'
sql = partial(sql, role="shop", database="shop")
refusal = partial(psql, role="shop", database="shop", check=False)


def metrics(name):
    """Returns the series of a metric, as the node exporter gets them."""
    run("ennead", "node", "act", "postgres", "survey", user="root")
    lines = run("ennead", "node", "metrics", "--of", "postgres", user="root").stdout.splitlines()
    for line in lines:
        assert re.fullmatch(r'ennead_\w+(\{(\w+="[\w.?-]+",?)+\})? [\d.-]+', line), line
    pairs = [line.split(" ") for line in lines if line.startswith(f"ennead_{name}{{")]
    return {" ".join(re.findall('"(.*?)"', series)): float(value) for series, value in pairs}


def ending():
    return {name for name, used in metrics("sequence_used_ratio").items() if used > 0.75}


def unlogged():
    return {it["database"]: it["found"] for it in ask("unlogged-tables", "/run/postgresql")}


def setUpModule():
    run("install", "-d", "-o", "postgres", "/run/postgresql", user="root")
    os.makedirs("/var/lib/ennead", exist_ok=True)
    run("initdb", "--no-sync", "--data-checksums", "--auth=trust", "/tmp/data")
    run("pg_ctl", "-D", "/tmp/data", "-l", "/tmp/log", "-o", "-c fsync=off -c listen_addresses= -c autovacuum=off", "start")
    sql("CREATE ROLE shop LOGIN", database="postgres", role="postgres")


class Tests(unittest.TestCase):
    def setUp(self):
        create = "CREATE DATABASE shop OWNER shop TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'und'"
        sql(f"DROP DATABASE IF EXISTS shop (FORCE); {create}", database="postgres", role="postgres")

    def hold(self, statements, role="shop"):
        """Leaves a transaction open."""
        session = subprocess.Popen(["psql", "-XqAt", "-U", role, "shop"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.addCleanup(session.communicate)
        print(f"BEGIN; {statements}; SELECT 1;", file=session.stdin, flush=True)
        self.assertEqual(session.stdout.readline(), "1\n")

    def test_a_damaged_page_counts_until_the_data_is_copied_again(self):
        path = sql("CREATE TABLE ledger AS SELECT md5(n::text) FROM generate_series(1, 1000) n; SELECT pg_relation_filepath('ledger')")
        self.assertEqual(metrics("checksum_failures"), {})
        run("pg_ctl", "-D", "/tmp/data", "-l", "/tmp/log", "restart")
        run("dd", f"of=/tmp/data/{path}", "bs=1", "seek=16000", "conv=notrunc", stdin="ROTTEN")

        self.assertIn("invalid page", refusal("SELECT count(*) FROM ledger").stderr)

        self.assertEqual(list(metrics("checksum_failures")), ["shop"])

        run("pg_ctl", "-D", "/tmp/data", "-l", "/tmp/log", "-m", "immediate", "restart")
        self.assertEqual(sql("SELECT sum(checksum_failures) FROM pg_stat_database"), "0")
        self.assertEqual(list(metrics("checksum_failures")), ["shop"])

        # As in a new copy of the data.
        while metrics("checksum_failures"):
            run("touch", "/tmp/data/PG_VERSION")

    def test_settings_from_alter_system_are_named(self):
        self.addCleanup(sql, "ALTER SYSTEM RESET ALL", role="postgres")
        sql("ALTER SYSTEM SET synchronized_standby_slots = ''", role="postgres")
        self.assertEqual(metrics("setting_overridden"), {})

        sql("ALTER SYSTEM SET archive_command = '/bin/true'; ALTER SYSTEM SET work_mem = '1GB'", role="postgres")

        self.assertEqual(set(metrics("setting_overridden")), {"archive_command", "work_mem"})

    def test_a_changed_collation_counts_until_it_is_repaired(self):
        sql('CREATE TABLE words (a text UNIQUE, b text COLLATE "de-x-icu" UNIQUE)')
        self.assertEqual(metrics("collation_changed"), {})
        sql("""UPDATE pg_database SET datcollversion = '1.1' WHERE datname = 'shop';
            UPDATE pg_collation SET collversion = '1.1' WHERE collname IN ('de-x-icu', 'fr-x-icu')""", role="postgres")
        self.assertEqual(set(metrics("collation_changed")), {"shop default", "shop de-x-icu"})

        sql('REINDEX DATABASE; ALTER DATABASE shop REFRESH COLLATION VERSION; ALTER COLLATION "de-x-icu" REFRESH VERSION', role="postgres")

        self.assertEqual(metrics("collation_changed"), {})

    def test_a_sequence_ends_with_its_narrowest_column(self):
        sql("""CREATE TABLE orders (id serial PRIMARY KEY); CREATE TABLE items (order_id int REFERENCES orders);
            CREATE SEQUENCE wide; CREATE TABLE narrow (id int DEFAULT nextval('wide'));
            CREATE TABLE roomy (id bigserial); CREATE TABLE own (id int GENERATED ALWAYS AS IDENTITY);
            CREATE SEQUENCE ring AS int CYCLE; CREATE SEQUENCE unused AS smallint; CREATE SEQUENCE down AS int INCREMENT -1;
            SELECT setval(oid, 2147483647) FROM pg_class WHERE relkind = 'S' AND relname NOT IN ('unused', 'down');
            SELECT setval('down', -2000000000)""")
        others = {"shop public.wide", "shop public.own_id_seq", "shop public.down"}
        self.assertEqual(ending(), others | {"shop public.orders_id_seq"})

        sql("ALTER TABLE orders ALTER COLUMN id TYPE bigint; ALTER SEQUENCE orders_id_seq AS bigint NO MAXVALUE")
        self.assertIn("shop public.orders_id_seq", ending())
        sql("ALTER TABLE items ALTER COLUMN order_id TYPE bigint")

        self.assertEqual(ending(), others)
        self.assertEqual(sql("WITH new AS (INSERT INTO orders DEFAULT VALUES RETURNING id) INSERT INTO items TABLE new RETURNING *"), "2147483648")

    def test_names_locks_and_many_objects_hide_nothing(self):
        # More sequences than the lock table has room for.
        sql("""DO $$ BEGIN FOR n IN 1..15000 LOOP
            EXECUTE format('CREATE SEQUENCE s%s', n); IF n % 500 = 0 THEN COMMIT; END IF; END LOOP; END $$""")
        sql(f"CREATE SEQUENCE {HOSTILE} MAXVALUE 10; SELECT setval(max(seqrelid), 9) FROM pg_sequence; CREATE UNLOGGED TABLE carts ()")
        self.hold("DROP SEQUENCE s1; ALTER SEQUENCE s2 RESTART; LOCK carts; CREATE TEMPORARY SEQUENCE own")

        self.assertEqual(ending(), {"shop public.a???1???2J?"})
        self.assertEqual(unlogged()["shop"], {"Ok": {"count": 1, "names": ["public.carts"]}})

    def test_a_database_that_hangs_hides_no_other(self):
        self.hold("LOCK pg_depend", role="postgres")

        found = unlogged()

        self.assertEqual((list(found["shop"]), found["postgres"]), (["Err"], {"Ok": {"count": 0, "names": []}}))

    def test_an_index_that_lacks_rows_is_rebuilt(self):
        options = ["--install-missing", "shop", "--heapallindexed", "--checkunique"]
        ready = "UPDATE pg_index SET indisready = {} WHERE indexrelid = 'users_mail_key'::regclass;"
        sql("CREATE TABLE users (mail text UNIQUE); INSERT INTO users VALUES ('a')")
        sql(ready.format(False) + "INSERT INTO users VALUES ('a'), ('b');" + ready.format(True), role="postgres")
        self.assertIn("users_mail_key", run("pg_amcheck", *options, check=False).stdout)

        self.assertIn("is duplicated", refusal("REINDEX INDEX users_mail_key").stderr)
        without = "SET enable_indexscan = off; SET enable_indexonlyscan = off; SET enable_bitmapscan = off;"
        self.assertEqual(sql(without + "SELECT ctid FROM users WHERE mail = 'a'"), "(0,1)\n(0,2)")
        sql("DELETE FROM users WHERE ctid = '(0,2)'; REINDEX INDEX users_mail_key")

        run("pg_amcheck", *options)
        self.assertEqual(sql("SET enable_seqscan = off; SELECT mail FROM users WHERE mail = 'b'"), "b")


unittest.main()
