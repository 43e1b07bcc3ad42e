"""Runs the scripts for a Supabase project's migrations and webhooks against a real PostgreSQL."""
import http.server
import json
import os
import queue
import socket
import subprocess
import threading
import unittest
from pathlib import Path

from supabase_database import deploy, run, send, sql, start
from support import wait_until


def wait_for(query):
    return wait_until(query, lambda: sql(query), seconds=900, pause=0.05)


def migrate(version, text, lost_bytes=0, original=None):
    """Returns how it has ended, and the error."""
    order = json.dumps(dict(file=f"{version}_a_b.sql", original=original or text, adapted=text, schemas=["public", "served"]))
    login = ["-U", "as-supabase", "-d", "supabase"]
    done = run("ennead", "node", "migrate-project", "--", *login, stdin=order[:len(order) - lost_bytes], check=False)
    if done.returncode:
        return done.returncode, done.stderr
    answer = json.loads(done.stdout)
    return answer.get("Err", answer).popitem()


def recorded(version):
    return sql(f"SELECT name, statements[1] FROM supabase_migrations.schema_migrations WHERE version = '{version}'")


def send_requests(name):
    for request in json.loads(Path("/srv/adapted", f"{name}.json").read_text()):
        send(request)


def setUpModule():
    start()
    sql("\\i /srv/history.sql")
    assert sql("\\i /srv/has-tables.sql") == "f"
    # image.rs has adapted them and listed the superuser's requests, as a deploy does.
    for name in sorted(path.name for path in Path("/srv/adapted").glob("*.sql")):
        original, adapted = (Path("/srv", directory, name).read_text() for directory in ["migrations", "adapted"])
        send_requests(name)
        version = name.split("_")[0]
        _, error = migrate(version, adapted, original=original)
        assert (error, recorded(version)) == (None, f"a_b|{original.strip()}"), f"{name}: {error}"
    assert sql("\\i /srv/has-tables.sql") == "t"
    send_requests("roles")
    deploy()


class Sessions(unittest.TestCase):
    def test_the_owner_ends_all(self):
        sql("\\i /srv/sign-out.sql")
        for table in ["auth.sessions", "auth.refresh_tokens"]:
            sql(f"SET ROLE supabase_auth_admin; CREATE TABLE {table} AS SELECT 1; ALTER TABLE {table} ENABLE ROW LEVEL SECURITY")

        sql("\\i /srv/sign-out.sql")

        self.assertEqual(sql("TABLE auth.sessions UNION TABLE auth.refresh_tokens", role="postgres"), "")


