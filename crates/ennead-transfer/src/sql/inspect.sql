-- What an import needs to know about any source, as `Facts`. $1 is the application's role, or empty.
WITH tables AS (
    SELECT c.* FROM pg_class c WHERE relkind IN ('r', 'p') AND relpersistence <> 't' AND c.oid >= 16384
        AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')),
secured AS (
    SELECT format('%s has row-level security', oid::regclass) FROM tables WHERE relrowsecurity
        AND (NOT relforcerowsecurity OR EXISTS (SELECT FROM pg_policy, unnest(polroles) role WHERE polrelid = tables.oid AND role <> 0))),
with_settings AS (
    SELECT format('the role %s has settings', rolname) FROM pg_db_role_setting JOIN pg_roles r ON r.oid = setrole, pg_database d
    WHERE datname = current_database() AND r.oid <> datdba AND rolcanlogin AND (setdatabase = d.oid
        OR setdatabase = 0 AND (rolname = session_user OR EXISTS (SELECT FROM pg_shdepend WHERE refobjid = r.oid AND d.oid IN (dbid, objid)))))
SELECT json_build_object(
    'extensions', ARRAY(SELECT json_build_object('name', extname, 'schema', nspname)
        FROM pg_extension JOIN pg_namespace n ON n.oid = extnamespace WHERE extname <> 'plpgsql' ORDER BY pg_extension.oid),
    'locales', ARRAY(SELECT DISTINCT collcollate FROM pg_attribute JOIN pg_collation c ON c.oid = attcollation WHERE collprovider = 'c' AND collcollate <> ''),
    'roles', ARRAY(SELECT DISTINCT rolname FROM pg_policy JOIN pg_roles r ON r.oid = ANY (polroles) WHERE polrelid IN (SELECT oid FROM tables)),
    'settings', ARRAY(SELECT DISTINCT split_part(unnest(setconfig), '=', 1) FROM pg_db_role_setting
        WHERE setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
        UNION SELECT split_part(unnest(proconfig), '=', 1) FROM pg_proc),
    'has_policies', EXISTS (TABLE secured),
    'depends_on_role', (TABLE secured UNION ALL TABLE with_settings LIMIT 1),
    'notes', ARRAY(
        SELECT format('Here, every switchover empties unlogged tables, and no backup has their rows: %s%s. `ALTER TABLE ... SET LOGGED` keeps them.',
            array_to_string((array_agg(name ORDER BY name))[:5], ', '), CASE WHEN count(*) > 5 THEN format(' and %s more', count(*) - 5) END)
        FROM (SELECT regexp_replace(oid::regclass::text, '[\x01-\x1f\x7f-\x9f]', '?', 'g') FROM tables WHERE relkind = 'r' AND relpersistence = 'u') unlogged (name)
        HAVING count(*) > 0),
    'no_import', ARRAY(
        SELECT 'the source has no such role as --app-role names' WHERE $1 NOT IN (SELECT rolname FROM pg_roles UNION SELECT '')
        UNION ALL
        -- A subscription would copy only the rows that the user sees, without an error.
        SELECT format('row-level security hides rows of %s from the source''s user: use one with BYPASSRLS', oid::regclass)
        FROM tables WHERE row_security_active(oid)
        UNION ALL
        (SELECT format('the source''s user may not read %s', oid::regclass) FROM pg_class c
        WHERE CASE WHEN oid IN (SELECT oid FROM tables) OR relkind IN ('S', 'm') AND relpersistence <> 't' THEN
            NOT has_table_privilege(oid, 'SELECT') OR NOT has_schema_privilege(relnamespace, 'USAGE') END
            AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e') LIMIT 5)))
