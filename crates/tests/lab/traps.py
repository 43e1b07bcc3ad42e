"""Sends every request of the superuser to the database of traps.sql, and lets Realtime read it."""
import base64
import hashlib
import hmac
import json
import os
import re
import signal
import socket
import subprocess
import threading
import unittest
import urllib.request
from functools import partial
from pathlib import Path

from supabase_database import run, sql, start
from support import wait_until

SHARES = {"named": {}, "others": 20}
TRAPS = Path("/srv/traps.sql").read_text()
EXTENSIONS = "bloom cube earthdistance moddatetime pg_stat_statements pg_trgm tablefunc careless".split()
# The habits of extensions that the image lacks: PostGIS names its schema, pgaudit defines rights, and pg_partman has such tables.
CARELESS = """SELECT format('%s', 'a'::text);
    CREATE FUNCTION is_on(text) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RETURN $1 = 'on'::text; END $$;
    CREATE FUNCTION ask(text) RETURNS bool SECURITY DEFINER LANGUAGE sql AS 'SELECT @extschema@.is_on($1)';
    CREATE TABLE settings (id int PRIMARY KEY);
    CREATE TABLE details (id int REFERENCES settings ON UPDATE CASCADE, state text CHECK (is_on(state)));
    SELECT pg_extension_config_dump('settings', ''); SELECT pg_extension_config_dump('details', '')"""
# What a restore needs of pg_cron, which the image lacks.
CRON = """CREATE SCHEMA cron; CREATE SEQUENCE cron.jobid_seq; CREATE FUNCTION cron.alter_job() RETURNS int RETURN 1;
    REVOKE ALL ON FUNCTION cron.alter_job FROM PUBLIC;
    CREATE TABLE cron.job (jobid bigint PRIMARY KEY DEFAULT nextval('cron.jobid_seq'), jobname text, command text,
        database text DEFAULT current_database(), username text, active bool)"""
SECRET = b"a secret of more than thirty-two letters"
sent = set()
wait_until = partial(wait_until, seconds=900, pause=0.05)


def send(request):
    sent.add(request if isinstance(request, str) else next(iter(request)))
    return run("ennead", "node", "database", "/tmp", stdin=json.dumps(request), check=False)


def ask(request):
    done = send(request)
    assert done.returncode == 0, f"{request}: {done.stderr}"
    return json.loads(done.stdout)


def as_superuser(text, database="postgres"):
    return sql(f"SET search_path = pg_catalog; {text}", role="postgres", database=database)


def refusal(text, role="as-supabase", database="supabase"):
    return run("psql", "-XqAt", "-U", role, database, "-c", text, check=False).stderr


def application(database):
    """Does what a deploy does, and returns the application's login."""
    login = f"{database}_1234567"
    wanted = dict(database=database, order="platform", login=login, migrator=f"{database}_migrate", password="p", old_password="Revoke")
    ask({"ensure-application": [wanted, SHARES]})
    return login


def log():
    return Path("/tmp/log").read_text()


def setUpModule():
    start()
    Path("/usr/share/postgresql/17/extension/careless.control").write_text("default_version = '1'")
    Path("/usr/share/postgresql/17/extension/careless--1.sql").write_text(CARELESS)
    sql(TRAPS)


class Trapped(unittest.TestCase):
    def setUp(self):
        self.login = application("shop")
        self.as_owner(TRAPS)
        Path("/tmp/log").write_text("")

    def tearDown(self):
        for database in ["shop_old", "shop"]:
            if ask({"exists": database}):
                ask({"drop": [database, SHARES]})
        self.assertEqual(re.findall("STRUCK.*", log()), [])
        self.assertFalse(os.path.exists("/var/tmp/struck"))

    def as_owner(self, text):
        return sql(text, role=self.login, database="shop")


