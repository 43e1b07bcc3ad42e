"""Runs both units of a partial restore between two real instances. Small scripts stand in for systemd."""
import json
import os
import pathlib
import signal
import socket
import ssl
import struct
import subprocess
import unittest
from functools import partial

import support
from support import output, run, send, wait_until

os.environ["PATH"] = "/tmp/bin:" + os.environ["PATH"]
COPY, DATA, READER = "/var/lib/ennead-scratch/copy", "/var/lib/postgresql/17/ennead", "ennead-scratch"
TICKET = dict(command="restore", began="2026-01-01T00:00:00Z", run="0", attempt=0, copy="store", primary="data")
STAND_INS = {
    "systemctl": '[ "$*" != "stop ennead-restore-client.service" ] || pkill --uid as-shop',
    # The sandbox has its own account and /tmp, and no network.
    "systemd-run": """while [ "$1" != -- ]; do [ "$1" != --uid ] || account=$2; shift; done
        exec unshare --net --mount sh -c 'mount -t tmpfs tmpfs /tmp; exec setpriv --reuid $0 --regid $0 --clear-groups "$@"' $account "$@" """,
}
SHOP = """
    CREATE TABLE orders (id serial PRIMARY KEY, note text, twice int GENERATED ALWAYS AS (id * 2) STORED);
    CREATE TABLE "Odd ""*" (id int REFERENCES orders, note text); CREATE INDEX ON "Odd ""*" (note);
    CREATE TABLE "Odd ""small" AS SELECT 1 AS id;
    INSERT INTO orders (note) SELECT md5(n::text) FROM generate_series(1, 20000) n; INSERT INTO "Odd ""*" SELECT id, note FROM orders;
    ALTER TABLE orders ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY first ON orders USING (id = 1);
    REVOKE INSERT ON "Odd ""*", "Odd ""small" FROM shop; GRANT SELECT ON orders TO other;
    SELECT lo_from_bytea(4711, 'hi'); GRANT SELECT ON LARGE OBJECT 4711 TO other; COMMENT ON LARGE OBJECT 4711 IS 'greeting';
    ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO other;
    CREATE FUNCTION pause() RETURNS bool LANGUAGE sql AS $$ SELECT pg_advisory_xact_lock_shared(7) IS NOT NULL $$;
    CREATE TABLE slow (id int CHECK (public.pause())); INSERT INTO slow VALUES (1);
"""
run = partial(run, user="root")
wait_until = partial(wait_until, seconds=300)


def sql(text, database="shop"):
    return support.sql("SET search_path = pg_catalog, public;" + text, database=database)


def make_key(name):
    subject = ["-subj", "/CN=restore", "-addext", "subjectAltName=DNS:restore.invalid", "-addext", "basicConstraints=CA:FALSE"]
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", *subject, "-out", f"{name}.pem", "-keyout", f"{name}.key")


def setUpModule():
    run("ip", "link", "set", "lo", "up")
    run("useradd", "--system", READER)
    run("mkdir", "-p", "/tmp/bin", "/var/lib/ennead", os.path.dirname(COPY))
    run("install", "-d", "-o", "postgres", "/run/postgresql", os.path.dirname(DATA))
    for name, script in STAND_INS.items():
        pathlib.Path(f"/tmp/bin/{name}").write_text(f"#!/bin/sh\n{script}\n")
        os.chmod(f"/tmp/bin/{name}", 0o755)
    for name in ["right", "wrong"]:
        make_key(name)

    run("initdb", "--no-sync", "--auth=peer", DATA, user="postgres")
    start = ["pg_ctl", "-l", "/dev/null", "-o", "-c fsync=off -c listen_addresses=", "start"]
    run(*start, "-D", DATA, user="postgres")
    for name in ["shop", "other"]:
        sql(f"CREATE ROLE {name}; CREATE DATABASE {name} OWNER {name}; REVOKE ALL ON DATABASE {name} FROM PUBLIC", "postgres")
    send({"stand-in": dict(database="shop", preferred=None)}, "/run/postgresql")
    run("useradd", "--system", "--user-group", "as-shop")
    run("psql", "-Xq", "-d", "shop", "-v", "ON_ERROR_STOP=1", stdin=SHOP + pathlib.Path("/srv/traps.sql").read_text(), user="as-shop")

    sql("ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO shop; ALTER DEFAULT PRIVILEGES REVOKE ALL ON FUNCTIONS FROM PUBLIC")

    run("pg_ctl", "-D", DATA, "stop", user="postgres")
    run("cp", "-a", DATA, COPY)
    pathlib.Path(f"{COPY}/pg_hba.conf").write_text("local all all trust\n")
    run("chown", "-R", f"{READER}:", COPY)
    run(*start, "-D", DATA, user="postgres")
    run(*start, "-D", COPY, "-o", f"-k {COPY}", user=READER)


