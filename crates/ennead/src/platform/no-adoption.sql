-- Nothing is adopted that was made for somebody else.
SELECT format('DO $$BEGIN RAISE %L; END$$', 'the role or database ' || :'name' || ' exists for another purpose: choose another name')
WHERE coalesce(
    -- An owner that can log in is from `ennead database create`, unless the database has had an application.
    (SELECT rolname <> :'name' OR (rolcanlogin AND to_regrole(:'name' || '_migrate') IS NULL)
     FROM pg_database JOIN pg_roles ON pg_roles.oid = datdba WHERE datname = :'name'),
    EXISTS (SELECT FROM pg_roles role WHERE rolname = :'name' AND (
        rolsuper OR rolcreaterole OR rolcreatedb OR rolreplication OR rolbypassrls
        OR EXISTS (SELECT FROM pg_auth_members WHERE member = role.oid)
        OR EXISTS (SELECT FROM pg_shdepend WHERE refobjid = role.oid)))) \gexec
