-- Keeps the address of this database's subscription as it is now. The source's functions run as the
-- subscription's owner, and with options such as `sslkey`, an address makes the server load any library.
SET LOCAL allow_system_table_mods = on;
CREATE SCHEMA pg_ennead_import;
RESET allow_system_table_mods;

CREATE TABLE pg_ennead_import.pinned AS
SELECT subconninfo AS address FROM pg_subscription s JOIN pg_database d ON d.oid = subdbid WHERE datname = current_database();

CREATE FUNCTION pg_ennead_import.refuse_other_address() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  -- This way round, it also fails for a snapshot that is older than the table.
  IF EXISTS (SELECT FROM pg_subscription JOIN pg_database d ON d.oid = subdbid
    WHERE datname = current_database() AND subconninfo NOT IN (TABLE pg_ennead_import.pinned))
  THEN
    RAISE insufficient_privilege USING MESSAGE = 'the address of an import''s source cannot change',
      HINT = 'Drop the database, and import it again.';
  END IF;
END $$;

-- Nobody can log in or act as this role.
DO $$ BEGIN
  IF to_regrole('"ennead-import"') IS NULL THEN
    CREATE ROLE "ennead-import";
  END IF;
END $$;
ALTER FUNCTION pg_ennead_import.refuse_other_address OWNER TO "ennead-import";
GRANT USAGE ON SCHEMA pg_ennead_import TO "ennead-import";
GRANT SELECT ON pg_ennead_import.pinned TO "ennead-import";
GRANT SELECT (subconninfo) ON pg_subscription TO "ennead-import";

CREATE EVENT TRIGGER ennead_pin_subscription ON ddl_command_end WHEN TAG IN ('ALTER SUBSCRIPTION')
  EXECUTE FUNCTION pg_ennead_import.refuse_other_address();
-- A subscription sets `session_replication_role`, which turns ordinary triggers off.
ALTER EVENT TRIGGER ennead_pin_subscription ENABLE ALWAYS;
-- Dumps and comparisons leave out whatever belongs to an extension.
ALTER EXTENSION plpgsql ADD EVENT TRIGGER ennead_pin_subscription;
