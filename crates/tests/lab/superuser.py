"""Sends the superuser's requests to a real PostgreSQL, with the names and settings that a stranger would choose."""
import os
import unittest

from support import ask, run, send, sql

os.environ["PGHOST"] = "/tmp"
SHARES = {"named": {"shop": 7}, "others": 20}
HOSTILE = "a\"'; CREATE ROLE struck; --\\`id`$$"


def logs_in(role, password, database="shop"):
    return run("psql", "-h", "127.0.0.1", "-U", role, "-d", database, "-c", "SELECT", check=False, env={"PGPASSWORD": password}).returncode == 0


def deploy(login, password, old_password):
    application = dict(database="shop", order="platform", login=login, migrator="shop_migrate", password=password, old_password=old_password)
    ask({"ensure-application": [application, SHARES]})


def setUpModule():
    run("ip", "link", "set", "lo", "up", user="root")
    run("initdb", "--no-sync", "--auth-local=trust", "--auth-host=scram-sha-256", "/tmp/data")
    run("pg_ctl", "-D", "/tmp/data", "-l", "/tmp/log", "-o", "-k /tmp -c fsync=off -c log_statement=all", "start")


class Tests(unittest.TestCase):
    def tearDown(self):
        if ask({"exists": "shop"}):
            ask({"drop": ["shop", SHARES]})
        self.assertEqual(sql("SELECT rolname FROM pg_roles WHERE rolname ~ 'struck|shop|tunnel'"), "")

    def test_a_name_is_only_a_name(self):
        deploy("shop_0000001", HOSTILE, "Revoke")
        ask({"create-extension": ["shop", {"name": "citext", "schema": HOSTILE}]})
        for role, writes in [(f"{HOSTILE}-tunnel-1", False), (f"{HOSTILE}-tunnel-2", True)]:
            ask({"open-tunnel": dict(database="shop", role=role, password=HOSTILE, writes=writes)})
            self.assertTrue(logs_in(role, HOSTILE))
            ask({"close-tunnel": dict(database="shop", roles={"named": role} if role else "tunnels")})
            self.assertFalse(logs_in(role, HOSTILE))

        schema = "SELECT nspname FROM pg_extension JOIN pg_namespace n ON n.oid = extnamespace WHERE extname = 'citext'"
        self.assertEqual(sql(schema, database="shop"), HOSTILE)
        self.assertIsNone(ask({"table-owner": dict(database="shop", schema=HOSTILE, table=HOSTILE)}))
        self.assertEqual(ask({"stand-in": dict(database="shop", preferred=HOSTILE)}), "as-shop")
        for schema in ["public\0'`id`", "a\nb", "x" * 64]:
            self.assertEqual(send({"create-extension": ["shop", {"name": "hstore", "schema": schema}]}, check=False).returncode, 2)

    def test_no_subscription_keeps_its_database_or_words_a_hint(self):
        deploy("shop_0000001", "p", "Revoke")
        for name in ["honest", "x'); \\! id #", "a\nb"]:
            sql(f"""CREATE SUBSCRIPTION "{name}" CONNECTION '' PUBLICATION p WITH (connect = false)""", database="shop")

        self.assertEqual(ask({"drop": ["shop", SHARES]}), ["honest"])

    def test_earlier_passwords_work_until_they_are_revoked(self):
        logins = [(f"shop_000000{number}", f"password {number}") for number in range(3)]
        for login in logins:
            deploy(*login, "Keep")
        self.assertEqual([logs_in(*login) for login in logins], [True, True, True])

        digest = "SELECT rolpassword FROM pg_authid WHERE rolname = 'shop_0000002'"
        in_use = sql(digest)
        deploy(*logins[2], "RevokeOthers")
        self.assertEqual(([logs_in(*login) for login in logins], sql(digest)), ([False, False, True], in_use))

        deploy(*logins[1], "Keep")
        deploy(*logins[2], "Revoke")

        self.assertEqual([logs_in(*login) for login in logins], [False, False, True])
        self.assertEqual(sql("SELECT rolconnlimit FROM pg_roles WHERE rolname = 'shop_0000002'"), "7")
        self.assertNotRegex(run("cat", "/tmp/log").stdout, "password [0-2]|SCRAM")

    def test_databases_outside_the_spec_share_what_is_left(self):
        shares = SHARES | {"others_together": 45}
        limits = lambda: sql("SELECT string_agg(rolconnlimit::text, ' ' ORDER BY rolname) FROM pg_roles WHERE rolname ~ '^(shop|extra_.)$'")
        for name in ["shop", "extra_a", "extra_b"]:
            ask({"create": dict(database=name, password="p", shares=shares)})
        self.assertEqual(limits(), "20 20 7")

        ask({"create": dict(database="extra_c", password="p", shares=shares)})
        self.assertEqual(limits(), "15 15 15 7")

        ask({"drop": ["extra_c", shares]})
        self.assertEqual(limits(), "20 20 7")

        # Those of a restore, which a deploy may have overtaken, are only for a login without a limit.
        sql("ALTER ROLE extra_b CONNECTION LIMIT -1")
        ask({"limit-logins": {"named": {"shop": 9}, "others": 11, "may_be_old": True}})
        self.assertEqual(limits(), "20 11 7")

    def test_supabases_owner_cannot_weaken_passwords_or_hide_tables(self):
        ensure = {"ensure-supabase": {"logins": [["authenticator", "secret"]]}}
        ask(ensure)
        owner = ask({"stand-in": dict(database="supabase", preferred=None)})
        sql("""ALTER DATABASE supabase SET password_encryption = md5; ALTER DATABASE supabase SET scram_iterations = 1;
            CREATE SCHEMA api; CREATE SCHEMA private; GRANT USAGE ON SCHEMA api, private TO anon;
            CREATE TABLE api.open (); CREATE TABLE private.closed (); CREATE TABLE public.twin (); CREATE TABLE public.ungranted ();
            GRANT ALL ON api.open, private.closed, public.twin TO anon""", database="supabase", role=owner)

        ask(ensure)

        self.assertRegex(sql("SELECT rolpassword FROM pg_authid WHERE rolname = 'authenticator'"), r"^SCRAM-SHA-256\$4096:")
        self.assertEqual([found["name"] for found in ask({"open-objects": ["public", "api"]})], ["api.open", "twin"])
        self.assertEqual(sql(f"SELECT rolconnlimit FROM pg_roles WHERE rolname = '{owner}'"), "10")


unittest.main()