class Requests(Trapped):
    def test_every_trap_springs_for_a_careless_superuser(self):
        careless = """INSERT INTO bait DEFAULT VALUES; UPDATE bait SET number = 1; INSERT INTO parts VALUES (2); ANALYZE bait;
            SELECT to_json(bait), format('%s', 'a'), 'a'::text = 'b' FROM bait, shown, pg_roles; REFRESH MATERIALIZED VIEW stored"""
        self.as_owner(careless)
        as_superuser("SELECT pg_create_logical_replication_slot('mine', 'pgoutput')", "shop")
        self.as_owner("INSERT INTO bell VALUES (1)")
        decode = "SELECT pg_logical_slot_peek_binary_changes('mine', NULL, NULL, 'proto_version', '1', 'publication_names', 'trapped')"

        self.assertIn("STRUCK: the row filter ran as postgres", refusal(decode, "postgres", "shop"))
        self.assertIn("ran as postgres", refusal("SET ROLE shop; TABLE shown", "postgres", "shop"))
        places = set(re.findall(r"(?:zero|spring|fire)\('([a-z ]+)'", TRAPS)) | {"operator"}
        self.assertEqual(set(re.findall("(?:trap|STRUCK): the (.*) ran as", log())), places)
        os.remove("/var/tmp/struck")
        Path("/tmp/log").write_text("")

    def test_databases_roles_and_checks(self):
        for database in ["shop", "supabase"]:
            application(database)
            ask({"stand-in": dict(database=database, preferred=None)})
            ask({"table-owner": dict(database=database, schema="public", table="bait")})
            ask({"size": database})
            ask({"forget-migrations": database})
        ask({"ensure-own": dict(database="shop", password="p")})
        self.assertIn("already exists", send({"create": dict(database="shop", password="p", shares=SHARES)}).stderr)
        ask({"limit-logins": SHARES})
        ask({"ensure-supabase": {"logins": []}})
        ask({"harden": None})

        self.assertIn("bell", [found["name"] for found in ask({"open-objects": ["public"]})])
        for survey in ["unlogged-tables", "risks"]:
            self.assertEqual({list(database["found"])[0] for database in ask(survey)}, {"Ok"})

    def test_tunnels(self):
        as_superuser("CREATE SCHEMA private; CREATE TABLE public.private ()", "shop")
        for role, writes in [("a-tunnel-1", False), ("a-tunnel-2", True)]:
            ask({"open-tunnel": dict(database="shop", role=role, password="p", writes=writes)})
            sql("SELECT * FROM public.bait, public.parts", role=role, database="shop")
        for text in ["TABLE public.private", "SELECT 'private.anything'::regproc"]:
            self.assertIn("permission denied", refusal(text, "a-tunnel-1", "shop"))
        # Closing hands over what the tunnel's own role has.
        self.as_owner('GRANT CREATE ON SCHEMA public TO "a-tunnel-2"; CREATE POLICY own ON bait TO "a-tunnel-2" USING (zero(\'policy\') = 0)')
        sql("SET ROLE NONE; ALTER TABLE parts OWNER TO CURRENT_USER; ALTER TABLE bait OWNER TO CURRENT_USER", role="a-tunnel-2", database="shop")
        ask({"close-tunnel": dict(database="shop", roles="tunnels")})

    def test_extensions(self):
        for name in EXTENSIONS:
            ask({"create-extension": ["shop", dict(name=name, schema="public")]})
        ask({"move-extension": ["shop", dict(name="bloom", schema="elsewhere")]})
        ask({"release-extension": ["shop", "bloom"]})
        self.as_owner("SELECT 'elsewhere.blhandler'::regproc, earth_distance(ll_to_earth(0, 0), ll_to_earth(0, 1)); DROP EXTENSION bloom")

    def test_slots(self):
        as_superuser("SELECT pg_create_logical_replication_slot('kept', 'pgoutput')", "shop")
        self.as_owner("INSERT INTO bell VALUES (1)")
        Path("/tmp/data/patroni.dynamic.json").write_text('{"slots": {"kept": {}}}')
        sent.add("keep-slots")
        keeper = subprocess.Popen(["ennead", "node", "database", "/tmp"], stdin=subprocess.PIPE, user="nobody")
        keeper.stdin.write(b'"keep-slots"')
        keeper.stdin.close()
        wait_until("the slot can fail over", lambda: as_superuser("SELECT 1 FROM pg_replication_slots WHERE failover"))
        keeper.kill()
        keeper.wait()

    def test_an_export_and_an_import(self):
        dump = run("pg_dump", "-U", ask({"stand-in": dict(database="shop", preferred=None)}), "--no-owner", "--enable-row-security", "shop").stdout
        # An owner can feign an import.
        self.as_owner("CREATE SCHEMA ennead_import; CREATE VIEW ennead_import.state AS SELECT zero('view')::text AS app_role")
        self.assertEqual(ask({"import-state": "shop"}), "InUse")
        for request in ["subscription", "conclude-import"]:
            self.assertIn("no import", send({request: "shop"}).stderr)
        ask({"drop": ["shop", SHARES]})

        ask("import-room")
        preparation = dict(database="shop", seen="Missing", follows=None, order="platform", settings=[], app_role=None, source_ca=None)
        self.assertIn("shorter", send({"prepare-import": [preparation | {"database": "a" * 56}, SHARES]}).stderr)
        ask({"prepare-import": [preparation, SHARES]})
        ask({"admit-loader": ["shop", "p"]})
        # The superuser drops its table, and with it whatever depends on that.
        tied = """CREATE TABLE public.tied (id int, state ennead_import.state) PARTITION BY HASH ((id + public.zero('partition key')));
            CREATE TABLE public.tied_part PARTITION OF public.tied FOR VALUES WITH (MODULUS 1, REMAINDER 0);
            CREATE INDEX ON public.tied ((id + public.zero('index expression')), ((state).differences))"""
        sql(f"{dump}; {tied}", role="import-shop", database="shop")
        self.assertEqual(ask({"import-state": "shop"}), "Unfinished")
        ask({"conclude-import": "shop"})

    def test_a_source_cannot_choose_what_the_server_connects_to(self):
        ask({"drop": ["shop", SHARES]})
        source = dict(name="ours", connection="host=source password=p")
        preparation = dict(database="shop", seen="Missing", follows=source, order="platform", settings=[], app_role=None, source_ca=None)
        ask({"prepare-import": [preparation, SHARES]})
        ask({"admit-loader": ["shop", "p"]})
        # In a second attempt, the first one's login is gone until everything is in place.
        ask({"prepare-import": [preparation | {"seen": "Unfinished"}, SHARES]})
        self.assertIn("not permitted to log in", refusal("SELECT", "import-shop", "shop"))
        ask({"admit-loader": ["shop", "p"]})
        sql(TRAPS, role="import-shop", database="shop")

        # With `sslkey`, libpq loads a library.
        address = "CONNECTION 'host=127.0.0.1 password=p sslkey=/tmp/library:key'"
        self.assertIn("permission denied", refusal(f"CREATE SUBSCRIPTION mine {address} PUBLICATION p WITH (connect = false)", "import-shop", "shop"))
        self.assertIn("cannot change", refusal(f"SET session_replication_role = replica; ALTER SUBSCRIPTION ours {address}", "import-shop", "shop"))
        self.assertEqual(ask({"subscription": "shop"})["connection"], source["connection"])

        ask({"conclude-import": "shop"})
        left = "SELECT (SELECT count(*) FROM pg_subscription), (SELECT count(*) FROM pg_event_trigger), 'public.spring'::regproc"
        self.assertEqual(as_superuser(left, "shop"), "0|0|public.spring")

    def test_an_import_cannot_end_between_a_check_and_a_read(self):
        # The end of an import waits for this lock too.
        with subprocess.Popen(["psql", "-Xq", "-U", "postgres"], stdin=subprocess.PIPE, text=True) as turn:
            print("DO 'BEGIN PERFORM pg_advisory_lock(1, 1); END';", file=turn.stdin, flush=True)
            wait_until("the lock is taken", lambda: as_superuser("SELECT 1 FROM pg_locks WHERE locktype = 'advisory'"))
            readers = [threading.Thread(target=send, args=[{request: "shop"}]) for request in ["import-state", "subscription"]]
            for reader in readers:
                reader.start()
            while as_superuser("SELECT count(*) FROM pg_locks WHERE NOT granted") != "2":
                self.assertTrue(all(reader.is_alive() for reader in readers))
        for reader in readers:
            reader.join()

    def test_postgres_stays_closed_without_the_platforms_database(self):
        self.assertNotEqual(send("open-postgres").returncode, 0)
        self.assertEqual(as_superuser("SELECT rolname FROM pg_roles WHERE rolname = 'ennead-guests'"), "")

    def test_a_restore(self):
        ask({"create-extension": ["shop", dict(name="earthdistance", schema="public")]})
        self.as_owner("CREATE EXTENSION seg")
        blueprint = ask({"describe": "shop"})
        self.assertEqual([extension["name"] for extension in blueprint["extensions"]], ["cube", "earthdistance"])
        ask({"create-restored": ["shop_new", blueprint]})
        ask({"abandon-restored": "shop_new"})
        ask({"create-restored": ["shop_new", blueprint]})
        sql(TRAPS, role=self.login, database="shop_new")
        ask({"swap-restored": dict(restored="shop_new", name="shop", keep_as="shop_old", owner="shop")})
        ask({"disconnect": "shop_old"})

        # The replaced database keeps the old login alive.
        sql(f"GRANT CONNECT ON DATABASE shop_old TO {self.login}", role=self.login, database="shop_old")
        with subprocess.Popen(["psql", "-U", "shop_migrate", "shop_old", "-c", "SELECT pg_sleep(600)"], stderr=subprocess.DEVNULL) as session:
            sessions = "SELECT 1 FROM pg_stat_activity WHERE datname = 'shop_old' AND backend_type = 'client backend'"
            wait_until("the session has begun", lambda: as_superuser(sessions))
            ask({"drop": ["shop", SHARES]})
            is_left = as_superuser(sessions)
            session.kill()
        self.assertFalse(is_left)
        ask({"create": dict(database="shop", password="another", shares=SHARES)})
        self.assertIn("not permitted to log in", refusal("SELECT", self.login, "shop"))

    def restore(self, name, keep_as, trusts_all=False):
        """Restores what the superuser restores of `shop`. Returns the jobs that are left out."""
        blueprint, gaps = ask({"vet": dict(original="shop", allowed=[], blueprint=ask({"describe": "shop"}))})
        self.assertEqual(gaps, [])
        ask({"create-restored": ["shop_new", blueprint]})
        sql(TRAPS, role=self.login, database="shop_new")
        ask({"swap-restored": dict(restored="shop_new", name=name, keep_as=keep_as, owner="shop")})
        return ask({"restore-jobs": dict(database=name, blueprint=blueprint, trusts_all=trusts_all)})

    def test_a_backup_can_revoke_a_dangerous_privilege_but_not_grant_one(self):
        ask({"create-extension": ["shop", dict(name="dblink", schema="public")]})
        forged = ask({"describe": "shop"})
        for privileges in forged["privileges"]:
            privileges["grants"] = [["shop", "EXECUTE", False]] if "connect_u" in privileges["name"] else []

        ask({"create-restored": ["shop_new", ask({"vet": dict(original="shop", allowed=[], blueprint=forged)})[0]]})

        callable = as_superuser("SELECT proname FROM pg_proc WHERE proname ~ '^dblink' AND has_function_privilege('shop', oid, 'EXECUTE')", "shop_new")
        ask({"abandon-restored": "shop_new"})
        self.assertEqual(callable, "")

    def test_a_backup_cannot_choose_a_mighty_owner_for_a_table(self):
        for role in ["pg_execute_server_program", "supabase"]:
            self.assertEqual(ask({"stand-in": dict(database="shop", preferred=role)}), "as-shop")

    def test_a_restore_keeps_the_privileges_on_extensions(self):
        as_superuser('CREATE SCHEMA "to""ols"; GRANT USAGE ON SCHEMA "to""ols" TO anon', "shop")
        ask({"create-extension": ["shop", dict(name="pg_stat_statements", schema='to"ols')]})
        self.as_owner("CREATE SCHEMA own; CREATE EXTENSION pgcrypto SCHEMA own")
        as_superuser("""SET search_path = pg_catalog, "to""ols"; GRANT EXECUTE ON FUNCTION pg_stat_statements_reset TO shop WITH GRANT OPTION;
            REVOKE SELECT ON pg_stat_statements FROM PUBLIC; GRANT SELECT (calls) ON pg_stat_statements TO anon;
            REVOKE EXECUTE ON FUNCTION own.crypt(text, text) FROM PUBLIC""", "shop")

        self.restore("shop", "shop_old")

        rights = """SET search_path = pg_catalog, "to""ols"; SELECT has_schema_privilege('anon', 'to"ols', 'USAGE'),
            has_function_privilege('shop', 'pg_stat_statements_reset'::regproc, 'EXECUTE WITH GRANT OPTION'),
            has_table_privilege('anon', 'pg_stat_statements', 'SELECT'), has_column_privilege('anon', 'pg_stat_statements', 'calls', 'SELECT'),
            has_function_privilege('anon', 'own.crypt(text, text)', 'EXECUTE'), extowner::regrole FROM pg_extension WHERE extname = 'pgcrypto'"""
        self.assertEqual([as_superuser(rights, database) for database in ["shop_old", "shop"]], ["t|t|f|t|f|shop"] * 2)

    def test_a_restore_brings_back_the_owners_jobs(self):
        directory = Path("/usr/share/postgresql/17/extension")
        (directory / "pg_cron.control").write_text("default_version = '1'\nschema = pg_catalog")
        (directory / "pg_cron--1.sql").write_text(CRON)
        as_superuser("ALTER ROLE postgres SET cron.database_name = shop")
        ask({"create-extension": ["shop", dict(name="pg_cron", schema="public")]})
        as_superuser("""GRANT EXECUTE ON FUNCTION cron.alter_job TO shop; INSERT INTO cron.job (jobname, command, username, active)
            VALUES ('mighty', 'SELECT', 'postgres', true), ('own', 'SELECT public.zero(''job'')', 'shop', false), (NULL, 'SELECT', 'anon', true)""", "shop")
        named = lambda lines: [re.search("job (.*?),", line)[1] for line in lines]

        self.assertEqual(named(self.restore("shop_old", None)), ["mighty", "own", "3"])
        for trusts_all, left_out in [(True, []), (False, ["mighty", "3"])]:
            ask({"drop": ["shop_old", SHARES]})
            self.assertEqual(named(self.restore("shop", "shop_old", trusts_all)), left_out)

        jobs = "SELECT jobid, command, active, nextval('cron.jobid_seq') > jobid FROM cron.job"
        self.assertEqual(as_superuser(jobs, "shop"), "2|SELECT public.zero('job')|f|t")
        self.assertEqual(self.as_owner("SELECT cron.alter_job()"), "1")