class Migrations(unittest.TestCase):
    def test_those_before_the_baseline_count_as_applied(self):
        self.assertEqual(recorded("099"), "lost_history|")

    def test_their_settings_outlast_a_deploy_and_stay_out_of_the_log(self):
        stored = """SELECT setrole::regrole::text, setdatabase <> 0, it FROM pg_db_role_setting, unnest(setconfig) it
            WHERE setrole::regrole::text ~ '^(anon|authenticat|service)' OR it ~ '^app'"""
        self.assertCountEqual(sql(stored).splitlines(), [
            "-|t|app.settings.key=swordfish", "-|t|app.sum=2", "-|t|app.region=eu",
            "anon|f|statement_timeout=7s", "authenticated|f|statement_timeout=60000",
            "authenticator|f|statement_timeout=8s", "authenticator|t|pgrst.db_aggregates_enabled=true",
            "service_role|f|statement_timeout=2min", "service_role|f|search_path=public, extensions",
        ])
        self.assertNotIn("swordfish", Path("/tmp/log").read_text())

    def test_one_is_recorded_with_its_text(self):
        text = "SET search_path = ''; SELECT 'é\\ `id`', net.http_get(NULL) WHERE false -- the end"
        self.assertEqual(migrate(1, text), ("Ok", None))
        self.assertEqual(recorded(1), f"a_b|{text}")

    def test_one_that_fails_leaves_nothing(self):
        for text, lost_bytes, error in [
            ("ALTER TABLE two\nOWNER TO postgres;", 0, "psql:migration:3: ERROR:  42501:"),
            ("RESET ROLE; SET ROLE NONE; COPY two FROM PROGRAM 'true';", 0, "42501"),
            ("\\! touch /tmp/ran", 0, "restricted"),
            ("SELECT `touch /tmp/ran` \\g |touch /tmp/ran", 0, "restricted"),
            ("\\unrestrict key", 0, "wrong key"),
            ("", 1, "not a request"),
        ]:
            end, why = migrate(2, f"CREATE TABLE two ();\n{text}", lost_bytes)
            self.assertIn(error, why)
            self.assertEqual((end, recorded(2), sql("SELECT to_regclass('two')")), (2 if lost_bytes else "RolledBack", "", ""))
        self.assertFalse(os.path.exists("/tmp/ran"))

    def test_one_may_not_drop_a_schema_of_the_api(self):
        self.assertEqual(migrate(21, "CREATE SCHEMA served; CREATE SCHEMA unserved"), ("Ok", None))
        end, why = migrate(22, "DROP SCHEMA served")
        self.assertIn("without the schema served", why)
        self.assertEqual((end, sql("SELECT to_regnamespace('served')")), ("RolledBack", "served"))
        self.assertEqual(migrate(23, "DROP SCHEMA unserved"), ("Ok", None))

    def test_an_index_is_built_concurrently_but_nothing_runs_twice(self):
        self.assertEqual(migrate(3, "CREATE TABLE three (n int); CREATE INDEX CONCURRENTLY ON three (n);"), ("Ok", None))
        end, _ = migrate(4, "INSERT INTO three VALUES (1); COMMIT; BEGIN; CREATE INDEX CONCURRENTLY ON three (n);")
        self.assertEqual((end, recorded(4), sql("SELECT count(*) FROM three")), ("Unknown", "", "1"))

    def test_queries_get_past_one_that_waits_for_a_lock(self):
        sql("CREATE TABLE five ()")
        with subprocess.Popen(["psql", "-Xq", "-U", "as-supabase", "supabase"], stdin=subprocess.PIPE, text=True) as holder:
            print("BEGIN; LOCK five IN ACCESS SHARE MODE;", file=holder.stdin, flush=True)
            wait_for("SELECT 1 FROM pg_locks WHERE relation = 'five'::regclass")
            migration = threading.Thread(target=migrate, args=(5, "ALTER TABLE five ADD n int"))
            migration.start()
            wait_for("SELECT 1 FROM pg_locks WHERE NOT granted")
            sql("SET statement_timeout = '60s'; TABLE five")
        migration.join()
        self.assertTrue(recorded(5))

    def test_one_that_keeps_its_lock_is_cancelled_and_not_repeated(self):
        sql("CREATE TABLE held ()")
        ends = []
        migration = threading.Thread(target=lambda: ends.append(migrate(51, "ALTER TABLE held ADD n int; SELECT pg_sleep(90)")[0]))
        migration.start()
        wait_for("SELECT 1 FROM pg_locks WHERE relation = 'held'::regclass")
        sql("SET statement_timeout = '60s'; TABLE public.held", role="postgres")
        migration.join()
        self.assertEqual((ends, recorded(51)), (["Blocks"], ""))

    def test_one_that_catches_errors_does_not_miss_its_cancellation(self):
        sql("CREATE TABLE six (n int); INSERT INTO six VALUES (5)")
        text = "UPDATE six SET n = n * 100; DO $$BEGIN ALTER TABLE six ADD vat int; EXCEPTION WHEN OTHERS THEN END$$"
        with subprocess.Popen(["psql", "-Xq", "-U", "as-supabase", "supabase"], stdin=subprocess.PIPE, text=True) as holder:
            print("BEGIN; LOCK six IN ACCESS SHARE MODE;", file=holder.stdin, flush=True)
            wait_for("SELECT 1 FROM pg_locks WHERE relation = 'six'::regclass")
            migration = threading.Thread(target=migrate, args=(6, text))
            migration.start()
            wait_for("SELECT 1 FROM pg_locks WHERE NOT granted")
            sql("SET statement_timeout = '60s'; TABLE six")
        migration.join()
        self.assertEqual((sql("SELECT n, vat FROM six"), bool(recorded(6))), ("500|", True))

    def test_what_follows_a_rollback_does_not_run_twice(self):
        sql("CREATE TABLE seven (n int); INSERT INTO seven VALUES (5)")
        end, _ = migrate(7, "ROLLBACK; UPDATE seven SET n = n * 100; BEGIN; CREATE INDEX CONCURRENTLY ON seven (n);")
        self.assertEqual((sql("TABLE seven"), end, recorded(7)), ("500", "Unknown", ""))

    def test_one_whose_outcome_cannot_be_asked_does_not_count_as_rolled_back(self):
        self.addCleanup(sql, 'ALTER ROLE "as-supabase" LOGIN', role="postgres")
        sql("""CREATE FUNCTION lock_out() RETURNS void SECURITY DEFINER LANGUAGE sql AS 'ALTER ROLE "as-supabase" NOLOGIN';
            GRANT EXECUTE ON FUNCTION lock_out TO PUBLIC""", role="postgres")
        self.assertEqual(migrate(8, "SELECT public.lock_out(); COMMIT; SELECT 1 / 0;")[0], "Unknown")


