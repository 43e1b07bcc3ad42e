"""Acts as the clients of a Supabase project that grants only what they need."""
import json
import unittest
from pathlib import Path

from supabase_database import deploy, run, send, sql, start

ATTACKS = [
    ("anon", "SELECT email FROM profiles"), ("authenticated", "UPDATE profiles SET is_admin = true"),
    ("anon", "DELETE FROM tokens"), ("anon", "SELECT all_emails()"),
]
GRANTED = [
    ("anon", "TABLE prices"), ("authenticated", "INSERT INTO prices (cents) VALUES (1)"),
    ("authenticated", "UPDATE profiles SET name = 'Ann' WHERE id = 1"), ("service_role", "SELECT all_emails() FROM tokens"),
]


def script(name):
    return sql(f"\\i /srv/{name}.sql")


def allowed():
    def passes(role, statement):
        error = run("psql", "-Xq", "-U", "postgres", "supabase", "-c", f"SET ROLE {role}; {statement}", check=False).stderr
        assert not error or "permission denied" in error, error
        return not error
    return [attempt for attempt in ATTACKS + GRANTED if passes(*attempt)]


def compare(query="SELECT statement FROM wider ORDER BY name, client, step"):
    grants = Path("/srv/grants.json").read_text()
    return sql(f"BEGIN; SET ennead.grants = :'grants';\n\\i /srv/wider.sql\n{query}; ROLLBACK", "-v", f"grants={grants}")


def overridden_columns():
    found = send({"open-objects": ["public"]}).stdout
    return [it["name"] for it in json.loads(found) if it["kind"] == "columns"]


class Grants(unittest.TestCase):
    def tearDown(self):
        sql("DROP TABLE prices, profiles, tokens; DROP FUNCTION all_emails")
        script("close")
        script("reopen")

    def test_a_new_project_is_closed(self):
        self.assertEqual([script("close"), script("close")], ["changed", ""])
        deploy()
        self.assertEqual((script("has-tables"), sql("TABLE supabase_migrations.ennead_closed")), ("f", "f"))

        script("migrations")

        self.assertEqual((allowed(), compare()), (GRANTED, ""))

    def test_a_running_project_keeps_its_grants_until_they_are_narrowed(self):
        script("migrations")
        script("close")
        narrowing = compare()
        self.assertEqual((allowed(), overridden_columns()), (ATTACKS + GRANTED, ["profiles"]))
        self.assertEqual((compare("TABLE unclear"), sql("TABLE supabase_migrations.ennead_closed")), ("202_computed.sql", "t"))

        sql(narrowing)

        self.assertEqual((allowed(), compare(), overridden_columns()), (GRANTED, "", []))

    def test_what_a_migration_has_closed_is_not_opened(self):
        for kind in ["TABLES", "FUNCTIONS"]:
            sql(f"ALTER DEFAULT PRIVILEGES IN SCHEMA public REVOKE ALL ON {kind} FROM anon, authenticated")

        script("reopen")
        script("migrations")

        self.assertEqual(allowed(), GRANTED)


def readable_by_anyone(owner):
    sql("CREATE TABLE public.made ()", role=owner)
    answer = sql("SELECT has_table_privilege('anon', 'made', 'SELECT')")
    sql("DROP TABLE public.made", role=owner)
    return answer == "t"


start(is_open=False)
assert not readable_by_anyone("as-supabase") and not readable_by_anyone("postgres"), "a new database is open"
script("reopen")
sql("ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO anon", role="postgres")
deploy()
assert readable_by_anyone("as-supabase") and not readable_by_anyone("postgres"), "a project opens only its own tables"
unittest.main()