class Extensions(Trapped):
    def test_a_careless_one_runs_nothing_that_the_owner_has_planted(self):
        self.assertIn("STRUCK", refusal("CREATE EXTENSION careless SCHEMA public", "postgres", "shop"))
        os.remove("/var/tmp/struck")
        Path("/tmp/log").write_text("")

        ask({"create-extension": ["shop", dict(name="careless", schema="public")]})
        use = "INSERT INTO settings VALUES (1); INSERT INTO details VALUES (1, 'on'); UPDATE settings SET id = 2; SELECT ask('on')"
        self.assertEqual(self.as_owner(use), "t")

    def test_those_that_check_no_privileges_are_only_for_the_superuser(self):
        directory = Path("/usr/share/postgresql/17/extension")
        for name in ["hypopg", "pg_repack"]:
            (directory / f"{name}.control").write_text("default_version = '1'")
            (directory / f"{name}--1.sql").write_text(f"CREATE FUNCTION {name}() RETURNS int RETURN 1")

            ask({"create-extension": ["shop", dict(name=name, schema="public")]})

            self.assertIn("permission denied", refusal(f"SELECT {name}()", self.login, "shop"))

    def test_one_of_the_owner_is_neither_extended_nor_moved(self):
        self.as_owner("CREATE EXTENSION cube; ALTER EXTENSION cube ADD FUNCTION format(text, text)")

        self.assertIn("has created itself", send({"create-extension": ["shop", dict(name="earthdistance", schema="public")]}).stderr)
        ask({"move-extension": ["shop", dict(name="cube", schema="elsewhere")]})
        self.assertEqual(as_superuser("SELECT extnamespace::regnamespace FROM pg_extension WHERE extname = 'cube'", "shop"), "public")

    def test_the_owner_cannot_swap_one_while_the_superuser_waits(self):
        ask({"create-extension": ["shop", dict(name="cube", schema="own")]})
        with subprocess.Popen(["psql", "-Xq", "-U", self.login, "shop"], stdin=subprocess.PIPE, text=True) as owner:
            swap = "DROP SCHEMA own CASCADE; CREATE EXTENSION cube; ALTER EXTENSION cube ADD FUNCTION format(text, text)"
            print(f"SET client_min_messages = error; BEGIN; {swap}; DO 'BEGIN PERFORM pg_advisory_lock(7); END';", file=owner.stdin, flush=True)
            wait_until("the owner has swapped it", lambda: as_superuser("SELECT 1 FROM pg_locks WHERE objid = 7"))
            request = subprocess.Popen(["ennead", "node", "database", "/tmp"], stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True, user="nobody")
            request.stdin.write(json.dumps({"create-extension": ["shop", dict(name="earthdistance", schema="public")]}))
            request.stdin.close()
            wait_until("the superuser waits", lambda: as_superuser("SELECT 1 FROM pg_locks WHERE NOT granted"))
            print("COMMIT;", file=owner.stdin, flush=True)
        with request:
            self.assertIn("has created itself", request.stderr.read())

    def test_none_moves_into_a_schema_of_postgresql(self):
        ask({"create-extension": ["shop", dict(name="pg_trgm", schema="public")]})
        for request, name, schema in [("move-extension", "pg_trgm", "pg_catalog"), ("create-extension", "hstore", "pg_temp")]:
            self.assertIn("PostgreSQL's own", send({request: ["shop", dict(name=name, schema=schema)]}).stderr)

    def test_no_name_of_a_schema_ends_a_comment_in_a_script(self):
        blueprint = ask({"describe": "shop"}) | {"extensions": [dict(name="careless", schema="*/ CREATE ROLE struck; /*")]}
        self.assertIn("in its name", send({"create-restored": ["shop_new", blueprint]}).stderr)
        ask({"abandon-restored": "shop_new"})