class Privileges(unittest.TestCase):
    def refusal(self, text):
        return run("psql", "-XqAt", "-U", "as-supabase", "supabase", "-c", text, check=False).stderr

    def test_secrets_are_in_no_dump_and_out_of_reach_for_clients(self):
        secret = sql("SELECT vault.create_secret('first', 'stripe')")
        sql(f"SELECT vault.update_secret('{secret}', 'hunter2'); SELECT vault.update_secret('{secret}', new_name := 'payments')")
        deploy()
        self.assertEqual(sql("SELECT name, decrypted_secret FROM vault.decrypted_secrets"), "payments|hunter2")

        dump = run("pg_dump", "-U", "as-supabase", "supabase").stdout
        self.assertTrue("payments" in dump and "hunter2" not in dump and sql("SELECT pg_ennead.vault_key()") not in dump)
        for text in ["TABLE vault.decrypted_secrets", "SELECT pg_ennead.vault_key()"]:
            self.assertIn("permission denied", self.refusal(f"SET ROLE authenticated; {text}"))


class Receiver(http.server.BaseHTTPRequestHandler):
    requests = queue.Queue()
    may_answer = threading.Event()

    def do_POST(self):
        self.requests.put((self.path, self.headers, self.rfile.read(int(self.headers.get("content-length", 0)))))
        if self.path == "/slow":
            self.may_answer.wait()
        self.send_response(302 if self.path == "/moved" else 200)
        self.send_header("Location", "http://127.0.0.1:8000/")
        self.end_headers()
        self.wfile.write(b"a\0b")

    do_GET = do_POST


