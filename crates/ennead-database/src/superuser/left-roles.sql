-- The roles of the database $1, and whether any database needs them. $2 has loaded it; $3 matches its logins.
SELECT rolname AS role, starts_with(rolname, 'as-') AS is_stand_in,
    EXISTS (SELECT FROM pg_shdepend WHERE refobjid = pg_roles.oid AND classid <> 'pg_auth_members'::regclass) AS is_needed
FROM pg_roles
WHERE rolname IN ($2::name, ('as-' || $1)::name, ('as--' || left(md5($1), 20))::name) OR rolname ~ $3
    OR rolname ~ '-tunnel-|-login$' AND shobj_description(oid, 'pg_authid') = $1
