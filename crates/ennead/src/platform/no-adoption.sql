-- Nothing is adopted that was made for somebody else.
SELECT format('DO $$BEGIN RAISE %L; END$$', 'the role or database ' || :'name' || ' exists for another purpose: choose another name')
WHERE coalesce(
    (SELECT pg_get_userbyid(datdba) <> :'name' FROM pg_database WHERE datname = :'name'),
    EXISTS (SELECT FROM pg_roles role WHERE rolname = :'name' AND (
        rolsuper OR rolcreaterole OR rolcreatedb OR rolreplication OR rolbypassrls
        OR EXISTS (SELECT FROM pg_auth_members WHERE member = role.oid)
        OR EXISTS (SELECT FROM pg_shdepend WHERE refobjid = role.oid)))) \gexec
