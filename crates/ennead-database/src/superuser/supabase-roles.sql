-- Creates the roles that Supabase's services expect. They may already exist, because they remain if the database is dropped.
DO $$
DECLARE name text;
BEGIN
  FOREACH name IN ARRAY ARRAY[
    'anon', 'authenticated', 'service_role', 'authenticator', 'supabase_auth_admin', 'supabase_storage_admin', 'supabase_webhooks',
    -- Only because dumps name them.
    'supabase_admin', 'supabase_functions_admin', 'supabase_read_only_user', 'supabase_realtime_admin', 'dashboard_user'
  ] LOOP
    IF to_regrole(name) IS NULL THEN
      EXECUTE format('CREATE ROLE %I NOINHERIT', name);
    END IF;
  END LOOP;

  IF NOT EXISTS (SELECT FROM pg_publication WHERE pubname = 'supabase_realtime') THEN
    CREATE PUBLICATION supabase_realtime;
    ALTER PUBLICATION supabase_realtime OWNER TO supabase;
  END IF;
END $$;
ALTER ROLE supabase_webhooks CONNECTION LIMIT 10;

-- Migrations of ordinary projects refer to the services' tables, and add triggers and policies to them.
GRANT supabase_auth_admin, supabase_storage_admin TO supabase;
-- Data is loaded without triggers. As on Supabase's own platform, the owner may turn them off for its session.
GRANT SET ON PARAMETER session_replication_role TO supabase;
