-- The settings that a new session of the application gets. $1 is its role; if that is empty, the database's owner.
-- Of the server's own, only those that change results; a scratch instance ($2 is false) tells nothing about those.
WITH app AS (SELECT d.oid AS database, r.oid AS role, quote_ident(rolname) AS login,
        (SELECT NOT $2::bool OR has_schema_privilege(r.oid, oid, 'usage') FROM pg_namespace WHERE nspname = rolname) AS has_schema
    FROM pg_database d, pg_roles r
    WHERE datname = current_database() AND CASE $1 WHEN '' THEN r.oid = datdba ELSE rolname = $1 END),
stored AS (SELECT setdatabase, setrole, lower(parts[1]) AS name, parts[2] AS value
    FROM app, pg_db_role_setting, unnest(setconfig) pair, regexp_match(pair, '^([^=]*)=(.*)$') parts WHERE setdatabase IN (0, database)),
-- A role's setting overrides that of the database.
own AS (SELECT DISTINCT ON (name) name, value FROM app, stored WHERE setrole IN (0, role) ORDER BY name, setrole DESC, setdatabase DESC),
effective AS (
    SELECT false AS is_servers, name, value FROM own WHERE name NOT IN ('default_transaction_read_only', 'wal_sender_timeout')
    UNION ALL
    -- A setting of the connected role hides the server's. The search path is then likely to be the default.
    SELECT true, lower(name), CASE WHEN is_hidden THEN boot_val ELSE reset_val END
    FROM pg_settings, LATERAL (SELECT lower(name) IN (SELECT stored.name FROM stored WHERE pg_get_userbyid(setrole) = session_user)) it (is_hidden)
    WHERE lower(name) NOT IN (SELECT name FROM own)
        AND (name = 'search_path' OR $2::bool AND NOT is_hidden AND lower(name) IN (SELECT json_array_elements_text($3::json))))
SELECT is_servers, name, CASE
    -- The application has another name here, but its schema has not.
    WHEN name = 'search_path' AND has_schema THEN replace(value, '"$user"', login)
    WHEN name NOT IN ('lc_monetary', 'lc_numeric', 'lc_time') THEN value
    -- All text here is UTF-8.
    WHEN value ~ '^(C|POSIX|)([.]|$)' THEN 'C'
    ELSE substring(value, '^[^.@]*') || '.UTF-8' END AS value
FROM app, effective
