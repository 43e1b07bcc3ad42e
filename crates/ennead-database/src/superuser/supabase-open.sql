-- What the public key reaches past row-level security or past grants on columns, in the schemas of the JSON array $1.
WITH exposed AS (
    SELECT oid FROM pg_namespace WHERE nspname IN (SELECT json_array_elements_text($1::json)) AND has_schema_privilege('anon', oid, 'USAGE'))
SELECT kind, left(regexp_replace(regexp_replace(name, '^public[.]', ''), '[[:cntrl:]]', '?', 'g'), 500) AS name FROM (
    SELECT oid, CASE relkind WHEN 'v' THEN 'view' WHEN 'm' THEN 'materialized_view' ELSE 'table' END AS kind, oid::regclass::text AS name
    FROM pg_class WHERE relnamespace IN (TABLE exposed) AND relkind IN ('r', 'p', 'v', 'm') AND NOT relrowsecurity
        AND NOT EXISTS (SELECT FROM pg_options_to_table(reloptions) WHERE option_name = 'security_invoker' AND option_value ~* '^(t|on|y|1)')
        AND (has_table_privilege('anon', oid, 'DELETE') OR has_any_column_privilege('anon', oid, 'SELECT, INSERT, UPDATE'))
    UNION ALL
    SELECT oid, 'function', oid::regprocedure::text FROM pg_proc
    WHERE pronamespace IN (TABLE exposed) AND prosecdef AND prorettype <> 'trigger'::regtype AND has_function_privilege('anon', oid, 'EXECUTE')
    UNION
    SELECT oid, 'columns', oid::regclass::text FROM pg_class JOIN pg_attribute ON attrelid = oid AND NOT attisdropped, aclexplode(attacl)
    WHERE relnamespace IN (TABLE exposed) AND grantee IN ('anon'::regrole, 'authenticated'::regrole) AND has_table_privilege(grantee, oid, privilege_type)
) found WHERE NOT EXISTS (SELECT FROM pg_depend WHERE objid = found.oid AND deptype = 'e') ORDER BY 2
