-- The role $2, or else the owner of the database $1, and the login that acts for it. Superusers do not count.
-- The login's name must also do for an account of the system. $3 is its connection limit.
SELECT rolname AS owner, login, EXISTS (
        SELECT FROM pg_roles own JOIN pg_auth_members ON member = own.oid
        WHERE own.rolname = login AND roleid = chosen.oid AND own.rolconnlimit = $3::int) AS is_ready
FROM pg_roles chosen,
    concat('as-', CASE WHEN rolname ~ '^[a-z0-9_]{1,28}$' THEN rolname::text ELSE '-' || left(md5(rolname), 20) END) login
WHERE NOT rolsuper AND (rolname = $2 OR oid = (SELECT datdba FROM pg_database WHERE datname = $1))
ORDER BY rolname = $2 DESC LIMIT 1
