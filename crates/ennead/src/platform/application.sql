-- Creates an application's database and roles, unless they exist. `database.rs` sets the variables.
SELECT format('CREATE ROLE %I', name) FROM unnest(ARRAY[:'name', :'login', :'migrates']) name
WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = name) \gexec
SELECT format('CREATE DATABASE %1$I OWNER %1$I TEMPLATE template0 %2$s', :'name', :'order')
WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = :'name') \gexec
REVOKE CONNECT ON DATABASE :"name" FROM PUBLIC;
GRANT :"name" TO :"login", :"migrates";
ALTER ROLE :"login" SET role = :'name';
ALTER ROLE :"migrates" SET role = :'name';
ALTER ROLE :"migrates" RESET lock_timeout;
ALTER ROLE :"migrates" LOGIN PASSWORD :'password';
SELECT format('ALTER ROLE %I LOGIN PASSWORD %L', rolname, :'password') FROM pg_roles
WHERE rolname = :'login' AND (NOT rolcanlogin OR :former = 0) \gexec
-- At most the login before this one keeps working.
SELECT format('ALTER ROLE %I NOLOGIN', rolname) FROM pg_roles
WHERE rolcanlogin AND rolname ~ :'logins' AND rolname <> :'login' ORDER BY oid DESC OFFSET :former \gexec
