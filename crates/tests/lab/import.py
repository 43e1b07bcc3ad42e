"""Runs the job of `ennead database import` between real instances of PostgreSQL. Arguments choose tests."""
import contextlib
import glob
import json
import os
import shutil
import subprocess
import sys
import threading
import time
import unittest
from functools import partial

import support
from support import ask, run, wait_until

os.environ["HOME"] = "/nonexistent"
# "old" has the PostgreSQL of this machine, which is 15 on Debian 12.
PORTS = {"source": "5433", "target": "5432", "old": "5434"}
WORK = "/tmp/work"
SHARES = {"named": {}, "others": 20}
wait_until = partial(wait_until, pause=0.05)


def sql(side, text, database="shop", **options):
    return support.sql(text, "-h", "/tmp", "-p", PORTS[side], database=database, env={"PGCLIENTENCODING": "UTF8"}, **options)


def start_instances():
    run("ip", "link", "set", "lo", "up", user="root")
    run("localedef", "--no-archive", "-i", "de_DE", "-f", "UTF-8", "de_DE.UTF-8", user="root")
    for name in ["source", "stranger"]:
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
            "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", f"/tmp/{name}.key", "-out", f"/tmp/{name}.pem")
    # The target has a disk of its own, which tests can shrink.
    run("mkdir", "/tmp/target")
    run("mount", "-t", "tmpfs", "-o", "size=8G,mode=700,uid=postgres", "tmpfs", "/tmp/target", user="root")
    old = sorted(glob.glob("/host/usr/lib/postgresql/*/bin"))[0].removeprefix("/host")

    for side, port in PORTS.items():
        def start(program, *arguments):
            if side == "old":
                return run("chroot", "--userspec=65534:65534", "/host", f"{old}/{program}", *arguments, user="root")
            return run(program, *arguments)

        start("initdb", "--no-sync", "--username=postgres", "--auth-local=trust", "--auth-host=scram-sha-256", f"/tmp/{side}")
        options = f"-p {port} -k /tmp -c wal_level=logical -c fsync=off -c wal_retrieve_retry_interval=200 -c wal_writer_delay=10"
        if side == "source":
            options += " -c ssl=on -c ssl_cert_file=/tmp/source.pem -c ssl_key_file=/tmp/source.key"
        start("pg_ctl", "-D", f"/tmp/{side}", "-l", f"/tmp/{side}.log", "-o", options, "start")
        sql(side, "CREATE ROLE web LOGIN", database="postgres")
        if side == "target":
            # As on a platform. It is not a setting of the application.
            sql(side, "ALTER ROLE ALL SET wal_sender_timeout = '5min'", database="postgres")
        # As on a managed service, the user of the URL is not a superuser.
        sql(side, "CREATE ROLE admin LOGIN REPLICATION BYPASSRLS PASSWORD 'p' IN ROLE pg_signal_backend", database="postgres")


