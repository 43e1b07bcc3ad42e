-- The event triggers of Supabase's database. They also fire in the script of a trusted extension,
-- which runs as the superuser. So their functions run as a role without rights.

DO $$ BEGIN
  IF to_regrole('supabase_event_triggers') IS NULL THEN
    CREATE ROLE supabase_event_triggers;
  END IF;
END $$;

-- Only a superuser can create a schema with this prefix, and pg_dump leaves it out. So neither the
-- owner nor a restored dump can put anything there.
SET LOCAL allow_system_table_mods = on;
CREATE SCHEMA IF NOT EXISTS pg_ennead;
RESET allow_system_table_mods;

-- These two make PostgREST reload the schema after changes that matter to clients.
CREATE OR REPLACE FUNCTION pg_ennead.reload_after_ddl() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  IF EXISTS (SELECT FROM pg_event_trigger_ddl_commands()
             WHERE coalesce(schema_name, '') NOT IN ('pg_temp', 'auth', 'storage')) THEN
    NOTIFY pgrst, 'reload schema';
  END IF;
END $$;
CREATE OR REPLACE FUNCTION pg_ennead.reload_after_drop() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  IF EXISTS (SELECT FROM pg_event_trigger_dropped_objects()
             WHERE NOT is_temporary AND coalesce(schema_name, '') NOT IN ('auth', 'storage')) THEN
    NOTIFY pgrst, 'reload schema';
  END IF;
END $$;

-- Whoever decodes the WAL evaluates row filters, and a filter can reach any function of the owner.
-- This covers all publications, because the owner can rename one.
CREATE OR REPLACE FUNCTION pg_ennead.refuse_row_filters() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  IF EXISTS (SELECT FROM pg_publication_rel WHERE prqual IS NOT NULL) THEN
    RAISE feature_not_supported USING MESSAGE = 'a publication in Supabase''s database cannot have a row filter',
      HINT = 'Hide the rows with a policy, and publish the table without WHERE.';
  END IF;
END $$;

ALTER FUNCTION pg_ennead.reload_after_ddl OWNER TO supabase_event_triggers;
ALTER FUNCTION pg_ennead.reload_after_drop OWNER TO supabase_event_triggers;
ALTER FUNCTION pg_ennead.refuse_row_filters OWNER TO supabase_event_triggers;

DO $$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_event_trigger WHERE evtname = 'ennead_reload_after_ddl') THEN
    CREATE EVENT TRIGGER ennead_reload_after_ddl ON ddl_command_end
      WHEN TAG IN ('CREATE SCHEMA', 'ALTER SCHEMA', 'CREATE TABLE', 'CREATE TABLE AS', 'SELECT INTO', 'ALTER TABLE',
        'CREATE FOREIGN TABLE', 'ALTER FOREIGN TABLE', 'CREATE VIEW', 'ALTER VIEW', 'CREATE MATERIALIZED VIEW',
        'ALTER MATERIALIZED VIEW', 'CREATE FUNCTION', 'ALTER FUNCTION', 'CREATE PROCEDURE', 'ALTER PROCEDURE',
        'CREATE TYPE', 'ALTER TYPE', 'CREATE TRIGGER', 'CREATE RULE', 'COMMENT')
      EXECUTE FUNCTION pg_ennead.reload_after_ddl();
    CREATE EVENT TRIGGER ennead_reload_after_drop ON sql_drop
      WHEN TAG IN ('DROP SCHEMA', 'DROP TABLE', 'DROP FOREIGN TABLE', 'DROP VIEW', 'DROP MATERIALIZED VIEW',
        'DROP FUNCTION', 'DROP PROCEDURE', 'DROP TYPE', 'DROP TRIGGER', 'DROP RULE')
      EXECUTE FUNCTION pg_ennead.reload_after_drop();
    -- Dumps lack the functions, and leave out whatever belongs to an extension. So never drop these
    -- functions with CASCADE: that would drop the extension.
    ALTER EXTENSION plpgsql ADD EVENT TRIGGER ennead_reload_after_ddl;
    ALTER EXTENSION plpgsql ADD EVENT TRIGGER ennead_reload_after_drop;
  END IF;

  IF NOT EXISTS (SELECT FROM pg_event_trigger WHERE evtname = 'ennead_refuse_row_filters') THEN
    CREATE EVENT TRIGGER ennead_refuse_row_filters ON ddl_command_end
      WHEN TAG IN ('CREATE PUBLICATION', 'ALTER PUBLICATION') EXECUTE FUNCTION pg_ennead.refuse_row_filters();
    -- The owner may set `session_replication_role`, which turns ordinary triggers off.
    ALTER EVENT TRIGGER ennead_refuse_row_filters ENABLE ALWAYS;
    ALTER EXTENSION plpgsql ADD EVENT TRIGGER ennead_refuse_row_filters;
  END IF;
END $$;
