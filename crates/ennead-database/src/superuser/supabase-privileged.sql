-- The few things that the owner and Realtime may have the superuser do, in the schema `pg_ennead`.

-- Runs a migration's CREATE, DROP or ALTER EXTENSION ... SET SCHEMA, as `create`, `drop` or `move`.
CREATE OR REPLACE PROCEDURE pg_ennead.extension(
  action text, wanted text, schema text, is_optional bool, cascades bool
) LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE is_there bool := EXISTS (SELECT FROM pg_extension WHERE extname = wanted);
BEGIN
  IF is_optional AND is_there = (action = 'create') THEN
    RETURN;
  ELSIF (wanted = ANY (string_to_array(current_setting('ennead.extensions'), ','))) IS NOT TRUE THEN
    RAISE insufficient_privilege USING MESSAGE = format('the spec does not allow the extension %s', wanted);
  ELSIF action = 'drop' THEN
    EXECUTE format('DROP EXTENSION %I %s', wanted, CASE WHEN cascades THEN 'CASCADE' END);
    RETURN;
  END IF;

  -- pg_cron is always in pg_catalog, and Supabase's guide says so.
  IF wanted = 'pg_cron' THEN
    schema := 'extensions';
  ELSIF schema IS NULL THEN
    RAISE invalid_schema_name USING MESSAGE = 'no schema has been selected to create in';
  ELSIF EXISTS (SELECT FROM pg_namespace WHERE nspname = schema::name
    AND (starts_with(nspname, 'pg_') OR NOT has_schema_privilege('supabase', oid, 'CREATE')))
  THEN
    RAISE insufficient_privilege USING MESSAGE = format('permission denied for schema %s', schema);
  END IF;

  IF action = 'move' THEN
    EXECUTE format('ALTER EXTENSION %I SET SCHEMA %I', wanted, schema);
  ELSIF is_there THEN
    RAISE duplicate_object USING MESSAGE = format('extension "%s" already exists', wanted);
  ELSE
    CALL pg_ennead.install_extension(wanted, schema, 'supabase'::text);
  END IF;

  -- Jobs run only for roles that can log in. pg_hba.conf keeps clients from using this one.
  IF wanted = 'pg_cron' THEN
    GRANT USAGE ON SCHEMA cron TO supabase;
    ALTER ROLE supabase LOGIN;
  END IF;
END $$;

-- The key of Vault's secrets is the password digest of a role that cannot log in. There it is in
-- the cluster's replicas and backups, but in no dump of the database.
CREATE OR REPLACE FUNCTION pg_ennead.vault_key() RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$ SELECT rolpassword FROM pg_authid WHERE rolname = 'supabase_vault' $$;

-- Whoever decodes the WAL evaluates row filters, and a filter can reach any function of the owner.
CREATE OR REPLACE FUNCTION pg_ennead.refuse_row_filters() RETURNS event_trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  IF EXISTS (SELECT FROM pg_publication_rel WHERE prqual IS NOT NULL) THEN
    RAISE feature_not_supported USING MESSAGE = 'a publication in Supabase''s database cannot have a row filter';
  END IF;
END $$;
DO $$
DECLARE it record;
BEGIN
  IF NOT EXISTS (SELECT FROM pg_event_trigger WHERE evtname = 'ennead_refuse_row_filters') THEN
    -- Removing only the filter would publish the rows that it hides.
    FOR it IN SELECT pubname, prrelid::regclass AS name FROM pg_publication_rel
      JOIN pg_publication p ON p.oid = prpubid WHERE prqual IS NOT NULL
    LOOP
      EXECUTE format('ALTER PUBLICATION %I DROP TABLE ONLY %s', it.pubname, it.name);
      RAISE WARNING '% had a row filter, and has left the publication %', it.name, it.pubname;
    END LOOP;
    CREATE EVENT TRIGGER ennead_refuse_row_filters ON ddl_command_end
      WHEN TAG IN ('CREATE PUBLICATION', 'ALTER PUBLICATION') EXECUTE FUNCTION pg_ennead.refuse_row_filters();
    -- The owner may set `session_replication_role`, which turns ordinary triggers off.
    ALTER EVENT TRIGGER ennead_refuse_row_filters ENABLE ALWAYS;
    -- This keeps it out of dumps, which lack its function.
    ALTER EXTENSION plpgsql ADD EVENT TRIGGER ennead_refuse_row_filters;
  END IF;
END $$;

-- Gives the session its one slot. Each use of a slot would log two lines.
CREATE OR REPLACE FUNCTION pg_ennead.realtime_start() RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET log_min_messages = fatal AS $$
BEGIN
  IF NOT EXISTS (SELECT FROM pg_publication WHERE pubname = 'supabase_realtime') THEN
    RAISE undefined_object USING MESSAGE = 'the publication supabase_realtime is missing; a deploy creates it';
  END IF;
  PERFORM pg_create_logical_replication_slot('realtime_' || pg_backend_pid(), 'pgoutput', temporary => true);
END $$;

-- Takes whole transactions from that slot, until it has `enough` messages.
CREATE OR REPLACE FUNCTION pg_ennead.realtime_read(enough int, may_trim bool) RETURNS SETOF bytea
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET log_min_messages = fatal AS $$
DECLARE slot record;
BEGIN
  SELECT * INTO STRICT slot FROM pg_get_replication_slots() WHERE slot_name = 'realtime_' || pg_backend_pid();
  IF slot.confirmed_flush_lsn >= pg_current_wal_flush_lsn() THEN
    RETURN;
  END IF;

  -- Each call reads the WAL from `restart_lsn`, which moves only at such a record: every 15 s otherwise.
  IF may_trim AND slot.confirmed_flush_lsn - slot.restart_lsn > 1 << 20 THEN
    PERFORM pg_log_standby_snapshot();
  END IF;
  -- The server cannot hold a row of any size. It gets only the kind of such a change, and its table.
  RETURN QUERY SELECT CASE WHEN length(data) > 4 << 20 THEN 'X'::bytea || substr(data, 1, 5) ELSE data END
  FROM pg_logical_slot_get_binary_changes(slot.slot_name, NULL, enough,
    'proto_version', '1', 'publication_names', 'supabase_realtime', 'messages', 'true');
END $$;

REVOKE ALL ON ROUTINE pg_ennead.install_extension(text, text, text),
  pg_ennead.extension(text, text, text, bool, bool), pg_ennead.vault_key(),
  pg_ennead.realtime_start(), pg_ennead.realtime_read(int, bool) FROM PUBLIC;
GRANT EXECUTE ON ROUTINE pg_ennead.extension(text, text, text, bool, bool) TO supabase;
GRANT EXECUTE ON ROUTINE pg_ennead.vault_key() TO supabase, service_role;
GRANT EXECUTE ON ROUTINE pg_ennead.realtime_start(), pg_ennead.realtime_read(int, bool)
  TO supabase_realtime_reader;

-- Projects put functions of their own there too.
GRANT USAGE, CREATE ON SCHEMA extensions TO supabase;
-- The last of these gets it only so that it cannot be dropped.
GRANT USAGE ON SCHEMA pg_ennead TO supabase, service_role, supabase_realtime_reader, supabase_vault;
GRANT CONNECT ON DATABASE supabase TO supabase_realtime_reader, supabase_realtime_checker;