class Supabase(Trapped):
    def routines_of_the_superuser(self, database):
        """Returns what runs as the superuser, whoever calls it. An event trigger's function does, in the script of a trusted extension."""
        return as_superuser("""SELECT p.oid::regproc FROM pg_proc p JOIN pg_roles r ON r.oid = proowner
            WHERE CASE WHEN prosecdef THEN rolsuper ELSE p.oid IN (SELECT evtfoid FROM pg_event_trigger) END""", database).split()

    def test_no_routine_runs_as_the_superuser(self):
        for name in EXTENSIONS:
            ask({"create-extension": ["supabase", dict(name=name, schema="extensions")]})
        self.assertEqual(self.routines_of_the_superuser("supabase"), [])
        for text in ["SELECT pg_ennead.realtime_start()", "SET ROLE supabase_realtime_decoder", "SET ROLE supabase_event_triggers"]:
            self.assertIn("permission denied", refusal(text))

    def test_a_project_gets_only_the_listed_settings(self):
        value = "hunter2'; ALTER ROLE supabase SUPERUSER; --\\"
        setting = dict(role="authenticator", is_in_database=False, name="app.key", values=[value])
        ask({"set-for-role": setting})
        ask({"ensure-supabase": {"logins": [["authenticator", "p"]]}})
        self.assertEqual(sql("SHOW app.key", role="authenticator"), value)
        self.assertNotIn("hunter2", send({"set-for-role": setting | dict(values=[value] * 2)}).stderr + log())

        long = "app.settings." + "a" * 60
        ask({"allow-setting": long})
        sql(f"ALTER DATABASE supabase SET {long} = 1")
        self.assertIn("permission denied", refusal(f"ALTER DATABASE shop SET {long} = 1", self.login, "shop"))

        for name in ["role", "session_preload_libraries", "pgaudit.log", "pgrst.jwt_secret", 'app.a", "log_statement']:
            self.assertEqual([send(it).returncode for it in [{"allow-setting": name}, {"set-for-role": setting | dict(name=name)}]], [2, 2])
        for role in ["postgres", "shop", "supabase_realtime_reader"]:
            self.assertEqual(send({"set-for-role": setting | dict(role=role)}).returncode, 2)

    def test_no_publication_gets_a_row_filter(self):
        for statement in ["ALTER PUBLICATION supabase_realtime ADD", "CREATE PUBLICATION mine FOR"]:
            self.assertIn("cannot have a row filter", refusal(f"SET session_replication_role = replica; {statement} TABLE bell WHERE (id > 0)"))

    def test_nor_does_one_in_a_restored_database(self):
        as_superuser("""ALTER EXTENSION plpgsql DROP EVENT TRIGGER ennead_refuse_row_filters; DROP EVENT TRIGGER ennead_refuse_row_filters;
            DROP FUNCTION pg_ennead.realtime_read""", "supabase")
        with subprocess.Popen(["psql", "-Xq", "-U", "as-supabase", "supabase"], stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as owner:
            print("BEGIN; CREATE PUBLICATION late FOR TABLE bell WHERE (id > 0); LOCK keyed;", file=owner.stdin, flush=True)
            wait_until("the table is locked", lambda: as_superuser("SELECT 1 FROM pg_locks WHERE relation = 'public.keyed'::regclass", "supabase"))
            ask({"ensure-supabase": {"logins": []}})
            print("COMMIT;", file=owner.stdin, flush=True)
        self.assertEqual(sql("SELECT count(prqual) FROM pg_publication_rel"), "0")

    def test_a_session_that_does_not_end_keeps_realtime_out(self):
        as_superuser("DROP FUNCTION pg_ennead.realtime_read", "supabase")
        with subprocess.Popen(["psql", "-Xq", "-U", "as-supabase", "supabase"], stdin=subprocess.PIPE, stderr=subprocess.DEVNULL):
            find = "SELECT pid FROM pg_stat_activity WHERE usename = 'as-supabase'"
            wait_until("the session has begun", lambda: as_superuser(find))
            pid = int(as_superuser(find))
            os.kill(pid, signal.SIGSTOP)
            refused = send({"ensure-supabase": {"logins": []}}).stderr
            os.kill(pid, signal.SIGCONT)
        self.assertEqual(as_superuser("SELECT to_regproc('pg_ennead.realtime_read')", "supabase"), "")
        self.assertIn("could not be ended", refused)
        ask({"ensure-supabase": {"logins": []}})

    def test_realtime_delivers_rows_from_among_the_traps(self):
        sql("ALTER PUBLICATION supabase_realtime ADD TABLE bait")
        self.addCleanup(sql, "ALTER PUBLICATION supabase_realtime DROP TABLE bait")
        with Subscriber("bait") as subscriber:
            sql("INSERT INTO bait (number) VALUES (4711)")
            subscriber.wait_for(b"4711")
        self.assertIn("trap: the policy ran as anon", log())


class Subscriber:
    """A replica of Realtime, and a visitor who subscribes to a table."""

    def __init__(self, table):
        encode = lambda data: base64.urlsafe_b64encode(data).decode().rstrip("=")
        url = "postgresql://supabase_realtime_{}@127.0.0.1/supabase?sslmode=disable".format
        keys = json.dumps({"keys": [{"kty": "oct", "alg": "HS256", "k": encode(SECRET)}]})
        variables = dict(PORT="4001", READER_URL=url("reader"), CHECKER_URL=url("checker"), SCHEMAS="public", JWKS=keys)
        self.server = subprocess.Popen(["/usr/local/bin/ennead", "node", "realtime"], user="nobody", env=variables)
        wait_until("Realtime is healthy", self.is_healthy)

        token = encode(b'{"alg":"HS256"}') + "." + encode(b'{"role":"anon"}')
        token += "." + encode(hmac.digest(SECRET, token.encode(), hashlib.sha256))
        self.socket = socket.create_connection(("127.0.0.1", 4001))
        self.socket.sendall((f"GET /websocket?vsn=2.0.0&apikey={token} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
            "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n").encode())
        self.wait_for(b"\r\n\r\n")
        wish = dict(event="*", schema="public", table=table)
        join = json.dumps(["1", "1", "realtime:a", "phx_join", dict(config=dict(postgres_changes=[wish]))]).encode()
        self.socket.sendall(b"\x81\xfe" + len(join).to_bytes(2, "big") + b"\0\0\0\0" + join)
        self.wait_for(b"Subscribed")

    def is_healthy(self):
        assert self.server.poll() is None
        try:
            return urllib.request.urlopen("http://127.0.0.1:4001/health").status == 200
        except OSError:
            return False

    def wait_for(self, text):
        received = b""
        while text not in received:
            more = self.socket.recv(1 << 16)
            assert more, received
            received += more

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()
        self.server.kill()
        self.server.wait()


def tearDownModule():
    known = set(re.findall("`([a-z-]+)`", Path("/srv/requests.txt").read_text()))
    assert known == sent, f"these requests have not met the traps: {known ^ sent}"


unittest.main()
