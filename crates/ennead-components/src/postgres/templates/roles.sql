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
-- The owner of a database can change its settings, and a role's own override those. With the owner's search path, sessions of the
-- superuser, such as the scheduler of pg_cron, would run the owner's operators. The others change what a statement means, or stop it.
SELECT format('ALTER ROLE postgres SET %s = %L', name, value) FROM (VALUES
    ('search_path', 'pg_catalog'), ('role', 'none'), ('client_encoding', 'UTF8'),
    ('standard_conforming_strings', 'on'), ('backslash_quote', 'safe_encoding'), ('array_nulls', 'on'), ('transform_null_equals', 'off'),
    ('quote_all_identifiers', 'off'), ('DateStyle', 'ISO'), ('IntervalStyle', 'postgres'), ('row_security', 'on'),
    ('default_table_access_method', 'heap'), ('synchronous_commit', 'on'), ('exit_on_error', 'off'), ('session_replication_role', 'origin'),
    ('default_transaction_read_only', 'off'), ('default_transaction_isolation', 'read committed'),
    ('statement_timeout', '0'), ('lock_timeout', '0'), ('transaction_timeout', '0'), ('idle_session_timeout', '0'),
    ('idle_in_transaction_session_timeout', '0'), ('password_encryption', 'scram-sha-256'), ('scram_iterations', '4096')) pinned (name, value)
WHERE NOT EXISTS (SELECT FROM pg_roles, unnest(rolconfig) own WHERE rolname = 'postgres' AND starts_with(own, name || '=')) \gexec
-- A library that does not exist would end the login. Only this form stores an empty list.
SELECT 'ALTER ROLE postgres SET local_preload_libraries FROM CURRENT'
WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'postgres' AND 'local_preload_libraries=' = ANY (rolconfig)) \gexec
-- Lets a logical reader pause. Replicas open no database, so they keep the server's short timeout, on which failover relies.
SELECT 'ALTER ROLE ALL SET wal_sender_timeout = ''5min'''
WHERE NOT EXISTS (SELECT FROM pg_db_role_setting WHERE (setdatabase, setrole) = (0, 0) AND 'wal_sender_timeout=5min' = ANY (setconfig)) \gexec
