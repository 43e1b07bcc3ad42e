"""Runs the scripts of `ennead database import` between two real instances of PostgreSQL. Arguments choose tests."""
import os
import shutil
import subprocess
import sys
import threading
import time
import unittest

os.environ.update(PATH="/usr/lib/postgresql/17/bin:/usr/sbin:/usr/bin", LC_ALL="C.UTF-8")
IMPORT = "/srv/import"
PORTS = {"source": "5433", "target": "5432"}
WORK = "/tmp/work"


def run(*argv, user="postgres", stdin="", check=True, cwd="/tmp", **variables):
    done = subprocess.run(argv, user=user, input=stdin, capture_output=True, text=True, cwd=cwd, env=os.environ | variables)
    assert done.returncode == 0 or not check, f"{argv[:3]}: {done.stdout}{done.stderr}"
    return done


def sql(side, text, *options, database="shop", role="postgres", check=True):
    argv = ["psql", "-XqAt", "-h", "/tmp", "-p", PORTS[side], "-U", role, "-d", database, "-v", "ON_ERROR_STOP=1", *options]
    return run(*argv, stdin=text, check=check, PGCLIENTENCODING="UTF8").stdout.strip()


def start_instances():
    run("ip", "link", "set", "lo", "up", user="root")
    for side, port in PORTS.items():
        run("initdb", "--no-sync", "--auth-local=trust", "--auth-host=scram-sha-256", f"/tmp/{side}")
        options = f"-p {port} -k /tmp -c wal_level=logical -c fsync=off -c wal_retrieve_retry_interval=200 -c wal_writer_delay=10"
        run("pg_ctl", "-D", f"/tmp/{side}", "-l", f"/tmp/{side}.log", "-o", options, "start")
    # As on a managed service, the user of the URL is no superuser.
    sql("source", "CREATE ROLE admin LOGIN REPLICATION BYPASSRLS PASSWORD 'p' IN ROLE pg_signal_backend; CREATE ROLE web LOGIN", database="postgres")
    sql("target", "CREATE ROLE web", database="postgres")


class Import:
    """What `job.rs` does on a node."""

    def __init__(self, schema, options="", app_role=""):
        self.app_role = app_role
        with open(f"{IMPORT}/unsubscribe.sql") as script:
            sql("target", script.read(), "-v", "name=shop", database="postgres")
        while sql("source", "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active; SELECT 1 FROM pg_replication_slots", database="postgres"):
            pass
        sql("source", f"DROP DATABASE IF EXISTS shop (FORCE); CREATE DATABASE shop OWNER admin TEMPLATE template0 {options}; ALTER ROLE web RESET ALL", database="postgres")
        sql("source", schema, role="admin")
        self.begin("host=127.0.0.1\nport=5433\nuser=admin\npassword=p\ndbname=shop")

    def begin(self, source):
        shutil.rmtree(WORK, ignore_errors=True)
        run("mkdir", WORK, user="nobody")
        os.makedirs("/tmp/secrets", exist_ok=True)
        with open("/tmp/secrets/services", "w") as file:
            file.write(f"[source]\n{source}\n[target]\nhost=/tmp\ndbname=shop\nuser=import-shop\n")
        with open("/tmp/secrets/source", "w") as file:
            file.write(source)

    def from_file(self, *options):
        self.begin(f"host={WORK}\nuser=postgres")
        run("pg_dump", "-h", "/tmp", "-p", "5433", "-U", "postgres", "-f", f"{WORK}/dump", *options, "shop", user="nobody")
        self.script("inspect.sh", "file")
        return self

    def script(self, name, mode, check=True):
        done = run("bash", f"{IMPORT}/scripts/{name}", mode, user="nobody", cwd=WORK, check=check, NAME="shop",
                   PGSERVICEFILE="/tmp/secrets/services", APP_ROLE=self.app_role, ORDER="", PUBLICATION="ennead_shop")
        return done.stdout + done.stderr

    def facts(self):
        lines = self.script("inspect.sh", "scratch" if os.path.exists(f"{WORK}/dump") else "source").splitlines()
        return [line.split("\t") for line in lines]

    def start(self, mode):
        facts = self.facts()
        variables = dict(name="shop", loader="import-shop", order="", follows=mode == "follow", app_role=self.app_role,
                         settings=",".join(fact[1] for fact in facts if fact[0] == "setting"))
        options = [f"--set={name}={value}" for name, value in variables.items()]
        sql("target", f'\\i {IMPORT}/prepare.sql\nALTER ROLE "import-shop" LOGIN; ALTER ROLE shop LOGIN', *options, database="postgres")
        for _, extension, schema in (fact for fact in facts if fact[0] == "extension"):
            sql("target", f"CREATE SCHEMA IF NOT EXISTS {schema} AUTHORIZATION shop; CREATE EXTENSION {extension} SCHEMA {schema}")
        said = self.script("import.sh", mode)
        while mode == "follow" and sql("target", "SELECT 1 FROM pg_subscription_rel WHERE srsubstate <> 'r'"):
            time.sleep(0.05)
        return said

    def finish(self, check=True):
        run("sh", "-c", f"rm -rf {WORK}/*", user="nobody")
        return self.script("import.sh", "finish", check)


