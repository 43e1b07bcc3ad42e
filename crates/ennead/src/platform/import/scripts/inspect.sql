-- Prints what an import needs to know about its source. `source.rs` reads it.
SELECT 'extension', extname, nspname FROM pg_extension JOIN pg_namespace n ON n.oid = extnamespace WHERE extname <> 'plpgsql' ORDER BY pg_extension.oid;
SELECT DISTINCT 'locale', collcollate FROM pg_attribute JOIN pg_collation c ON c.oid = attcollation WHERE collprovider = 'c' AND collcollate <> '';
SELECT DISTINCT 'role', unnest(roles) FROM pg_policies WHERE schemaname <> 'cron';
SELECT 'closed' FROM pg_namespace WHERE nspname = 'ennead_moved';
SELECT 'no-app-role' WHERE :'app_role' NOT IN (SELECT rolname FROM pg_roles UNION SELECT '');
SELECT DISTINCT 'setting', split_part(unnest(setconfig), '=', 1) FROM pg_db_role_setting
WHERE setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()));
SELECT DISTINCT 'role-with-settings', rolname FROM pg_db_role_setting JOIN pg_roles r ON r.oid = setrole, pg_database d
WHERE datname = current_database() AND r.oid <> datdba AND rolcanlogin AND (setdatabase = d.oid
    OR setdatabase = 0 AND (rolname = session_user OR EXISTS (SELECT FROM pg_shdepend WHERE refobjid = r.oid AND d.oid IN (dbid, objid))));

SELECT coalesce(array_agg(c.oid), '{}') AS tables FROM pg_class c WHERE relkind IN ('r', 'p') AND relpersistence <> 't' AND c.oid >= 16384
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e') \gset
-- A subscription would copy only the rows that the user sees, without an error.
SELECT 'hidden', oid::regclass FROM pg_class WHERE oid = ANY (:'tables') AND row_security_active(oid);
SELECT 'secured', oid::regclass FROM pg_class c WHERE oid = ANY (:'tables') AND relrowsecurity
    AND (NOT relforcerowsecurity OR EXISTS (SELECT FROM pg_policy, unnest(polroles) role WHERE polrelid = c.oid AND role <> 0));

\if :is_server
SELECT 'bytes', pg_database_size(current_database());
SELECT 'version', current_setting('server_version_num')::int / 10000;
SELECT 'order', coalesce(it->>'datlocprovider', 'c'), coalesce(it->>'datlocale', it->>'daticulocale', it->>'datcollate'), it->>'datctype'
FROM (SELECT to_json(d) AS it FROM pg_database d WHERE datname = current_database()) own;

SELECT 'no-follow', 'its wal_level is not logical' WHERE current_setting('wal_level') <> 'logical';
SELECT 'no-follow', 'the user may not replicate' FROM pg_roles WHERE rolname = current_user AND NOT rolsuper AND NOT rolreplication
    AND NOT coalesce(pg_has_role(to_regrole('rds_replication'), 'member'), false);
SELECT 'no-follow', format('the user does not own %s', oid::regclass) FROM pg_class WHERE oid = ANY (:'tables') AND NOT pg_has_role(relowner, 'usage') LIMIT 1;
SELECT 'keyless', oid::regclass FROM pg_class c
WHERE oid = ANY (:'tables') AND relkind = 'r' AND relpersistence = 'p' AND relreplident NOT IN ('f', 'i')
    AND NOT (relreplident = 'd' AND EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND indimmediate));
-- Without a key, a changed row is found by comparing all columns, as DISTINCT does. Types such as json cannot be compared.
SET ennead.incomparable = '';
SELECT format('DO %L', format('BEGIN EXECUTE %L; EXCEPTION WHEN undefined_function THEN PERFORM set_config(%2$L, current_setting(%2$L) || %3$L, false); END',
    format('EXPLAIN SELECT DISTINCT * FROM %s', oid::regclass), 'ennead.incomparable', oid || ' '))
FROM pg_class c WHERE oid = ANY (:'tables') AND relkind = 'r' AND relpersistence = 'p' AND relreplident = 'f'
    AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND indimmediate) \gexec
SELECT 'incomparable', unnest(string_to_array(rtrim(current_setting('ennead.incomparable')), ' '))::oid::regclass;
\endif
