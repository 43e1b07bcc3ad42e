-- Undoes close.sql if that has run, and then prints a line. Otherwise, it would give back what a migration has revoked.
SET search_path = ''; SET client_min_messages = error;
DO $$ BEGIN IF to_regclass('supabase_migrations.ennead_closed') IS NOT NULL AND to_regnamespace('public') IS NOT NULL THEN
  DROP TABLE supabase_migrations.ennead_closed;
  ALTER DEFAULT PRIVILEGES FOR ROLE supabase IN SCHEMA public GRANT ALL ON TABLES TO anon, authenticated, service_role;
  ALTER DEFAULT PRIVILEGES FOR ROLE supabase IN SCHEMA public GRANT ALL ON SEQUENCES TO anon, authenticated, service_role;
  ALTER DEFAULT PRIVILEGES FOR ROLE supabase IN SCHEMA public GRANT ALL ON FUNCTIONS TO anon, authenticated, service_role;
  SET ennead.changed = 'yes';
END IF; END $$;
SELECT 'changed' WHERE current_setting('ennead.changed', true) = 'yes';
