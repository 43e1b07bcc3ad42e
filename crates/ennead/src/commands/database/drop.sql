-- Deletes a database with its roles.
DROP DATABASE :"name" WITH (FORCE);
SELECT format('DROP OWNED BY %I', rolname) FROM pg_roles WHERE rolname = :'loader' \gexec
SELECT format('DROP ROLE %I', rolname) FROM pg_roles
WHERE (rolname IN (:'loader', ('as-' || :'name')::name, 'as--' || left(md5(:'name'), 20)) OR rolname ~ ('^' || :'name' || '(|_migrate|_[0-9a-f]{7})$')
        OR rolname ~ '-tunnel-' AND shobj_description(oid, 'pg_authid') = :'name')
    AND NOT EXISTS (SELECT FROM pg_shdepend WHERE refobjid = pg_roles.oid AND classid <> 'pg_auth_members'::regclass) \gexec
