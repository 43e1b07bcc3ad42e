-- In a schema of the owner, the owner's functions of the same names could be chosen instead.
CREATE EXTENSION IF NOT EXISTS amcheck SCHEMA pg_catalog; ALTER EXTENSION amcheck SET SCHEMA pg_catalog;
CREATE EXTENSION IF NOT EXISTS pgstattuple SCHEMA pg_catalog; ALTER EXTENSION pgstattuple SET SCHEMA pg_catalog;
GRANT EXECUTE ON FUNCTION verify_heapam, bt_index_check(regclass, boolean, boolean) TO "ennead-checker";
SELECT format('GRANT CONNECT ON DATABASE %I TO "ennead-checker"', current_database()) \gexec
