-- Prints the versions of the migrations that are applied. The table is that of Supabase's CLI.
SET client_min_messages = error;
CREATE SCHEMA IF NOT EXISTS supabase_migrations;
CREATE TABLE IF NOT EXISTS supabase_migrations.schema_migrations (version text PRIMARY KEY, statements text[], name text);
SELECT version FROM supabase_migrations.schema_migrations;
