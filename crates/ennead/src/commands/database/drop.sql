-- Deletes a database with its roles. A subscription is given up without asking its source, which may be gone.
SELECT EXISTS (SELECT FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = :'name') AS follows \gset
\if :follows
\connect :name
SELECT format('ALTER SUBSCRIPTION %I DISABLE', subname), format('ALTER SUBSCRIPTION %I SET (slot_name = NONE)', subname),
    format('DROP SUBSCRIPTION %I', subname)
FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = :'name' \gexec
\connect postgres
\endif
DROP DATABASE :"name" WITH (FORCE);
SELECT format('DROP ROLE %I', rolname) FROM pg_roles
WHERE (rolname IN (:'loader', ('as-' || :'name')::name) OR rolname ~ ('^' || :'name' || '(|_migrate|_[0-9a-f]{7})$')
        OR rolname ~ '-tunnel-' AND shobj_description(oid, 'pg_authid') = :'name')
    AND NOT EXISTS (SELECT FROM pg_shdepend WHERE refobjid = pg_roles.oid AND classid <> 'pg_auth_members'::regclass) \gexec
