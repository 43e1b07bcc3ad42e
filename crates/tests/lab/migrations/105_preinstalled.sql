-- Supabase has these from the start, whether or not a migration creates them.
ALTER EXTENSION supabase_vault UPDATE;
ALTER EXTENSION "pgcrypto" UPDATE TO '1.3';
DROP EXTENSION pg_graphql;
DO $$ BEGIN DROP EXTENSION "pg_graphql" CASCADE; END $$;
ALTER EXTENSION pg_graphql UPDATE;
-- The dashboard's advisor leaves this in dumps.
CREATE EXTENSION IF NOT EXISTS "index_advisor" WITH SCHEMA "extensions";
