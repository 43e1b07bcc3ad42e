\set ON_ERROR_STOP on
\set QUIET off
-- What pgBackRest needs, and no more: backup nodes can make it run any query.
SELECT 'CREATE ROLE "{{ backup }}" LOGIN CONNECTION LIMIT 10 IN ROLE pg_read_all_settings, pg_checkpoint;
    GRANT EXECUTE ON FUNCTION pg_backup_start, pg_backup_stop, pg_create_restore_point, pg_switch_wal TO "{{ backup }}"'
WHERE to_regrole('"{{ backup }}"') IS NULL \gexec
SELECT 'CREATE EXTENSION pg_stat_statements SCHEMA public; REVOKE ALL ON public.pg_stat_statements FROM PUBLIC' WHERE to_regclass('public.pg_stat_statements') IS NULL \gexec
-- The limits are those of roles, because the owner of a database could lift the database's own.
WITH databases AS (SELECT datname, pg_get_userbyid(datdba) = datname AS is_owned FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1')),
share AS (SELECT greatest({{ connections }} / greatest(count(*), 1), 1) AS connections FROM databases WHERE datname <> '{{ app }}'),
wanted AS (
    SELECT rolname, rolconnlimit, CASE WHEN rolname = datname || '_migrate' THEN 5 ELSE connections END AS connections
    FROM share, databases JOIN pg_roles
    ON is_owned AND starts_with(rolname, datname) AND substr(rolname, length(datname) + 1) ~ '^(|_migrate|_[0-9a-f]{ {{- digits -}} })$'
    OR datname = 'supabase' AND rolname IN ('authenticator', 'supabase_auth_admin', 'supabase_storage_admin'))
SELECT format('ALTER ROLE %I CONNECTION LIMIT %s', rolname, connections) FROM wanted WHERE rolconnlimit <> connections \gexec
