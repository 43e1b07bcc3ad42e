
-- The rest of CREATE PROCEDURE NAME. It creates an extension unless it exists, for `owner` to use.
--
-- An extension's script runs as the superuser, and finds functions, operators and types in its
-- schema, where the owner may have planted some. So the script gets an empty schema of that name,
-- which no other session can see yet, and its objects then move to the real one.
(wanted text, schema text, owner text) LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on AS $$
DECLARE
  aside text := 'ennead_' || gen_random_uuid();
  fixed text;
  required name[];
  missing name[] := '{}';
  homes jsonb;
  empty oid;
  it record;
BEGIN
  -- With an older snapshot, the checks below would not see what the statements act on.
  IF current_setting('transaction_isolation') <> 'read committed' THEN
    RAISE feature_not_supported USING MESSAGE = 'an extension needs the isolation level READ COMMITTED';
  END IF;

  -- Statements shorten a long name, so comparisons must too.
  schema := schema::name;
  IF EXISTS (SELECT FROM pg_extension WHERE extname = wanted) THEN
    RETURN;
  END IF;
  IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = schema) THEN
    EXECUTE format('CREATE SCHEMA %I AUTHORIZATION %I', schema, owner);
  END IF;

  SELECT v.schema, v.requires INTO fixed, required
  FROM pg_available_extensions e JOIN pg_available_extension_versions v USING (name)
  WHERE name = wanted AND version = default_version;
  -- pg_repack has all its objects in a schema of its own.
  schema := coalesce(fixed, CASE wanted WHEN 'pg_repack' THEN 'pg_catalog' END, schema);

  -- An owner can add objects to an extension of its own. The lock keeps it from replacing ours.
  FOR it IN SELECT unnest(required) AS name LOOP
    IF NOT EXISTS (SELECT FROM pg_extension WHERE extname = it.name) THEN
      missing := missing || it.name;
    ELSIF NOT EXISTS (SELECT FROM pg_extension WHERE extname = it.name AND extowner = 'postgres'::regrole FOR UPDATE) THEN
      RAISE insufficient_privilege
      USING MESSAGE = format('%s requires %s, which the application has created itself: drop that first', wanted, it.name);
    END IF;
  END LOOP;

  IF schema = 'pg_catalog' AND required IS NULL THEN
    EXECUTE format('CREATE EXTENSION %I SCHEMA pg_catalog', wanted);
  ELSE
    SELECT jsonb_object_agg(extname, extnamespace::int8) INTO homes
    FROM pg_extension WHERE extname = ANY (required) AND extname <> ALL (missing);
    EXECUTE format('ALTER SCHEMA %I RENAME TO %I', schema, aside);
    EXECUTE format('CREATE SCHEMA %I', schema);
    SELECT oid INTO STRICT empty FROM pg_namespace WHERE nspname = schema;

    -- The script would also look into the schemas of the extensions that it requires.
    FOR it IN SELECT jsonb_object_keys(homes) AS name LOOP
      EXECUTE format('ALTER EXTENSION %I SET SCHEMA %I', it.name, schema);
    END LOOP;
    FOR it IN SELECT unnest(missing) AS name LOOP
      EXECUTE format('CREATE EXTENSION %I SCHEMA %I', it.name, schema);
    END LOOP;
    EXECUTE format('CREATE EXTENSION %I SCHEMA %I', wanted, schema);

    -- Some refuse to move because they mention their schema's name, but that stays the same.
    FOR it IN SELECT oid, extname, extrelocatable FROM pg_extension WHERE extnamespace = empty LOOP
      UPDATE pg_extension SET extrelocatable = true WHERE oid = it.oid;
      EXECUTE format('ALTER EXTENSION %I SET SCHEMA %I', it.extname, coalesce(
        (SELECT nspname FROM pg_namespace WHERE oid = (homes ->> it.extname::text)::oid), aside));
      UPDATE pg_extension SET extrelocatable = it.extrelocatable WHERE oid = it.oid;
    END LOOP;
    EXECUTE format('DROP SCHEMA %I', schema);
    EXECUTE format('ALTER SCHEMA %I RENAME TO %I', aside, schema);
  END IF;

  -- The tables in which an extension keeps what its users add.
  FOR it IN SELECT c.oid::regclass AS name FROM pg_extension, pg_class c
    WHERE extname = wanted AND extname <> 'pg_cron' AND c.oid = ANY (extconfig) AND relkind = 'r'
  LOOP
    EXECUTE format('GRANT SELECT, INSERT, UPDATE, DELETE ON %s TO %I', it.name, owner);
  END LOOP;

  -- With its options, a request could show the server's certificates to etcd.
  FOR it IN SELECT p.oid::regprocedure AS name
    FROM pg_proc p JOIN pg_depend ON (classid, objid) = (p.tableoid, p.oid)
    JOIN pg_extension e ON (refclassid, refobjid) = (e.tableoid, e.oid)
    WHERE extname = wanted AND proname = 'http_set_curlopt'
  LOOP
    EXECUTE format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', it.name);
  END LOOP;
END $$
