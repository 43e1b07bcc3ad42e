-- Creates a database with a role of its own. A role that an earlier attempt left behind is reused.
SELECT format('CREATE ROLE %I', :'name') WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = :'name') \gexec
ALTER ROLE :"name" LOGIN PASSWORD :'password';
CREATE DATABASE :"name" OWNER :"name" TEMPLATE template0 :order;
REVOKE CONNECT ON DATABASE :"name" FROM PUBLIC;
