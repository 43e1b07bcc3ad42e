-- A project with `auto_expose_new_tables = false`: clients get only what it grants.
CREATE TABLE prices (id serial, cents int);
GRANT SELECT ON ALL TABLES IN SCHEMA public TO anon;
DO $$ BEGIN GRANT INSERT ON "public"."prices" TO "authenticated", postgres; END $$;
CREATE TABLE IF NOT EXISTS prices ();

CREATE TABLE public.profiles (id int PRIMARY KEY, name text, email text, is_admin bool);
ALTER TABLE profiles ENABLE ROW LEVEL SECURITY;
CREATE POLICY everyone ON profiles USING (true);
GRANT SELECT (id, name), UPDATE (name) ON profiles TO authenticated;

CREATE TABLE tokens (token text);
GRANT SELECT ON tokens TO service_role;

CREATE FUNCTION all_emails() RETURNS SETOF text LANGUAGE sql SECURITY DEFINER AS 'SELECT email FROM public.profiles';
REVOKE ALL ON FUNCTION all_emails FROM PUBLIC;
GRANT EXECUTE ON FUNCTION all_emails TO service_role;
