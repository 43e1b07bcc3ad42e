-- Prints the name of a role that acts as `preferred`, or else as the owner of `database`. Superusers do not count.
-- Its name must also do for an account of the system.
SELECT count(*) > 0 AS is_found, coalesce(min(rolname::text), '') AS owner,
    coalesce(min('as-' || CASE WHEN rolname ~ '^[a-z0-9_]{1,28}$' THEN rolname::text ELSE '-' || left(md5(rolname), 20) END), '') AS login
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
-- For exports. It has no effect while the session acts as the owner.
SELECT format('ALTER ROLE %I BYPASSRLS', rolname) FROM pg_roles WHERE rolname = :'login' AND NOT rolbypassrls \gexec
\echo :login
\endif
