-- Removes the routines that version 0.2.0 has left in Supabase's database.
DROP PROCEDURE IF EXISTS pg_ennead.extension, pg_ennead.install_extension CASCADE;

-- These ran as the superuser while an owner created a trusted extension.
DO $$
DECLARE it record;
BEGIN
  FOR it IN SELECT evtname, p.oid::regprocedure AS function FROM pg_event_trigger JOIN pg_proc p ON p.oid = evtfoid
    WHERE evtname IN ('reload_after_ddl', 'reload_after_drop') AND proname = evtname
  LOOP
    EXECUTE format('DROP EVENT TRIGGER %I; DROP FUNCTION %s CASCADE', it.evtname, it.function);
  END LOOP;
END $$;

-- It also let projects add triggers and foreign keys to the superuser's tables.
DO $$
DECLARE
  rights text := 'REFERENCES, TRIGGER, MAINTAIN';
  roles text := 'anon, authenticated, service_role, supabase';
  schema regnamespace;
  name regclass;
BEGIN
  FOR schema IN SELECT defaclnamespace FROM pg_default_acl, aclexplode(defaclacl)
    WHERE defaclrole = 'postgres'::regrole AND defaclnamespace <> 0 AND grantee = to_regrole('anon') AND privilege_type = 'TRIGGER'
  LOOP
    EXECUTE format('ALTER DEFAULT PRIVILEGES FOR ROLE postgres IN SCHEMA %s REVOKE %s ON TABLES FROM %s', schema, rights, roles);
    FOR name IN SELECT oid FROM pg_class WHERE relnamespace = schema AND relowner = 'postgres'::regrole AND relkind IN ('r', 'p', 'v') LOOP
      EXECUTE format('REVOKE %s ON %s FROM %s', rights, name, roles);
    END LOOP;
  END LOOP;
END $$
