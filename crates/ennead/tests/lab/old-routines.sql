-- Makes Supabase's database look as version 0.2.0 left it. Only the names and owners of the routines matter.
DO $$
DECLARE name name;
BEGIN
  FOR name IN SELECT evtname FROM pg_event_trigger LOOP
    EXECUTE format('ALTER EXTENSION plpgsql DROP EVENT TRIGGER %1$I; DROP EVENT TRIGGER %1$I', name);
  END LOOP;
END $$;
DROP TABLE pg_ennead.unpublished, pg_ennead.vault;
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO anon, authenticated, service_role, supabase;
CREATE TABLE public.of_the_superuser (id int PRIMARY KEY);

ALTER FUNCTION pg_ennead.vault_key SECURITY DEFINER;
ALTER FUNCTION pg_ennead.realtime_start OWNER TO postgres;
ALTER FUNCTION pg_ennead.realtime_read OWNER TO postgres;
CREATE PROCEDURE pg_ennead.extension(text, text, text, bool, bool) SECURITY DEFINER LANGUAGE sql AS '';
CREATE PROCEDURE pg_ennead.install_extension(text, text, text) LANGUAGE sql AS '';
CREATE FUNCTION extensions.reload_after_ddl() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
CREATE EVENT TRIGGER reload_after_ddl ON ddl_command_end EXECUTE FUNCTION extensions.reload_after_ddl();