def differences():
    return sql("target", "SELECT differences FROM ennead_import.state WHERE is_complete")


def as_application(text):
    return sql("target", text, role="shop")


with open("/srv/shop.sql") as file:
    SHOP = file.read()
ANSWERS = """SELECT (SELECT count(*) FROM orders), (SELECT at::date FROM app.orders), current_setting('transaction_isolation'),
    current_setting('app.mode'), (SELECT body FROM notes WHERE id = 1), lo_get(4711), nextval('people_id_seq'), (TABLE totals)"""
TENANTS = """CREATE TABLE docs (id serial PRIMARY KEY, tenant text, body text);
    INSERT INTO docs (tenant, body) VALUES ('a', 'of a'), ('b', 'of b');
    ALTER TABLE docs ENABLE ROW LEVEL SECURITY;
    CREATE POLICY own ON docs TO web USING (tenant = current_setting('app.tenant', true));
    GRANT SELECT ON docs TO web"""
# What happens to a finished copy, and what the comparison must say.
DAMAGES = [
    ("DELETE FROM people WHERE id = 2", "rows of public.people: 2 here, 3 in the source"),
    ("UPDATE notes SET body = body || ' '", "different: rows of public.notes"),
    ("DROP INDEX people_mail", "missing here: index public.people_mail"),
    ("DROP INDEX people_known; CREATE INDEX people_known ON people (lower(name)) WHERE kind IN ('a', 'c')", "different: index public.people_known"),
    ("CREATE OR REPLACE FUNCTION vat() RETURNS int LANGUAGE sql AS 'SELECT 21'", "different: definition of public.vat()"),
    ("ALTER TABLE people ALTER name DROP NOT NULL", "different: column public.people.name"),
    ("ALTER TABLE people ALTER age SET DEFAULT 31", "different: column public.people.age"),
    ("ALTER TABLE people DISABLE TRIGGER touched", "different: trigger touched on public.people"),
    ("ALTER TABLE sales DROP CONSTRAINT sales_person_fkey", "missing here: constraint sales_person_fkey"),
    ("SELECT setval('people_id_seq', 1)", "next value of public.people_id_seq: 2 here, 4 in the source"),
    ("ALTER DATABASE shop RESET app.mode", "missing here: setting app.mode"),
    ("ALTER DATABASE shop RESET timezone", "different: setting timezone"),
    ("CREATE OR REPLACE VIEW adults AS SELECT id FROM people WHERE age > 20", "different: query of public.adults"),
    ("ALTER TYPE mood ADD VALUE 'tired'", "different: definition of public.mood"),
    ("ALTER TABLE secrets NO FORCE ROW LEVEL SECURITY", "different: row-level security of public.secrets"),
    ("ALTER POLICY own ON secrets USING (true)", "different: policy own on public.secrets"),
    ("SELECT lo_put(4711, 0, 'H')", "different: contents of the large objects"),
    ("CREATE TABLE extra ()", "only here: table public.extra"),
]
COMPARE = f""". {IMPORT}/scripts/common.sh
    for side in source:expected: target:found:shop; do IFS=: read -r service file role <<< $side
        cat $scripts/describe-{{schema,sequences,rows}}.sql | sql $service -v digests=true -v app_role=$role > $file
    done
    sql target -v fixable=false < $scripts/compare.sql"""


