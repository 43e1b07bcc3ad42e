-- The role $2, or else the owner of the database $1, and the login that acts for it. Superusers do not count.
-- The login's name must also do for an account of the system. $3 is its connection limit.
SELECT rolname AS owner, login, EXISTS (
        SELECT FROM pg_roles own JOIN pg_auth_members ON member = own.oid
        WHERE own.rolname = login AND roleid = chosen.oid AND own.rolconnlimit = $3::int
            AND has_parameter_privilege(own.oid, 'pgaudit.log', 'SET')) AS is_ready
FROM pg_roles chosen,
    concat('as-', CASE WHEN rolname ~ '^[a-z0-9_]{1,28}$' THEN rolname::text ELSE '-' || left(md5(rolname), 20) END) login
WHERE NOT rolsuper AND (oid = (SELECT datdba FROM pg_database WHERE datname = $1)
    -- A backup node chooses $2, so that role must have no power over the server, the platform or another database.
    OR rolname = $2 AND rolname !~ '^(pg_|ennead-|rewind$|pooler$)' AND NOT EXISTS (
        SELECT FROM pg_roles mighty WHERE pg_has_role(chosen.oid, mighty.oid, 'MEMBER') AND (
            mighty.rolsuper OR mighty.rolreplication OR mighty.rolname ~ '^pg_.*_server_'
            OR mighty.oid IN (SELECT datdba FROM pg_database EXCEPT SELECT datdba FROM pg_database WHERE datname = $1))))
ORDER BY rolname = $2 DESC LIMIT 1
