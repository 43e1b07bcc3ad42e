-- The first lines of `supabase db pull`, and what follows in a project from the dashboard.
\restrict 4ZkEyOfPgDump
SET statement_timeout = 0;
SELECT pg_catalog.set_config('search_path', '', false);
SET row_security = off;
CREATE EXTENSION IF NOT EXISTS "pg_net" WITH SCHEMA "extensions";
CREATE EXTENSION IF NOT EXISTS "pgsodium" WITH SCHEMA "pgsodium";
COMMENT ON SCHEMA "public" IS 'standard public schema';
CREATE EXTENSION IF NOT EXISTS "pg_graphql" WITH SCHEMA "graphql";
CREATE EXTENSION IF NOT EXISTS "pg_stat_statements" WITH SCHEMA "extensions";
COMMENT ON EXTENSION "pg_stat_statements" IS 'statistics';
CREATE EXTENSION IF NOT EXISTS "pgcrypto" WITH SCHEMA "extensions";
CREATE EXTENSION IF NOT EXISTS "pgjwt" WITH SCHEMA "extensions";
CREATE EXTENSION IF NOT EXISTS "supabase_vault" WITH SCHEMA "vault";
CREATE EXTENSION IF NOT EXISTS "uuid-ossp" WITH SCHEMA "extensions";

CREATE TABLE IF NOT EXISTS "public"."orders" ("id" integer);
ALTER TABLE "public"."orders" OWNER TO "postgres";
CREATE OR REPLACE TRIGGER "tell" AFTER INSERT ON "public"."orders" FOR EACH ROW
  EXECUTE FUNCTION "supabase_functions"."http_request"('http://shop:8000/orders', 'POST', '{"Key":"k"}', '{}', '60000');
ALTER PUBLICATION "supabase_realtime" OWNER TO "postgres";
ALTER PUBLICATION "supabase_realtime" ADD TABLE ONLY "public"."orders";
CREATE TRIGGER tr_check_filters BEFORE INSERT ON realtime.subscription FOR EACH ROW EXECUTE FUNCTION realtime.subscription_check_filters();
GRANT ALL ON TABLE "public"."orders" TO "anon";
CREATE TABLE "public"."closed" ();
DO $$ BEGIN ASSERT NOT has_table_privilege('anon', 'public.closed', 'SELECT'); END $$;
GRANT USAGE ON SCHEMA "public" TO "postgres";
ALTER DEFAULT PRIVILEGES FOR ROLE "postgres" IN SCHEMA "public" GRANT ALL ON TABLES TO "postgres";
ALTER DEFAULT PRIVILEGES FOR ROLE "postgres" IN SCHEMA "public" GRANT ALL ON TABLES TO "anon";
ALTER DEFAULT PRIVILEGES FOR ROLE "postgres" IN SCHEMA "public" GRANT ALL ON TABLES TO "authenticated";
RESET ALL;
\unrestrict 4ZkEyOfPgDump