class Webhooks(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        threading.Thread(target=http.server.ThreadingHTTPServer(("", 8000), Receiver).serve_forever, daemon=True).start()
        with open("/etc/hosts", "w") as hosts:
            hosts.write("127.0.0.1 localhost shop inside\n")
        variables = dict(DATABASE_URL="postgresql://supabase_webhooks@127.0.0.1/supabase?sslmode=disable", PRIVATE_HOSTS="shop")
        cls.addClassCleanup(subprocess.Popen(["ennead", "node", "webhooks"], user="nobody", env=os.environ | variables).kill)

    def setUp(self):
        Receiver.requests = queue.Queue()
        Receiver.may_answer.clear()

    def response(self, number):
        return json.loads(wait_for(f"SELECT to_json(response) FROM net._http_response response WHERE id = {number}"))

    def test_only_what_is_committed_is_sent(self):
        sql("BEGIN; SELECT net.http_get('http://shop:8000/never'); ROLLBACK")
        number = sql("""SET ROLE anon; SELECT net.http_post('http://shop:8000/a?b=1', '{"c": "é"}', '{"d": "e &"}',
                        '{"Authorization": "f", "HOST": "inside"}', 60000)""", role="postgres")
        self.assertEqual(self.response(number)["content"], "a\ufffdb")
        [(path, headers, body)] = Receiver.requests.queue
        self.assertEqual((path, json.loads(body)), ("/a?b=1&d=e%20%26", {"c": "é"}))
        self.assertEqual([headers[name] for name in ["authorization", "host", "content-type"]], ["f", "shop:8000", "application/json"])

    def test_a_webhook_of_the_dashboard_sends_its_row(self):
        sql("INSERT INTO orders VALUES (7)")
        path, headers, body = Receiver.requests.get()
        sent = dict(type="INSERT", schema="public", table="orders", record={"id": 7}, old_record=None)
        self.assertEqual((path, headers["key"], json.loads(body)), ("/orders", "k", sent))

    def test_private_addresses_are_out_of_reach(self):
        for host in ["inside", "127.0.0.1", "2130706433", "169.254.169.254", "10.0.0.1", "[::1]"]:
            response = self.response(sql(f"SELECT net.http_get('http://{host}:8000/', timeout_milliseconds := 60000)"))
            self.assertIn("not on the internet", response["error_msg"])
        self.assertEqual(self.response(sql("SELECT net.http_get('http://shop:8000/moved', timeout_milliseconds := 60000)"))["status_code"], 302)
        self.assertEqual(Receiver.requests.qsize(), 1)

    def test_a_request_that_is_too_large_fails_alone(self):
        refused = sql("BEGIN; SELECT net.http_get(repeat('a', 70000)) AS id \\gset\nSELECT error_msg FROM net._http_response WHERE id = :id; COMMIT")
        self.assertIn("64 KiB", refused)

        # The owner can bypass the functions. As text, these numbers would have more than 1 GB.
        numbers = "jsonb_build_object('a', ('[' || repeat('1e131071, ', 9000) || '0]')::jsonb)"
        insert = "INSERT INTO net.http_request_queue (method, url, params, headers, body, attempts, timeout_milliseconds) SELECT {}, 60000 RETURNING id;"
        fine = dict(method="'POST'", url="'http://shop:8000/'", params="'{}'", headers="'{}'", body="repeat('a', 10 << 20)::bytea", attempts="0")
        wrong = dict(method="repeat('A', 70000)", url="repeat('a', 70000)", params=numbers, headers=numbers, body="repeat('a', 11 << 20)::bytea", attempts="2147483647")
        rows = [fine | {"body": "NULL", name: value} for name, value in wrong.items()] + [fine] * 3
        responses = [self.response(number) for number in sql("".join(insert.format(", ".join(row.values())) for row in rows)).split()]
        for response in responses[:6]:
            self.assertRegex(response["error_msg"], "may have|ended 3 times")
        self.assertEqual([response["status_code"] for response in responses[6:]], [200] * 3)

    def test_a_request_ends_at_its_timeout(self):
        with socket.create_server(("", 8001)):
            self.assertTrue(self.response(sql("SELECT net.http_get('http://shop:8001/', timeout_milliseconds := 500)"))["timed_out"])

    def test_a_lost_connection_sends_nothing_twice(self):
        number = sql("SELECT net.http_get('http://shop:8000/slow', timeout_milliseconds := 60000)")
        Receiver.requests.get()
        sql("SELECT pg_terminate_backend(pid, 9000) FROM pg_stat_activity WHERE usename = 'supabase_webhooks'", role="postgres")
        Receiver.may_answer.set()
        self.assertEqual((self.response(number)["status_code"], Receiver.requests.qsize()), (200, 0))

    def test_clients_read_no_requests_and_the_sender_no_tables(self):
        sql("CREATE TABLE notes ()")
        reads = "SELECT has_table_privilege('authenticated', 'net.http_request_queue', 'SELECT'), has_table_privilege('supabase_webhooks', 'notes', 'SELECT')"
        self.assertEqual(sql(reads), "f|f")


unittest.main()
