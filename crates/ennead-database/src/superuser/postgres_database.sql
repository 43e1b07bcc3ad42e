-- Cleans the database `postgres`, and opens it. This is one transaction.
DO $$
DECLARE
  object text;
BEGIN
  -- This is the last thing that the platform's database gets.
  IF NOT has_database_privilege('ennead-pooler', 'ennead-platform', 'CONNECT') THEN
    RAISE 'the database ennead-platform is not complete: run `ennead up`';
  END IF;

  -- What a restored backup of an earlier version has here.
  DROP SCHEMA IF EXISTS pooler CASCADE;
  BEGIN
    DROP EXTENSION IF EXISTS pg_stat_statements;
  EXCEPTION WHEN dependent_objects_still_exist THEN
    -- An operator's view needs it. Its schema is closed below.
  END;
  REVOKE ALL ON FUNCTION pg_backup_start, pg_backup_stop, pg_create_restore_point, pg_switch_wal FROM "ennead-backup";

  -- Privileges, because a session can override `default_transaction_read_only`.
  REVOKE CREATE, TEMPORARY ON DATABASE postgres FROM PUBLIC;
  -- It would allow LOCK, and Patroni reads this view.
  REVOKE UPDATE ON pg_catalog.pg_settings FROM PUBLIC;
  -- An operator may have left functions here, which everybody can call by default.
  FOR object IN SELECT oid::regnamespace FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$)' LOOP
    EXECUTE format('REVOKE ALL ON SCHEMA %s FROM PUBLIC', object);
  END LOOP;
  FOR object IN SELECT oid::regprocedure FROM pg_proc
    WHERE pronamespace = 'pg_catalog'::regnamespace AND proname ~ '^(lo_|loread$|lowrite$|pg_logical_emit_message$)'
  LOOP
    EXECUTE format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', object);
  END LOOP;
END $$;

-- Some commands need no privilege, such as ALTER DEFAULT PRIVILEGES. Others, such as CREATE RULE, wait for an exclusive lock
-- before they check privileges, and Patroni's queries would wait behind them.
CREATE SCHEMA IF NOT EXISTS ennead;
CREATE OR REPLACE FUNCTION ennead.refuse() RETURNS event_trigger LANGUAGE plpgsql SET search_path = pg_catalog AS $$
BEGIN
  IF current_setting('is_superuser') <> 'on' THEN
    RAISE insufficient_privilege USING MESSAGE = 'nothing can be written in the database postgres',
      HINT = 'Connect to the application''s own database.';
  END IF;
END $$;
DROP EVENT TRIGGER IF EXISTS ennead_refuse;
CREATE EVENT TRIGGER ennead_refuse ON ddl_command_start EXECUTE FUNCTION ennead.refuse();
-- Some owners may set `session_replication_role`.
ALTER EVENT TRIGGER ennead_refuse ENABLE ALWAYS;

CREATE ROLE "ennead-guests";
