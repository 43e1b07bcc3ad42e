-- The limits are those of roles, because the owner of a database could lift the database's own.
WITH databases AS (
    SELECT datname, pg_get_userbyid(datdba) = datname AS is_owned, ('{ {{- "" -}}
        {% for (name, share) in named %}"{{ name }}": {{ share }}{% if !loop.last %}, {% endif %}{% endfor %}}'::json ->> datname)::int AS named
    FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1')),
wanted AS (
    SELECT rolname, rolconnlimit, CASE WHEN rolname = datname || '_migrate' THEN 6 ELSE coalesce(named, {{ others }}) END AS connections
    FROM databases JOIN pg_roles
    ON is_owned AND starts_with(rolname, datname) AND substr(rolname, length(datname) + 1) ~ '^(|_migrate|_[0-9a-f]{ {{- LOGIN_DIGITS -}} })$'
    OR datname = 'supabase' AND rolname IN ('authenticator', 'supabase_auth_admin', 'supabase_storage_admin'))
SELECT format('ALTER ROLE %I CONNECTION LIMIT %s', rolname, connections) FROM wanted
WHERE rolconnlimit <> connections AND NOT pg_is_in_recovery() \gexec
