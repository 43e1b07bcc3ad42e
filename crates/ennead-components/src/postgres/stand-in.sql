-- Prints the name of a role that acts as `preferred`, or else as the owner of `database`. Superusers do not count.
SELECT count(*) > 0 AS is_found, coalesce(min(rolname::text), '') AS owner, coalesce(('as-' || min(rolname::text))::name, '') AS login
FROM (SELECT rolname FROM pg_roles
      WHERE NOT rolsuper AND (rolname = :'preferred' OR oid = (SELECT datdba FROM pg_database WHERE datname = :'database'))
      ORDER BY rolname = :'preferred' DESC LIMIT 1) chosen \gset
\if :is_found
SELECT NOT EXISTS (SELECT FROM pg_auth_members WHERE pg_get_userbyid(member) = :'login') AS is_new \gset
\if :is_new
BEGIN;
SELECT format('CREATE ROLE %I LOGIN', :'login') WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = :'login') \gexec
GRANT :"owner" TO :"login";
ALTER ROLE :"login" SET role = :'owner';
-- A failed statement may contain a password.
ALTER ROLE :"login" SET log_min_error_statement = panic;
COMMIT;
\endif
\echo :login
\endif
