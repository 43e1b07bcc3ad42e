-- Keeps the objects of extensions from running as the superuser for other roles.
DO $$
DECLARE
  -- Foreign keys act with the rights of their table's owner. So an update of pg_partman's settings
  -- would check constraints as the superuser, with the caller's search path.
  tables oid[] := ARRAY(SELECT DISTINCT c.oid FROM pg_extension, pg_class c, pg_constraint k
    WHERE c.oid = ANY (extconfig) AND relowner = 'postgres'::regrole AND contype = 'f' AND c.oid IN (conrelid, confrelid));
  owner regrole := (SELECT datdba FROM pg_database WHERE datname = current_database());
  name regclass;
BEGIN
  FOREACH name IN ARRAY tables LOOP
    EXECUTE format('ALTER TABLE %s OWNER TO %s', name, owner);
  END LOOP;
  -- The owner of a schema decides what a name in it means.
  IF EXISTS (SELECT FROM pg_class WHERE oid = ANY (tables) AND relowner <> owner) THEN
    RAISE 'a schema was renamed while its tables got another owner: try again';
  END IF;

  -- These check no privileges. pg_repack can swap any two tables. hypopg can put an index on a catalog,
  -- whose predicate then runs as the superuser when the database's owner vacuums it.
  UPDATE pg_proc p SET proacl = ARRAY[makeaclitem(proowner, proowner, 'EXECUTE', false)]
  FROM pg_depend JOIN pg_extension e ON (refclassid, refobjid) = (e.tableoid, e.oid)
  WHERE (classid, objid, deptype) = (p.tableoid, p.oid, 'e') AND proowner = 'postgres'::regrole
    AND extname IN ('hypopg', 'pg_repack') AND has_function_privilege('public', p.oid, 'EXECUTE');

  -- Such as pgaudit's.
  UPDATE pg_proc p SET prosecdef = false
  FROM pg_depend JOIN pg_extension e ON (refclassid, refobjid) = (e.tableoid, e.oid)
  WHERE (classid, objid, deptype) = (p.tableoid, p.oid, 'e') AND prosecdef AND proowner = 'postgres'::regrole
    AND has_function_privilege('public', p.oid, 'EXECUTE');
END $$
