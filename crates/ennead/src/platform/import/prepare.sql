-- Creates an empty database, and the role that loads it. The table `ennead_import.state` says how far it has come.
SELECT format('DO $$BEGIN RAISE %L; END$$', format('%s is connected to the database %s: stop that client, and import again', usename, datname))
FROM pg_stat_activity JOIN pg_roles r ON r.oid = usesysid
WHERE datname = :'name' AND backend_type = 'client backend' AND usename <> :'loader' AND NOT rolsuper LIMIT 1 \gexec
DROP DATABASE IF EXISTS :"name" WITH (FORCE);
SELECT format('CREATE ROLE %I', name) FROM unnest(ARRAY[:'name', :'loader']) name WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = name) \gexec
GRANT :"name" TO :"loader";
-- A subscription makes the server itself connect to other machines. A dump must not be able to create one.
\if :follows
GRANT pg_create_subscription TO :"loader";
GRANT SET ON PARAMETER session_replication_role TO :"loader";
\else
REVOKE pg_create_subscription FROM :"loader";
\endif
-- It must see all rows, also where policies apply to the tables' owner.
ALTER ROLE :"loader" BYPASSRLS;
-- Settings that an application has made up, such as `app.tenant`. Not those of libraries: some open files, or switch off logs.
SELECT format('GRANT SET ON PARAMETER %I TO %I', name, :'loader') FROM string_to_table(lower(:'settings'), ',') name
WHERE name ~ '^[a-z_][a-z0-9_]*([.][a-z_][a-z0-9_]*)+$' AND name !~ '^(auto_explain|cron|pg_partman_bgw|pg_stat_statements|pgaudit|postgis)[.]' \gexec
ALTER ROLE :"loader" RESET ALL;
-- A failed statement may contain the source's password.
ALTER ROLE :"loader" SET log_min_error_statement = panic;
ALTER ROLE :"loader" SET log_statement = none;
CREATE DATABASE :"name" OWNER :"name" TEMPLATE template0 :order;
REVOKE CONNECT ON DATABASE :"name" FROM PUBLIC;
\connect :name
SELECT pg_import_system_collations('pg_catalog');
-- `differences` is NULL until the comparison has ended.
BEGIN;
CREATE SCHEMA ennead_import;
CREATE TABLE ennead_import.state AS SELECT :'app_role'::text AS app_role, false AS is_complete, NULL::int AS differences;
GRANT USAGE ON SCHEMA ennead_import TO :"loader";
GRANT SELECT, UPDATE (is_complete, differences) ON ennead_import.state TO :"loader";
COMMIT;
