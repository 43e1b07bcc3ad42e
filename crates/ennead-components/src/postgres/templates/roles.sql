\set ON_ERROR_STOP on
\set QUIET off
-- What pgBackRest needs, and no more: backup nodes can make it run any query.
SELECT 'CREATE ROLE "{{ backup }}" LOGIN CONNECTION LIMIT 10 IN ROLE pg_read_all_settings, pg_checkpoint;
    GRANT EXECUTE ON FUNCTION pg_backup_start, pg_backup_stop, pg_create_restore_point, pg_switch_wal TO "{{ backup }}"'
WHERE to_regrole('"{{ backup }}"') IS NULL \gexec
SELECT 'CREATE EXTENSION pg_stat_statements SCHEMA public; REVOKE ALL ON public.pg_stat_statements FROM PUBLIC' WHERE to_regclass('public.pg_stat_statements') IS NULL \gexec
-- What the workers' poolers need, and no more.
SELECT $sql$CREATE ROLE "{{ worker }}" LOGIN;
    CREATE FUNCTION {{ POOLER }}.application(login text) RETURNS TABLE (name text, password text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog AS $$
        SELECT rolname::text, rolpassword FROM pg_authid
        WHERE rolname = login AND rolname ~ '^{{ APP }}$|_[0-9a-f]{ {{- LOGIN_DIGITS -}} }$' AND rolcanlogin AND NOT rolsuper AND NOT rolreplication
    $$;
    REVOKE ALL ON FUNCTION {{ POOLER }}.application FROM PUBLIC;
    GRANT USAGE ON SCHEMA {{ POOLER }} TO "{{ worker }}";
    GRANT EXECUTE ON FUNCTION {{ POOLER }}.application TO "{{ worker }}"$sql$
WHERE to_regrole('"{{ worker }}"') IS NULL \gexec
