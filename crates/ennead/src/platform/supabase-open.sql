-- Prints, as lines of JSON, what the public key reaches past row-level security.
SELECT json_build_object('kind', kind, 'name', name) FROM (
    SELECT oid, CASE relkind WHEN 'v' THEN 'view' WHEN 'm' THEN 'materialized_view' ELSE 'table' END AS kind, format('%I', relname) AS name
    FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'p', 'v', 'm') AND NOT relrowsecurity
        AND NOT EXISTS (SELECT FROM pg_options_to_table(reloptions) WHERE option_name = 'security_invoker' AND option_value ~* '^(t|on|y|1)')
        AND (has_table_privilege('anon', oid, 'DELETE') OR has_any_column_privilege('anon', oid, 'SELECT, INSERT, UPDATE'))
    UNION ALL
    SELECT oid, 'function', oid::regprocedure::text FROM pg_proc
    WHERE pronamespace = 'public'::regnamespace AND prosecdef AND prorettype <> 'trigger'::regtype AND has_function_privilege('anon', oid, 'EXECUTE')
) found WHERE NOT EXISTS (SELECT FROM pg_depend WHERE objid = found.oid AND deptype = 'e') ORDER BY name