class Import:
    """What `ennead database import` does on a node."""

    def __init__(self, schema, options="", app_role=None, side="source", name="shop"):
        self.app_role, self.side, self.name, self.ca = app_role, side, name, None
        if ask({"exists": name}):
            ask({"drop": [name, SHARES]})
        slots = f"FROM pg_replication_slots WHERE database = '{name}'"
        while sql(side, f"SELECT pg_drop_replication_slot(slot_name) {slots} AND NOT active; SELECT 1 {slots}", database="postgres"):
            pass
        sql(side, f"DROP DATABASE IF EXISTS {name} (FORCE); CREATE DATABASE {name} OWNER admin TEMPLATE template0 {options}; ALTER ROLE web RESET ALL", database="postgres")
        sql(side, schema, role="admin", database=name)
        self.source = dict(host="127.0.0.1", port=PORTS[side], user="admin", password="p", dbname=name, sslmode="prefer")
        self.clear()

    def clear(self):
        shutil.rmtree(WORK, ignore_errors=True)
        run("mkdir", WORK, user="nobody")

    def from_file(self, *options, edit=None):
        self.source = None
        self.clear()
        run("pg_dump", "-h", "/tmp", "-p", PORTS[self.side], "-U", "postgres", "-f", f"{WORK}/dump", *options, self.name, user="nobody")
        if edit:
            run("sed", "-i", edit, f"{WORK}/dump", user="nobody")
        return self

    def order(self, task):
        target = dict(host="/tmp", dbname=self.name, user=f"import-{self.name}", sslmode="disable")
        source = self.source and dict(parameters=self.source, ca=self.ca and run("cat", self.ca).stdout)
        order = dict(task=task, database=self.name, app_role=self.app_role, extensions=["citext"], source=source, ca_path=self.ca or "",
                     target=dict(parameters=target, ca=None), publication=f"ennead_{self.name}")
        return json.dumps(order)

    def job(self, task, check=True):
        """Returns the events of a task."""
        printed = run("ennead", "node", "import", user="nobody", cwd=WORK, check=check, stdin=self.order(task)).stdout
        return [event for line in printed.splitlines() for event in json.loads(line).values()]

    def facts(self, dry_run=False, check=True):
        """Returns the facts, or why there are none."""
        if not self.source and isinstance(refusal := self.job("skim", check)[-1], str):
            return refusal
        return self.job({"inspect": {"for_following": True, "rehearse": dry_run}}, check)[-1]

    def start(self, task):
        facts = self.facts()
        assert not facts["no_import"], facts
        address = (self.source or {}) | ({"sslrootcert": self.ca} if self.ca else {})
        connection = " ".join(f"{key}='{value}'" for key, value in address.items())
        follows = dict(name=f"ennead_{self.name}", connection=connection) if task == "follow" else None
        preparation = dict(database=self.name, seen=ask({"import-state": self.name}), follows=follows, order=facts["order"] or "platform",
                           settings=facts["settings"], app_role=self.app_role, source_ca=None)
        ask({"prepare-import": [preparation, SHARES]})
        ask({"admit-loader": [self.name, "p"]})
        for extension in facts["extensions"]:
            ask({"create-extension": [self.name, extension]})
        sql("target", f"ALTER ROLE {self.name} LOGIN", database="postgres")

        said = "\n".join(self.job(task))
        while task == "follow" and sql("target", "SELECT 1 FROM pg_subscription_rel WHERE srsubstate <> 'r'", database=self.name):
            time.sleep(0.05)
        return said

    def finish(self, check=True, allow_differences=False):
        self.clear()
        return "\n".join(self.job({"cut-over": {"allow_differences": allow_differences}}, check))


def set_on_server(side, **settings):
    lines = [f"ALTER SYSTEM SET {name} = '{value}';" if value else f"ALTER SYSTEM RESET {name};" for name, value in settings.items()]
    loaded = sql(side, "SELECT pg_conf_load_time()", database="postgres")
    sql(side, "".join(lines) + "SELECT pg_reload_conf()", database="postgres")
    while sql(side, "SELECT pg_conf_load_time()", database="postgres") == loaded:
        time.sleep(0.05)


@contextlib.contextmanager
def nearly_full_disk():
    """Leaves the target less than its reserve of 2 GiB, with the service that watches it."""
    with subprocess.Popen(["ennead", "node", "database", "/tmp"], user="postgres", stdin=subprocess.PIPE, stderr=subprocess.DEVNULL) as service:
        service.stdin.write(b'"keep-slots"')
        service.stdin.close()
        run("mount", "-o", "remount,size=2G", "/tmp/target", user="root")
        try:
            yield
        finally:
            service.kill()
            run("mount", "-o", "remount,size=8G", "/tmp/target", user="root")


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


