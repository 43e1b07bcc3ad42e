"""What PostgreSQL's log says about people, audited tables, locks and connection limits, with the platform's settings."""

import json
import re
import unittest
from pathlib import Path

from support import LOG, ask, output, psql, sql, start, wait_until

SHARES = {"named": {}, "others": 3}
APP = {"role": "shop_1234567", "database": "shop"}


def logged(pattern):
    return re.findall(pattern, LOG.read_text())


def login(name, writes=False):
    ask(
        {
            "open-tunnel": {
                "database": "shop",
                "role": name,
                "password": "hunter2",
                "writes": writes,
                "until": "infinity",
            }
        }
    )
    return {"role": name, "database": "shop"}


def setUpModule():
    nodes = json.loads(Path("/srv/files.json").read_text()).values()
    config = next(it["/etc/patroni/config.yml"] for it in nodes if "/etc/patroni/config.yml" in it)
    settings = re.findall(
        r"^    ((?:pgaudit|ennead)\.\w+|log_line_prefix|shared_preload_libraries): (.*)", config, re.MULTILINE
    )
    output("ip", "link", "set", "lo", "up", user="root")
    output("initdb", "--no-sync", "--auth=trust", "/tmp/data")
    with open("/tmp/data/postgresql.conf", "a") as file:
        file.writelines(f"{name} = {value}\n" for name, value in [*settings, ("unix_socket_directories", "'/tmp'")])
    LOG.touch(0o666)
    LOG.chmod(0o666)
    output("pg_ctl", "-D", "/tmp/data", "-l", LOG, "-o", "-c fsync=off", "start")
    sql(Path("/srv/roles.sql").read_text(), "-h", "/tmp")

    logins = {"login": APP["role"], "migrator": "shop_migrate", "password": "hunter2", "old_password": "Revoke"}
    ask({"ensure-application": [{"database": "shop", "order": "platform", **logins}, SHARES]})
    start("ennead", "node", "database", "/tmp", stdin='"keep-slots"')


def as_(who, text, *arguments, **options):
    return psql(text, "-h", "/tmp", *arguments, **who, **options)


class Tests(unittest.TestCase):
    def tearDown(self):
        self.assertEqual(logged(".*hunter2.*"), [])

    def session(self, name, text):
        argv = ["psql", "-h", "/tmp", "-U", APP["role"], "shop", "-c", text]
        process = start(*argv, env={"PGAPPNAME": name})
        self.addCleanup(process.wait)
        self.addCleanup(
            sql,
            f"SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE application_name = '{name}'",
            "-h",
            "/tmp",
        )
        running = (
            f"SELECT FROM pg_stat_activity WHERE application_name = '{name}' AND wait_event_type IN ('Lock', 'Timeout')"
        )
        wait_until("it runs", lambda: sql(f"SELECT EXISTS ({running})", "-h", "/tmp") == "t")

    def test_a_person_reads_later_tables_under_her_name_until_she_is_removed(self):
        anna = login("anna-login")
        as_(APP, "CREATE SCHEMA later; CREATE TABLE later.deals (id int)")
        as_(anna, "SELECT * FROM later.deals WHERE id::text = $1 \\bind hunter2 \\g")
        self.assertTrue(logged(r"anna-login@shop .*AUDIT: .*READ,SELECT,TABLE,later.deals"))
        self.assertTrue(logged(r"shop_1234567@shop .*AUDIT: .*DDL,CREATE TABLE"))

        for text in ["SET pgaudit.log = none", "BEGIN READ WRITE; INSERT INTO later.deals VALUES (1)"]:
            self.assertIn("permission denied", as_(anna, text, check=False).stderr)
        as_(anna, "ALTER ROLE CURRENT_USER RESET ALL", env={"PGOPTIONS": "-c default_transaction_read_only=off"})
        as_(anna, "SELECT 'still'")
        self.assertTrue(logged("anna-login@shop .*still"))

        ask({"close-tunnel": {"database": "shop", "roles": "tunnels"}})
        sql("CREATE DATABASE restored OWNER shop TEMPLATE template0", "-h", "/tmp")
        as_({"database": "restored"}, "SET ROLE shop; CREATE TABLE public.earlier ()")
        ask({"swap-restored": {"restored": "restored", "name": "shop", "keep_as": "kept", "owner": "shop"}})
        self.addCleanup(
            ask, {"swap-restored": {"restored": "kept", "name": "shop", "keep_as": "restored", "owner": "shop"}}
        )
        as_(anna, "TABLE earlier")

        ask({"close-tunnel": {"database": "shop", "roles": {"named": "anna-login"}}})
        self.assertIn("does not exist", as_(anna, "SELECT", check=False).stderr)

    def test_an_operator_is_named_and_no_password_is(self):
        operator = {"role": ask({"stand-in": {"database": "shop", "preferred": None}}), "database": "shop"}
        env = {"PGOPTIONS": "-c pgaudit.log=all,-function", "PGAPPNAME": "bert@laptop"}
        as_(operator, "SELECT 'asked'", env=env)
        self.assertTrue(logged(r"\[bert@laptop\] .*AUDIT: .*asked"))
        as_({}, "", "-c", "SELECT 1; CREATE ROLE carl PASSWORD 'hunter2'; COMMENT ON ROLE carl IS 'new'", env=env)
        as_({}, "DO $$ BEGIN ALTER ROLE carl PASSWORD 'hunter2'; END $$", env=env)
        self.assertTrue(logged("AUDIT: .*CREATE ROLE carl") and logged("AUDIT: .*ALTER ROLE carl"))

    def test_only_named_tables_are_audited_for_applications(self):
        as_(APP, "CREATE TABLE cards (id int); CREATE TABLE pages (id int)")
        wait_until(
            "a read is recorded", lambda: as_(APP, "TABLE cards; TABLE pages") and logged("AUDIT: OBJECT.*public.cards")
        )
        self.assertEqual(logged("READ.*public.pages"), [])

    def test_the_log_names_who_blocks_and_who_is_at_the_limit(self):
        as_(APP, "CREATE TABLE busy ()")
        self.session("report", "LOCK busy; SELECT pg_sleep(600)")
        self.session("web", "TABLE busy")
        wait_until("the lock is named", lambda: logged("a lock holds up web, blocked by report .*LOCK busy"))
        self.session("report", "SELECT pg_sleep(600)")
        wait_until(
            "the limit is named",
            lambda: logged("shop_1234567 is at its limit of 3 connections, of which report has most"),
        )
        self.assertEqual(len(logged("a lock holds up")), 1)


unittest.main()
