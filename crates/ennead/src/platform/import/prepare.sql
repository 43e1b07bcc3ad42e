-- Creates an empty database, and the role that loads it. The import is unfinished until that role marks itself, or is gone.
SELECT format('CREATE ROLE %I', name) FROM unnest(ARRAY[:'name', :'loader']) name WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = name) \gexec
GRANT :"name", pg_create_subscription TO :"loader";
ALTER ROLE :"loader" RESET ALL;
ALTER ROLE :"loader" SET role = :'name';
-- A failed statement may contain the source's password.
ALTER ROLE :"loader" SET log_min_error_statement = panic;
ALTER ROLE :"loader" SET log_statement = none;
DROP DATABASE IF EXISTS :"name" WITH (FORCE);
CREATE DATABASE :"name" OWNER :"name" TEMPLATE template0 :order;
REVOKE CONNECT ON DATABASE :"name" FROM PUBLIC;
\connect :name
SELECT pg_import_system_collations('pg_catalog');