class Tests(unittest.TestCase):
    def test_forced_policies_do_not_keep_a_foreign_key_from_being_checked(self):
        schema = """CREATE TABLE docs (id int PRIMARY KEY); CREATE TABLE pages (doc int REFERENCES docs);
            INSERT INTO docs VALUES (1); INSERT INTO pages VALUES (1);
            ALTER TABLE docs ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY own ON docs USING (id > 1)"""

        self.assertIn("the same as", Import(schema).start("load"))

    def test_each_kind_of_source_gives_the_same_answers(self):
        dumps = [["--create", "--clean", "--column-inserts"], ["--format=custom"], ["--format=custom", "--column-inserts"]]
        for side, options in [("old", None), ("source", None), *(("source", options) for options in dumps)]:
            with self.subTest((side, options)):
                job = Import(SHOP, "ENCODING LATIN1 LOCALE 'C'", side=side)
                said = (job.from_file(*options) if options else job).start("load")
                self.assertEqual(differences(), "0", said)
                self.assertIn("not filled: the materialized view public.counts", said)
                self.assertEqual(as_application(ANSWERS), "1|2026-02-01|serializable|live|Runbook:\nALTER TABLE x OWNER TO y;\nthen restart|\\x6869|4|3")
                self.assertIn("OWNER TO CURRENT_USER", as_application("SELECT prosrc FROM pg_proc WHERE proname = 'handover'"))

    def test_every_damage_is_found(self):
        job = Import(SHOP)
        job.start("follow")
        self.assertIn("the same as", job.finish())
        # Without a stored comparison, the job makes a new one.
        sql("target", "UPDATE ennead_import.state SET compared = NULL")
        sql("target", "SET search_path = public; " + "; ".join(damage for damage, _ in DAMAGES) + "; ALTER TABLE extra OWNER TO shop")
        said = "\n".join(job.job("compare-late", check=False))
        self.assertEqual([line for _, line in DAMAGES if line not in said], [], said)

    def test_what_cannot_be_imported_is_a_difference(self):
        job = Import("CREATE TABLE t (); CREATE FUNCTION f() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END'")
        sql("source", """CREATE EVENT TRIGGER watch ON ddl_command_end EXECUTE FUNCTION f();
            ALTER DATABASE shop SET log_statement = 'none'; ALTER DATABASE shop SET auto_explain.log_min_duration = 0""")
        said = job.start("load")
        self.assertEqual(differences(), "3", said)

    def test_policies_and_settings_of_the_applications_role_apply(self):
        job = Import(TENANTS)
        sql("source", "ALTER ROLE web SET work_mem = '5MB'")
        self.assertEqual(job.facts()["depends_on_role"], "public.docs has row-level security")
        seen_by_a = "SET app.tenant = 'a'; SELECT string_agg(body, ','), current_setting('work_mem') FROM docs"
        job.app_role = "web"
        job.start("follow")
        sql("source", "INSERT INTO docs (tenant, body) VALUES ('b', 'later')")
        self.assertIn("the same as", job.finish())
        self.assertEqual(as_application(seen_by_a), "of a|5MB")
        for role, seen in [("web", "of a|4MB"), ("admin", "of a,of b|4MB")]:
            said = Import(TENANTS, app_role=role).from_file("--format=custom").start("load")
            self.assertEqual((differences(), as_application(seen_by_a)), ("0", seen), said)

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
        self.assertIn("has closed the source", job.facts()["no_import"][0])

    def test_writes_after_an_interrupted_cutover_are_no_differences(self):
        for damage, expected in [("SELECT", []), ("UPDATE users SET id = 9 WHERE id = 1", ["different: rows of public.users"])]:
            # The job comes to the view after the switch, and stays there.
            job = Import("""CREATE TABLE users (id serial PRIMARY KEY); INSERT INTO users VALUES (DEFAULT), (DEFAULT);
                CREATE TABLE waits (seconds int PRIMARY KEY); CREATE MATERIALIZED VIEW slow AS SELECT pg_sleep(seconds)::text FROM waits;
                INSERT INTO waits VALUES (600)""")
            job.start("follow")
            as_application(damage)
            with subprocess.Popen(["ennead", "node", "import"], user="nobody", cwd=WORK, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as cutover:
                cutover.stdin.write(job.order({"cut-over": {"allow_differences": bool(expected)}}))
                cutover.stdin.close()
                wait_until("the job sleeps", lambda: sql("target", "SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))
                cutover.kill()
            sql("target", "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")
            self.assertEqual(ask({"import-state": "shop"}), {"Finishing": None})
            as_application("DELETE FROM waits; INSERT INTO users DEFAULT VALUES; ALTER TABLE users ADD mail text")

            said = job.job("compare-late")

            self.assertEqual([line for line in said if line.startswith(("different", "only here", "missing"))], expected)
            self.assertEqual(ask({"import-state": "shop"}), {"Loaded": len(expected)})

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
        self.assertIn("public.events has no primary key, and a column", job.facts()["no_follow"][0])
        job.start("follow")
        sql("source", "UPDATE events SET n = 2")
        self.assertIn("changes do not arrive", job.finish(check=False))

    def test_the_source_opens_again_after_a_failure(self):
        job = Import("CREATE TABLE kept (id int PRIMARY KEY); CREATE UNLOGGED TABLE scratch AS SELECT 7")
        job.start("follow")
        sql("target", "REVOKE DELETE ON scratch FROM shop")
        self.assertIn("The source takes writes again", job.finish(check=False))
        self.assertEqual(sql("source", "INSERT INTO kept VALUES (1) RETURNING id"), "1")

    def test_a_load_stops_before_the_disk_is_full(self):
        # The load stays at the view until it is stopped.
        job = Import("""CREATE TABLE waits (seconds int); CREATE MATERIALIZED VIEW slow AS SELECT pg_sleep(seconds)::text FROM waits;
            INSERT INTO waits VALUES (120)""")
        with nearly_full_disk():
            self.assertRaisesRegex(AssertionError, "the database's disk is nearly full", job.start, "load")
        self.assertEqual(ask({"import-state": "shop"}), "Unfinished")

    def test_a_dump_stops_before_its_disk_is_full(self):
        job = Import("CREATE TABLE kept ()").from_file(edit="s/^SET row_security.*/SELECT pg_sleep(120);/")
        run("mv", f"{WORK}/dump", "/tmp/dump", user="root")
        run("mount", "-t", "tmpfs", "-o", "size=2G,uid=nobody", "tmpfs", WORK, user="root")
        self.addCleanup(run, "umount", "--lazy", WORK, user="root")
        run("mv", "/tmp/dump", WORK, user="root")
        self.assertIn("the disk for the import's files is nearly full", job.facts(check=False))

    def test_following_pauses_before_the_disk_is_full(self):
        job = Import("CREATE TABLE kept (id int PRIMARY KEY)")
        job.start("follow")
        is_paused = "SELECT 1 FROM pg_roles WHERE rolname = 'import-shop' AND NOT rolcanlogin AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE usename = rolname)"
        with nearly_full_disk():
            wait_until("following pauses", lambda: sql("target", is_paused))
            sql("source", "INSERT INTO kept VALUES (1)")
            refusals = lambda: run("cat", "/tmp/target.log").stdout.count("is not permitted to log in")
            before = refusals()
            wait_until("a login is refused", lambda: refusals() > before)
            self.assertEqual((as_application("TABLE kept"), ask({"import-state": "shop"})), ("", "Following"))

        ask({"admit-loader": ["shop", "p"]})
        self.assertIn("the same as", job.finish())
        self.assertEqual(as_application("TABLE kept"), "1")

    def test_unlogged_tables_are_named(self):
        schema = 'CREATE TABLE kept (id int PRIMARY KEY); CREATE UNLOGGED TABLE carts ()'
        for job in [lambda: Import(schema), lambda: Import(schema).from_file("--format=custom")]:
            self.assertRegex("\n".join(job().facts()["notes"]), r'empties unlogged tables.*: (public.)?carts\. ')

    def test_a_users_schema_cron_keeps_its_rows(self):
        schema = "CREATE SCHEMA cron; CREATE TABLE cron.job (id serial PRIMARY KEY); INSERT INTO cron.job VALUES (DEFAULT), (DEFAULT)"
        kept = "SELECT count(*), nextval('cron.job_id_seq') FROM cron.job"
        Import(schema).from_file("--format=custom").start("load")
        self.assertEqual((differences(), as_application(kept)), ("0", "2|3"))

        job = Import(schema)
        job.start("follow")
        job.finish()
        self.assertEqual((differences(), as_application(kept)), ("0", "2|3"))

    def test_names_may_have_line_breaks(self):
        job = Import('CREATE TABLE "a\nb" (id int PRIMARY KEY, "Total\namount" int); INSERT INTO "a\nb" VALUES (1, 2)')
        job.start("follow")
        self.assertIn("the same as", job.finish())

    def test_a_slot_that_is_in_use_is_not_taken_over(self):
        job = Import("CREATE TABLE kept (id int PRIMARY KEY)")
        reader = ["pg_recvlogical", "-h", "/tmp", "-p", PORTS["source"], "-d", "shop", "--slot", "ennead_shop", "--no-loop"]
        run(*reader, "--create-slot")
        with subprocess.Popen([*reader, "--start", "--file", "/dev/null"], user="postgres") as other:
            self.assertRaisesRegex(AssertionError, "cannot drop the slot", job.start, "follow")
            self.assertIsNone(other.poll())
            other.kill()

    def test_a_dump_needs_no_comments(self):
        job = Import("CREATE EXTENSION citext; CREATE TABLE orders AS SELECT 'Ann'::citext AS who")
        job.from_file("--create", edit="/^-- .*Name: /d").start("load")
        self.assertEqual((differences(), as_application("SELECT count(*) FROM orders WHERE who = 'ann'")), ("0", "1"))

    def test_dumps_that_would_load_wrongly_are_refused(self):
        job = Import("CREATE TABLE notes AS SELECT E'line 1\\nline 2' AS body")
        for edit, refusal in [
            ("s/$/\\r/", "CRLF"),
            ("/^INSERT/,$d", "cut off"),
            ("$a INSERT INTO public.notes VALUES ('of a second dump');", "cut off"),
            ("s/^SET row_security.*/SELECT 'CREATE DATABASE other TEMPLATE template0' \\\\gexec\\n;/; /restrict/d", "also creates the database other"),
        ]:
            self.assertIn(refusal, job.from_file("--inserts", edit=edit).facts(check=False), edit)
        self.assertIn("has no tables", Import("CREATE SEQUENCE alone").from_file("--create").facts()["no_import"][0])

    def test_a_function_keeps_its_custom_setting(self):
        def job():
            job = Import("CREATE TABLE t (); CREATE FUNCTION f() RETURNS text RETURN current_setting('app.x')")
            sql("source", "ALTER FUNCTION public.f SET app.x = 'y'")
            return job

        self.assertEqual(job().facts(dry_run=True)["no_import"], [])
        self.assertIn("the same as", job().start("load"))
        self.assertEqual(as_application("SELECT f()"), "y")

    def test_settings_of_the_server_give_the_same_results(self):
        set_on_server("source", lc_numeric="de_DE.UTF-8", lc_monetary="de_DE.UTF-8", timezone="Europe/Berlin", statement_timeout="10min")
        self.addCleanup(set_on_server, "source", lc_numeric=None, lc_monetary=None, timezone=None, statement_timeout=None)
        job = Import("CREATE TABLE sales AS SELECT '1.234,50' AS amount, 1234.5::money AS price, timestamptz '2026-01-31 23:30Z' AS at")

        facts = job.facts()
        job.start("load")

        self.assertEqual(facts["locales"], ["C", "de_DE.UTF-8"])
        self.assertIn("statement_timeout = 600000ms", facts["notes"][0])
        results = "SELECT to_number(amount, '9G999D99'), price::numeric, at::date FROM sales"
        self.assertEqual((differences(), as_application(results)), ("0", "1234.50|1234.50|2026-02-01"))

    def test_partitions_with_an_identity_are_followed_from_an_older_version(self):
        job = Import(SHOP, side="old")
        job.start("follow")
        self.assertIn("the same as", job.finish())

    def test_rows_are_compared_before_the_source_closes(self):
        job = Import("CREATE TABLE users (id int PRIMARY KEY); INSERT INTO users SELECT generate_series(1, 100)")
        job.start("follow")
        for side, role in [("target", "shop"), ("source", "admin")]:
            sql(side, "ALTER TABLE users ADD token uuid NOT NULL DEFAULT gen_random_uuid()", role=role)

        said = job.finish(check=False)

        self.assertRegex(said, "different: rows of public.users\n.*source stays open")
        self.assertEqual(sql("source", "UPDATE users SET token = token; INSERT INTO users VALUES (0) RETURNING id"), "0")
        self.assertIn("the same as", job.finish())

    def test_a_dry_run_finds_what_would_fail(self):
        job = Import("CREATE TABLE users (id int PRIMARY KEY, mail text); INSERT INTO users VALUES (1, NULL), (2, 'a'); "
                     "ALTER TABLE users ADD CONSTRAINT known CHECK (mail IS NOT NULL) NOT VALID, ADD CHECK (id > 0) NOT VALID")
        facts = job.facts(dry_run=True)
        self.assertEqual((facts["no_import"], len(facts["no_follow"])), ([], 1))
        self.assertIn("break the NOT VALID constraint known", facts["no_follow"][0])

        sql("source", "CREATE FUNCTION length_of(text) RETURNS int LANGUAGE internal AS 'textlen'")
        self.assertIn("permission denied for language internal", job.facts(dry_run=True)["no_import"][0])
        self.assertIn("permission denied for language internal", job.from_file("--format=custom").facts(dry_run=True)["no_import"][0])

        job = Import("CREATE TABLE people AS SELECT E'M\\xfcller' AS name", "ENCODING SQL_ASCII LOCALE 'C'")
        self.assertRegex(job.facts(dry_run=True)["no_import"][0], "public.people: invalid byte sequence")
        self.assertRegex(job.from_file("--format=custom").facts()["no_import"][0], "public.people: invalid byte sequence")

    def test_the_sources_certificate_is_verified(self):
        job = Import("CREATE TABLE kept (id int PRIMARY KEY)")
        job.source.update(sslmode="verify-full", channel_binding="require")
        for job.ca, host in [(None, "127.0.0.1"), ("/tmp/stranger.pem", "127.0.0.1"), ("/tmp/source.pem", "localhost")]:
            job.source["host"] = host
            self.assertIn("certificate cannot be verified", job.facts(check=False), (job.ca, host))
        job.source.update(host="127.0.0.1", port=PORTS["old"])
        self.assertIn("TLS", job.facts(check=False))

        job.source["port"] = PORTS["source"]
        job.start("follow")
        self.assertIn("the same as", job.finish())


start_instances()
unittest.main(argv=sys.argv)
