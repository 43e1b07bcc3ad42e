-- Prints what the application had at the source, and pg_restore does not bring: its settings, and the policies that applied to it.
SELECT d.oid AS database, coalesce((SELECT oid FROM pg_roles WHERE rolname = :'app_role'), datdba) AS role
FROM pg_database d WHERE datname = current_database() \gset
COPY (
    WITH settings AS (
        SELECT setdatabase, setrole, split_part(pair, '=', 1) AS name, substr(pair, strpos(pair, '=') + 1) AS value
        FROM pg_db_role_setting, unnest(setconfig) pair WHERE setdatabase IN (0, :database)),
    candidates AS (
        -- A role's setting overrides that of the database.
        SELECT name, value, 2 * (setrole <> 0)::int + (setdatabase <> 0)::int AS rank FROM settings
        WHERE setrole IN (0, :role) AND name <> 'default_transaction_read_only'
        UNION ALL
        SELECT name, reset_val, -1 FROM pg_settings
        WHERE :is_server AND name IN ('TimeZone', 'DateStyle', 'IntervalStyle', 'default_transaction_isolation', 'default_text_search_config', 'search_path')
            AND name NOT IN (SELECT name FROM settings WHERE pg_get_userbyid(setrole) = session_user)
        UNION ALL
        SELECT 'search_path', '"$user", public', -2)
    (SELECT DISTINCT ON (lower(name)) CASE WHEN rank < 0 THEN 'default' ELSE 'setting' END, name,
        -- The application has another name here, but its schema has not.
        CASE WHEN name = 'search_path' AND (NOT :is_server OR has_schema_privilege(:role, to_regnamespace(:role::regrole::text), 'usage'))
            AND to_regnamespace(:role::regrole::text) IS NOT NULL THEN replace(value, '"$user"', :role::regrole::text) ELSE value END
    FROM candidates ORDER BY lower(name), rank DESC)
    UNION ALL
    SELECT 'table', c.oid::regclass::text,
        CASE WHEN rolsuper OR rolbypassrls OR pg_has_role(r.oid, relowner, 'usage') AND NOT relforcerowsecurity THEN 'NO FORCE' ELSE 'FORCE' END
    FROM pg_class c, pg_roles r WHERE relrowsecurity AND rolname = :'app_role'
    UNION ALL
    SELECT DISTINCT 'policy', polrelid::regclass::text, polname::text FROM pg_policy, unnest(polroles) named, pg_roles r
    WHERE rolname = :'app_role' AND NOT rolsuper AND CASE WHEN named <> 0 THEN pg_has_role(r.oid, named, 'usage') END
) TO STDOUT;
