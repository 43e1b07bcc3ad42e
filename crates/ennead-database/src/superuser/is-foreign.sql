-- Whether the role or the database $1 was made for somebody else.
SELECT coalesce(
    -- An owner that can log in is from `ennead database create`, unless the database has had an application.
    (SELECT rolname <> $1 OR (rolcanlogin AND to_regrole($1 || '_migrate') IS NULL)
     FROM pg_database JOIN pg_roles ON pg_roles.oid = datdba WHERE datname = $1),
    EXISTS (SELECT FROM pg_roles role WHERE rolname = $1 AND (
        rolsuper OR rolcreaterole OR rolcreatedb OR rolreplication OR rolbypassrls
        OR EXISTS (SELECT FROM pg_auth_members WHERE member = role.oid)
        OR EXISTS (SELECT FROM pg_shdepend WHERE refobjid = role.oid))))