def report(part):
    return json.loads(pathlib.Path(f"/var/lib/ennead/ennead-restore-{part}.json").read_text())


def table(name, replaces_in=("shop",)):
    return {"table": dict(database=None, table=dict(schema="public", name=name), replaces_in=replaces_in)}


def database(name, keep_as=None):
    return {"database": dict(original="shop", unfinished=f"{name}_restoring", name=name, keep_as=keep_as)}


class Tests(unittest.TestCase):
    def tearDown(self):
        self.assertFalse(os.path.exists("/var/tmp/struck"))
        self.assertEqual(sql("SELECT datname FROM pg_database WHERE datname ~ 'restoring'", "postgres"), "")

    def spawn(self, *argv, stdin, user="root"):
        process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True, user=user, cwd="/tmp")
        self.addCleanup(lambda: (process.stdin.close(), process.terminate(), process.wait()))
        process.stdin.write(stdin)
        process.stdin.flush()
        return process

    def start(self, part, order):
        pathlib.Path(f"/var/lib/ennead/ennead-restore-{part}.json").write_text(json.dumps(dict(ticket=TICKET, steps=[], received=0, end=None)))
        process = self.spawn("ennead", "node", "restore", stdin=json.dumps({part: order}))
        process.stdin.close()
        return process

    def serve(self, what):
        pem = {name: pathlib.Path(f"/tmp/right.{end}").read_text() for name, end in [("certificate", "pem"), ("key", "key")]}
        wanted, channel = dict(object=what, is_superuser=False), dict(address="127.0.0.1:8434", **pem)
        self.server = self.start("copy", dict(copy=dict(stanza="test", version=17, dir=COPY), make=None, serve=[wanted, channel]))
        return dict(wanted=wanted, channel=channel, version=17, replicas=[], admission=[], extensions=[], stall_s=300)

    def begin(self, what, **changes):
        return self.start("load", self.serve(what) | changes)

    def end(self, load):
        load.wait()
        self.server.wait()
        return report("load")["end"]

    def begin_to_hang(self, **changes):
        """The restore has deleted the row of `slow`, and waits while it inserts the old one."""
        sql("UPDATE slow SET id = 2")
        self.spawn("psql", "-d", "shop", stdin="SELECT pg_catalog.pg_advisory_lock(7);\n", user="postgres")
        locks = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND objid = 7"
        wait_until("the lock is taken", lambda: sql(locks) == "1")
        load = self.begin(table("slow"), **changes)
        wait_until("the restore waits for it", lambda: sql(locks) == "2" or load.poll() is not None)
        return load

    def test_a_database_comes_back_with_its_privileges(self):
        privileges = """SELECT relname, relacl FROM pg_class WHERE relnamespace = 'public'::regnamespace ORDER BY 1;
            SELECT defaclacl::text FROM pg_default_acl ORDER BY 1; SELECT lomacl, obj_description(oid, 'pg_largeobject') FROM pg_largeobject_metadata"""

        end = self.end(self.begin(database("beside")))

        self.assertEqual(end.get("Ok", {}).get("gaps"), [], end)
        self.assertEqual(sql(privileges, "beside"), sql(privileges))
        self.assertEqual(sql("SELECT count(*), max(twice), nextval('orders_id_seq') FROM orders", "beside"), "20000|40000|20001")

    def forge(self, change, undo, name="forged"):
        def in_copy(text):
            run("psql", "-Xq", "-h", COPY, "-U", "postgres", "-d", "shop", "-c", "SET search_path = pg_catalog", "-c", text, user=READER)

        in_copy(change)
        try:
            return self.end(self.begin(database(name), extensions=["pg_stat_statements"]))
        finally:
            in_copy(undo)

    def test_a_forged_copy_gets_no_more_than_the_owner_has(self):
        for owner in ["pg_execute_server_program", "other"]:
            end = self.forge(f"ALTER DATABASE shop OWNER TO {owner}", "ALTER DATABASE shop OWNER TO shop")
            self.assertIn("does not own it now", end["Err"]["message"])

        end = self.forge("CREATE SCHEMA links; CREATE EXTENSION dblink SCHEMA links", "DROP SCHEMA links CASCADE")
        self.assertIn("the extension dblink", end["Err"]["message"])

        grant = "CREATE SCHEMA stats AUTHORIZATION shop; CREATE EXTENSION pg_stat_statements SCHEMA stats; GRANT TRIGGER ON stats.pg_stat_statements TO shop"
        end = self.forge(grant, "DROP SCHEMA stats CASCADE", "granted")
        self.assertIn("not restored: a superuser's grant on stats.pg_stat_statements", str(end))
        self.assertEqual(sql("SELECT has_table_privilege('shop', 'stats.pg_stat_statements', 'TRIGGER')", "granted"), "f")

        defaults = "ALTER DEFAULT PRIVILEGES IN SCHEMA public"
        end = self.forge(f"{defaults} GRANT TRIGGER ON TABLES TO shop", f"{defaults} REVOKE TRIGGER ON TABLES FROM shop", "defaulted")
        self.assertIn("not restored: the superuser's default privileges in public", str(end))

        role = "ALTER ROLE postgres IN DATABASE shop"
        end = self.forge(f"{role} SET work_mem = 777; ALTER DATABASE shop SET temp_file_limit = 777777", f"{role} RESET ALL; ALTER DATABASE shop RESET temp_file_limit")
        self.assertEqual(len(end.get("Ok", {}).get("gaps", [])), 2, end)
        self.assertNotIn("777", sql("SELECT setconfig FROM pg_db_role_setting", "postgres"))

    def test_a_table_is_replaced_only_if_that_is_confirmed_and_fits(self):
        sql("UPDATE orders SET note = NULL WHERE id < 100")
        full = [["replica", dict(size=10 << 30, free=2 << 30)]]

        self.assertEqual(self.end(self.begin(table("orders", [])))["Err"]["cause"], "usage")
        self.assertEqual(self.end(self.begin(table("orders"), replicas=full))["Err"]["cause"], "no-room")
        self.assertEqual(sql("SELECT count(note) FROM orders"), "19901")

        self.assertIn("Ok", self.end(self.begin(table("orders"))))
        self.assertEqual(sql("SELECT count(note) FROM orders"), "20000")
        sql("DROP SCHEMA ennead_before CASCADE")

    def test_a_restore_that_hangs_is_ended(self):
        end = self.end(self.begin_to_hang(stall_s=10))

        self.assertIn("nothing was changed: the restore has made no progress", end["Err"]["message"])
        self.assertEqual(sql("TABLE slow"), "2")

    def test_a_restore_is_seen_by_deploys_and_can_be_stopped(self):
        load = self.begin_to_hang()
        mark = "SELECT count(*) FROM pg_catalog.pg_stat_activity WHERE usename = 'postgres' AND application_name = 'ennead restores shop'"
        wait_until("the owner sees the restore", lambda: output("psql", "-XAt", "-d", "shop", "-c", mark, user="as-shop") == "1")

        load.send_signal(signal.SIGTERM)

        self.assertEqual(self.end(load)["Err"]["cause"], "stopped")
        self.assertEqual(sql("TABLE slow"), "2")
        wait_until("its session ends", lambda: sql(mark) == "0")

    def test_only_the_sandbox_reaches_the_copy(self):
        self.begin_to_hang()
        who = ["psql", "-XAt", "-h", "/run/ennead-restore", "-U", "postgres", "-d", "other", "-c", "SELECT current_user, current_catalog"]

        self.assertEqual(output(*who, user="as-shop"), "as-shop|shop")
        self.assertRaisesRegex(AssertionError, "server closed", run, *who, user="postgres")

    def test_only_the_key_of_the_restore_opens_the_copy(self):
        def answer(key, request):
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            if key:
                context.load_cert_chain(f"/tmp/{key}.pem", f"/tmp/{key}.key")
            try:
                with context.wrap_socket(socket.create_connection(("127.0.0.1", 8434))) as connection:
                    connection.sendall(request)
                    return connection.recv(9)
            except OSError:
                return b""

        self.serve(table("orders"))
        wait_until("the copy is ready", lambda: answer("right", b"?").startswith(b'{"ready"'))

        logged_in = b"R" + struct.pack("!II", 8, 0)
        self.assertEqual([answer(key, b"s") for key in ["right", "wrong", None]], [logged_in, b"", b""])

        # The copy's account puts a link to the primary's socket in the place of its own.
        own = f"{COPY}/.s.PGSQL.5432"
        os.rename(own, f"{own}.real")
        self.addCleanup(os.rename, f"{own}.real", own)
        os.symlink("/run/postgresql/.s.PGSQL.5432", own)
        self.assertEqual(answer("right", b"s"), b"")


unittest.main()
