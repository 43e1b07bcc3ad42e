-- Takes the clients' default privileges away, and prints a line if it has. It does so only once: as on Supabase, a migration may set its own.
SET search_path = ''; SET client_min_messages = error;
DO $$ BEGIN IF to_regclass('supabase_migrations.ennead_closed') IS NULL AND to_regnamespace('public') IS NOT NULL THEN
  CREATE SCHEMA IF NOT EXISTS supabase_migrations;
  -- Objects that are older keep their grants.
  CREATE TABLE supabase_migrations.ennead_closed AS
  SELECT EXISTS (SELECT FROM pg_depend WHERE (refclassid, refobjid) = ('pg_namespace'::regclass, to_regnamespace('public'))
    AND classid IN ('pg_class'::regclass, 'pg_proc'::regclass)) AS may_have_old_grants;

  ALTER DEFAULT PRIVILEGES FOR ROLE supabase IN SCHEMA public REVOKE ALL ON TABLES FROM anon, authenticated, service_role;
  -- Supabase leaves UPDATE too, so that a serial column needs no grant of its own.
  ALTER DEFAULT PRIVILEGES FOR ROLE supabase IN SCHEMA public REVOKE USAGE, SELECT ON SEQUENCES FROM anon, authenticated, service_role;
  ALTER DEFAULT PRIVILEGES FOR ROLE supabase IN SCHEMA public REVOKE ALL ON FUNCTIONS FROM anon, authenticated, service_role;
  SET ennead.changed = 'yes';
END IF; END $$;
SELECT 'changed' WHERE current_setting('ennead.changed', true) = 'yes';
