-- The logins whose limit must change. $1 has the shares by database, as JSON; $2 is that of each other one, and $4 of these
-- together; $3 matches what follows the database's name in a login's. With $5, only logins without a limit change.
-- The limits are those of roles, because an owner could lift the database's.
WITH databases AS (
    SELECT datname, pg_get_userbyid(datdba) = datname AS is_owned, ($1::json ->> datname::text)::int AS named
    FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1')),
others AS (
    SELECT least($2::int, greatest($4::bigint / greatest(count(*), 1), 1)) AS share FROM databases WHERE is_owned AND named IS NULL),
wanted AS (
    SELECT rolname, rolconnlimit, CASE WHEN rolname = datname || '_migrate' THEN 6 ELSE coalesce(named, (SELECT share FROM others)) END AS connections
    FROM databases JOIN pg_roles
    ON is_owned AND starts_with(rolname, datname) AND substr(rolname, length(datname) + 1) ~ $3
    OR datname = 'supabase' AND rolname IN ('authenticator', 'supabase_auth_admin', 'supabase_storage_admin'))
SELECT rolname AS role, connections FROM wanted WHERE rolconnlimit <> connections AND NOT pg_is_in_recovery()
    AND (rolconnlimit < 0 OR NOT $5::bool)
