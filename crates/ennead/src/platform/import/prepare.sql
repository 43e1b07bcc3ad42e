-- Creates an empty database, and the role that loads it. The import is unfinished until that role marks itself, or is gone.
SELECT format('DO $$BEGIN RAISE %L; END$$', format('%s is connected to the database %s: stop that client, and import again', usename, datname))
FROM pg_stat_activity JOIN pg_roles r ON r.oid = usesysid
WHERE datname = :'name' AND backend_type = 'client backend' AND usename <> :'loader' AND NOT rolsuper LIMIT 1 \gexec
DROP DATABASE IF EXISTS :"name" WITH (FORCE);
SELECT format('CREATE ROLE %I', name) FROM unnest(ARRAY[:'name', :'loader']) name WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = name) \gexec
GRANT :"name" TO :"loader";
-- A subscription makes the server itself connect to other machines. A dump must not be able to create one.
\if :follows
GRANT pg_create_subscription TO :"loader";
\else
REVOKE pg_create_subscription FROM :"loader";
\endif
ALTER ROLE :"loader" RESET ALL;
-- A failed statement may contain the source's password.
ALTER ROLE :"loader" SET log_min_error_statement = panic;
ALTER ROLE :"loader" SET log_statement = none;
CREATE DATABASE :"name" OWNER :"name" TEMPLATE template0 :order;
REVOKE CONNECT ON DATABASE :"name" FROM PUBLIC;
-- This setting goes with the database, so a later one of the same name is never taken for an unfinished import.
ALTER ROLE :"loader" IN DATABASE :"name" SET role = :'name';
\connect :name
SELECT pg_import_system_collations('pg_catalog');
