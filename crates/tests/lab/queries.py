"""The SQL of `ennead database queries`, and the exporter's metrics of queries, on a real PostgreSQL."""
import json
import os
import re
import subprocess
import unittest
from functools import partial
from urllib.request import urlopen

from support import output, wait_until

os.environ["PGHOST"] = "/tmp"
PLATFORM = "ennead-platform"
wait_until = partial(wait_until, ignore=[OSError], explain=lambda: report())


def psql(text, role="shop", database="shop"):
    return ["psql", "-XqAt", "-U", role, "-d", database, "-c", text]


def report(**variables):
    with open("/srv/queries.sql") as file:
        return json.loads(output(*psql(file.read(), "postgres", PLATFORM), env=variables))


def setUpModule():
    output("ip", "link", "set", "lo", "up", user="root")
    output("initdb", "--no-sync", "--auth=trust", "/tmp/data")
    output("pg_ctl", "-D", "/tmp/data", "-l", "/tmp/log", "-o", "-k /tmp -c fsync=off -c shared_preload_libraries=pg_stat_statements", "start")
    for text in ["CREATE ROLE shop LOGIN", "CREATE DATABASE shop OWNER shop", f'CREATE DATABASE "{PLATFORM}"', "ALTER ROLE postgres SET search_path = pg_catalog"]:
        output(*psql(text, "postgres", "postgres"))
    output(*psql("CREATE EXTENSION pg_stat_statements SCHEMA public; REVOKE ALL ON public.pg_stat_statements FROM PUBLIC", "postgres", PLATFORM))

    for value in ["secret-1", "secret-2"]:
        output(*psql(f"SELECT '{value}', pg_sleep(0.6)"))
    output(*psql("SELECT generate_series(1, 3)"))
    output(*psql("SELECT pg_sleep(1.3)", "postgres"))


class Tests(unittest.TestCase):
    def start(self, argv, **options):
        process = subprocess.Popen(argv, user="postgres", cwd="/tmp", stdout=subprocess.DEVNULL, text=True, **options)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def test_the_heaviest_query_of_an_application_comes_first_and_an_id_finds_another(self):
        first, *others = report()["queries"]
        self.assertEqual((first["text"], first["calls"], first["rows"]), ("SELECT $1, pg_sleep($2)", 2, 2))
        self.assertAlmostEqual(first["mean_ms"], first["total_ms"] / 2)
        self.assertEqual(report(PGOPTIONS=f"-c ennead.query={others[0]['id']}")["queries"], others[:1])

    def test_an_idle_blocker_comes_first_and_no_password_is_shown(self):
        blocker = self.start(psql("")[:-2], stdin=subprocess.PIPE)
        print("SELECT pg_advisory_lock(1);", file=blocker.stdin, flush=True)
        wait_until("the lock is taken", lambda: output(*psql("SELECT 1 FROM pg_locks WHERE locktype = 'advisory'")))
        self.start(psql("SELECT pg_advisory_lock(1); ALTER ROLE shop PASSWORD 'secret'"))

        wait_until("a session waits", lambda: any(it["blocked_by"] for it in report()["sessions"]))
        first, second = [it for it in report()["sessions"] if it["user"] == "shop"]
        self.assertEqual((first["state"], second["blocked_by"]), ("idle", [first["pid"]]))
        self.assertNotIn("secret", second["text"])

    def test_the_metrics_have_the_id_of_the_slow_query_and_no_text(self):
        login = f"host=/tmp user=postgres dbname={PLATFORM} role=pg_monitor"
        self.start(["prometheus-postgres-exporter", "--extend.query-path=/srv/exporter.yml"], env=os.environ | {"DATA_SOURCE_NAME": login})
        metrics = wait_until("the exporter answers", lambda: urlopen("http://127.0.0.1:9187/metrics").read().decode())

        labels = f'{{datname="shop",queryid="{report()["queries"][0]["id"]}",server="/tmp:5432"}}'
        series = dict(re.findall(r"^pg_query_(\S+) (.*)", metrics, re.M))
        self.assertEqual(set(series), {f"calls_total{labels}", f"seconds_total{labels}"})
        self.assertEqual(series[f"calls_total{labels}"], "2")
        self.assertNotIn("secret", metrics)
        self.assertIn("\npg_stat_activity_max_tx_duration{", metrics)


unittest.main()