class Tests(unittest.TestCase):
    def test_each_kind_of_source_gives_the_same_answers(self):
        dumps = [["--create", "--clean", "--column-inserts"], ["--format=custom"], ["--format=custom", "--column-inserts"]]
        job = Import(SHOP, "ENCODING LATIN1 LOCALE 'C'")
        for options in [None, *dumps]:
            with self.subTest(options):
                said = (job.from_file(*options) if options else job).start("load")
                self.assertEqual(differences(), "0", said)
                self.assertIn("not filled: the materialized view public.counts", said)
                self.assertEqual(as_application(ANSWERS), "1|2026-02-01|serializable|live|Runbook:\nALTER TABLE x OWNER TO y;\nthen restart|\\x6869|4|3")
                self.assertIn("OWNER TO CURRENT_USER", as_application("SELECT prosrc FROM pg_proc WHERE proname = 'handover'"))

    def test_every_damage_is_found(self):
        Import(SHOP).start("load")
        sql("target", "SET search_path = public; " + "; ".join(damage for damage, _ in DAMAGES) + "; ALTER TABLE extra OWNER TO shop")
        said = run("bash", "-c", COMPARE, user="nobody", cwd=WORK, NAME="shop", APP_ROLE="", PUBLICATION="", PGSERVICEFILE="/tmp/secrets/services").stdout
        self.assertEqual([line for _, line in DAMAGES if line not in said], [], said)

    def test_what_cannot_be_imported_is_a_difference(self):
        job = Import("CREATE FUNCTION f() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END'")
        sql("source", """CREATE EVENT TRIGGER watch ON ddl_command_end EXECUTE FUNCTION f();
            ALTER DATABASE shop SET log_statement = 'none'; ALTER DATABASE shop SET auto_explain.log_min_duration = 0""")
        said = job.start("load")
        self.assertEqual(differences(), "3", said)

    def test_policies_and_settings_of_the_applications_role_apply(self):
        job = Import(TENANTS)
        sql("source", "ALTER ROLE web SET work_mem = '5MB'")
        self.assertIn(["secured", "public.docs"], job.facts())
        self.assertIn(["role-with-settings", "web"], job.facts())
        ask = "SET app.tenant = 'a'; SELECT string_agg(body, ','), current_setting('work_mem') FROM docs"
        job.app_role = "web"
        job.start("follow")
        sql("source", "INSERT INTO docs (tenant, body) VALUES ('b', 'later')")
        self.assertIn("the same as", job.finish())
        self.assertEqual(as_application(ask), "of a|5MB")
        for role, seen in [("web", "of a|4MB"), ("admin", "of a,of b|4MB")]:
            said = Import(TENANTS, app_role=role).from_file("--format=custom").start("load")
            self.assertEqual((differences(), as_application(ask)), ("0", seen), said)

    def test_a_policy_that_reads_the_users_name_is_a_difference(self):
        said = Import(TENANTS + "; ALTER POLICY own ON docs USING (tenant = current_user)", app_role="web").start("load")
        self.assertIn("different: user name in the policy own on public.docs", said)

    def test_what_is_computed_here_gives_what_it_gave_there(self):
        job = Import(TENANTS + """; CREATE MATERIALIZED VIEW stats AS SELECT count(*) FROM docs;
            CREATE TABLE events AS SELECT timestamptz '2020-01-01 23:30Z' AS at; ALTER TABLE events ADD PRIMARY KEY (at);
            ALTER DATABASE shop SET timezone = 'Europe/Berlin'; CREATE MATERIALIZED VIEW days AS SELECT at::date FROM events;
            CREATE UNLOGGED TABLE visits (n int); CREATE FUNCTION bump() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n := NEW.n + 1; RETURN NEW; END';
            CREATE TRIGGER bump BEFORE INSERT ON visits FOR EACH ROW EXECUTE FUNCTION bump(); INSERT INTO visits VALUES (0);
            CREATE TABLE parent (kind varchar DEFAULT 'a' PRIMARY KEY); CREATE TABLE child (PRIMARY KEY (kind)) INHERITS (parent);
            ALTER TABLE child ALTER kind DROP DEFAULT; CREATE RULE never AS ON INSERT TO parent WHERE new.kind IN ('x', 'y') DO INSTEAD NOTHING;
            CREATE SCHEMA web; CREATE TABLE web.visits (n int PRIMARY KEY)""", app_role="web")
        job.start("follow")
        said = job.finish()
        self.assertIn("not filled: the materialized view public.stats", said)
        self.assertEqual((differences(), as_application("SELECT (TABLE days), (TABLE visits)")), ("0", "2020-01-02|1"), said)

    def test_no_write_is_lost_even_if_it_asks_to_write(self):
        job = Import(SHOP)
        job.start("follow")
        acknowledged, ended = [], threading.Event()

        def write():
            while not ended.is_set():
                said = sql("source", "BEGIN READ WRITE; INSERT INTO sales DEFAULT VALUES RETURNING id; COMMIT; SELECT 'done'", check=False).split()
                acknowledged.extend(said[:1] if "done" in said else [])

        writer = threading.Thread(target=write)
        writer.start()
        try:
            said = job.finish()
        finally:
            ended.set()
            writer.join()
        self.assertEqual(differences(), "0", said)
        self.assertTrue(acknowledged and set(acknowledged) <= set(as_application("SELECT id FROM sales").split()))
        self.assertEqual(sql("source", "BEGIN READ WRITE; DELETE FROM notes RETURNING id", check=False), "")
        self.assertEqual(as_application("SELECT lo_get(4711), (TABLE scratch), (TABLE totals)"), "\\x6869|7|3")
        self.assertIn(["closed"], job.facts())

    def test_a_changed_schema_is_refused_before_writes_stop(self):
        job = Import("CREATE TABLE users (id serial PRIMARY KEY, mail text); CREATE FUNCTION vat() RETURNS int RETURN 19")
        job.start("follow")
        change = "CREATE UNIQUE INDEX ON users (mail); CREATE OR REPLACE FUNCTION vat() RETURNS int RETURN 21"
        sql("source", change)
        said = job.finish(check=False)
        self.assertRegex(said, r"(?s)missing here: index public.users_mail_idx.*different: definition of public.vat")
        self.assertNotIn("stopping writes", said)
        as_application(change)
        self.assertIn("the same as", job.finish())

    def test_a_subscription_that_fails_ends_the_command(self):
        job = Import("CREATE TABLE events (n int, payload json[]); ALTER TABLE events REPLICA IDENTITY FULL; INSERT INTO events VALUES (1, ARRAY['1'::json])")
        self.assertIn(["incomparable", "public.events"], job.facts())
        job.start("follow")
        sql("source", "UPDATE events SET n = 2")
        self.assertIn("changes do not arrive", job.finish(check=False))

    def test_the_source_opens_again_after_a_failure(self):
        job = Import("CREATE TABLE kept (id int PRIMARY KEY); CREATE UNLOGGED TABLE scratch AS SELECT 7")
        job.start("follow")
        sql("target", 'REVOKE TRUNCATE ON scratch FROM shop')
        self.assertIn("The source takes writes again", job.finish(check=False))
        self.assertEqual(sql("source", "INSERT INTO kept VALUES (1) RETURNING id"), "1")


start_instances()
unittest.main(argv=sys.argv)
