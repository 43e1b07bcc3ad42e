-- The statements for the rows of `read-rules.sql`, which $1 has as JSON. The application owns its tables here, so policies
-- reach it only if they are forced.
WITH rules AS (SELECT * FROM json_to_recordset($1::json) rules (kind text, name text, value text))
SELECT format('ALTER TABLE %s %s ROW LEVEL SECURITY', c.oid::regclass, CASE value WHEN 'FORCE' THEN 'FORCE' ELSE 'NO FORCE' END)
FROM rules JOIN pg_class c ON c.oid::regclass::text = name
WHERE kind = 'table' AND pg_has_role(relowner, 'usage') AND relforcerowsecurity <> (value = 'FORCE')
UNION ALL
SELECT format('ALTER POLICY %I ON %s TO %s, %I', polname, polrelid::regclass, array_to_string(polroles::regrole[], ', '), current_database())
FROM rules JOIN pg_policy ON polrelid::regclass::text = name AND polname = value
WHERE kind = 'policy' AND NOT polroles && ARRAY[0, quote_ident(current_database())::regrole::oid]
