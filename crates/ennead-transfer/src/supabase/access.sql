-- What opens an object to clients, or closes it, outside the schemas of the JSON array $1. The fact '' only says that it exists.
WITH clients AS (SELECT oid AS client, rolname FROM pg_roles WHERE rolname IN ('anon', 'authenticated')),
schemas AS (
    SELECT oid FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$)' AND nspname NOT IN (SELECT json_array_elements_text($1::json))),
of_extensions AS (SELECT objid FROM pg_depend WHERE deptype = 'e'),
-- A project also has policies on three tables of the services.
relations AS (
    SELECT oid, oid::regclass::text AS name, relkind, relnamespace, relrowsecurity, reloptions, relnamespace IN (TABLE schemas) AS is_own
    FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'm', 'f') AND oid NOT IN (TABLE of_extensions)
        AND (relnamespace IN (TABLE schemas) OR oid::regclass::text IN ('storage.objects', 'storage.buckets', 'realtime.messages'))),
reached AS (SELECT * FROM relations, clients WHERE is_own AND has_schema_privilege(client, relnamespace, 'USAGE')),
fields AS (SELECT attrelid AS oid, attnum, attname::text FROM pg_attribute WHERE attnum > 0 AND NOT attisdropped),
functions AS (
    SELECT oid, oid::regprocedure::text AS name, pronamespace, prosecdef FROM pg_proc
    WHERE pronamespace IN (TABLE schemas) AND oid NOT IN (TABLE of_extensions) AND prorettype <> 'trigger'::regtype)

SELECT name AS object, '' AS field, '' AS fact, true AS opens FROM relations
UNION ALL SELECT name, attname, '', true FROM relations JOIN fields USING (oid)
UNION ALL SELECT name, '', '', true FROM functions
UNION ALL SELECT name, attname, format('%s may %s', rolname, privilege), true
    FROM reached JOIN fields USING (oid), unnest('{SELECT,INSERT,UPDATE}'::text[]) privilege WHERE has_column_privilege(client, oid, attnum, privilege)
UNION ALL SELECT name, '', format('%s may DELETE', rolname), true FROM reached WHERE has_table_privilege(client, oid, 'DELETE')
UNION ALL SELECT name, '', format('%s may EXECUTE', rolname), true FROM functions, clients
    WHERE has_schema_privilege(client, pronamespace, 'USAGE') AND has_function_privilege(client, oid, 'EXECUTE')
UNION ALL SELECT name, '', 'SECURITY DEFINER', true FROM functions WHERE prosecdef
UNION ALL SELECT name, '', 'row-level security', false FROM relations WHERE relrowsecurity
UNION ALL SELECT name, '', 'security_invoker', false FROM relations, pg_options_to_table(reloptions)
    WHERE option_name = 'security_invoker' AND option_value ~* '^(t|on|y|1)'
-- A policy's name does not matter.
UNION ALL SELECT name, '', regexp_replace(concat('a ', lower(permissive), ' policy FOR ', cmd, ' TO ', rolname,
        ' USING (' || qual || ')', ' WITH CHECK (' || with_check || ')'), '\s*\n\s*', ' ', 'g'), permissive = 'PERMISSIVE'
    FROM relations JOIN pg_policies ON name = format('%I.%I', schemaname, tablename), clients
    WHERE 'public' = ANY (roles) OR EXISTS (SELECT FROM pg_roles r WHERE r.rolname = ANY (roles) AND pg_has_role(client, r.oid, 'USAGE'))
