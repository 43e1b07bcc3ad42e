\set ON_ERROR_STOP on
-- Closed at first, because every role may connect to a new database.
SELECT 'CREATE DATABASE "{{ PLATFORM }}" TEMPLATE template0 ALLOW_CONNECTIONS false'
WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = '{{ PLATFORM }}') \gexec
SELECT 'REVOKE ALL ON DATABASE "{{ PLATFORM }}" FROM PUBLIC; ALTER DATABASE "{{ PLATFORM }}" ALLOW_CONNECTIONS true'
FROM pg_database WHERE datname = '{{ PLATFORM }}' AND NOT datallowconn \gexec
\connect {{ PLATFORM }}
\set QUIET off
SELECT 'CREATE ROLE "{{ backup }}" LOGIN CONNECTION LIMIT 10 IN ROLE pg_read_all_settings, pg_checkpoint'
WHERE to_regrole('"{{ backup }}"') IS NULL \gexec
SELECT format('CREATE ROLE %I LOGIN', name) FROM unnest(ARRAY['{{ POOLER }}', '{{ worker }}']) name
WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = name) \gexec
-- One transaction, so a role that can connect finds everything.
SELECT $sql$CREATE EXTENSION pg_stat_statements SCHEMA public;
    REVOKE ALL ON public.pg_stat_statements FROM PUBLIC;

    -- What pgBackRest needs, and no more: backup nodes can make it run any query.
    GRANT EXECUTE ON FUNCTION pg_backup_start, pg_backup_stop, pg_create_restore_point, pg_switch_wal TO "{{ backup }}";

    CREATE SCHEMA {{ POOLER }};
    CREATE FUNCTION {{ POOLER }}.lookup(login text) RETURNS TABLE (name text, password text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog AS $$
        SELECT rolname::text, rolpassword FROM pg_authid
        WHERE rolname = login AND rolcanlogin AND NOT rolsuper AND NOT rolreplication
            AND rolname NOT IN ('{{ reserved|join("', '") }}') AND (rolvaliduntil IS NULL OR rolvaliduntil > now())
    $$;
    -- What the workers' poolers need, and no more.
    CREATE FUNCTION {{ POOLER }}.application(login text) RETURNS TABLE (name text, password text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog AS $$
        SELECT rolname::text, rolpassword FROM pg_authid
        WHERE rolname = login AND rolname ~ '^{{ APP }}$|_[0-9a-f]{ {{- LOGIN_DIGITS -}} }$' AND rolcanlogin AND NOT rolsuper AND NOT rolreplication
    $$;
    REVOKE ALL ON FUNCTION {{ POOLER }}.lookup, {{ POOLER }}.application FROM PUBLIC;
    GRANT USAGE ON SCHEMA {{ POOLER }} TO {{ POOLER }}, "{{ worker }}";
    GRANT EXECUTE ON FUNCTION {{ POOLER }}.lookup TO {{ POOLER }};
    GRANT EXECUTE ON FUNCTION {{ POOLER }}.application TO "{{ worker }}";

    -- Root on a worker can log in here, and must neither hold up the superuser nor fill the disk.
    REVOKE UPDATE ON pg_catalog.pg_settings FROM PUBLIC;
    DO $$ DECLARE name regprocedure; BEGIN
        FOR name IN SELECT oid FROM pg_proc WHERE proname ~ '^(pg_(try_)?advisory_(xact_)?lock|lo_|lowrite$|pg_logical_emit_message$)' LOOP
            EXECUTE format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', name);
        END LOOP;
    END $$;
    GRANT EXECUTE ON FUNCTION pg_try_advisory_lock(bigint) TO "{{ backup }}";

    GRANT CONNECT ON DATABASE "{{ PLATFORM }}" TO "{{ backup }}", {{ POOLER }}, "{{ worker }}"$sql$
WHERE to_regnamespace('{{ POOLER }}') IS NULL \gexec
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
