-- What an import needs to know about a running source, as `Facts`. $1 lists the settings that it copies, as JSON. $2 is the
-- application's role, or empty.
WITH tables AS (
    SELECT c.*, EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND indimmediate) AS has_key
    FROM pg_class c WHERE relkind IN ('r', 'p') AND relpersistence <> 't' AND c.oid >= 16384
        AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')),
own AS (SELECT to_json(d) AS it FROM pg_database d WHERE datname = current_database()),
settings AS (SELECT *, lower(name) IN (SELECT json_array_elements_text($1::json)) AS is_copied FROM pg_settings)
SELECT json_build_object(
    'bytes', pg_database_size(current_database()),
    'version', current_setting('server_version_num')::int / 10000,
    'order', (SELECT CASE it->>'datlocprovider'
        WHEN 'i' THEN json_build_object('icu', coalesce(it->>'datlocale', it->>'daticulocale'))
        WHEN 'b' THEN json_build_object('builtin', it->>'datlocale')
        ELSE json_build_object('libc', json_build_object('collate', it->>'datcollate', 'ctype', it->>'datctype')) END FROM own),
    'notes', ARRAY(
        -- Only values that any user may set are shown: others, such as `archive_command`, may hold secrets.
        SELECT left('These settings of the source''s server are not copied: ' || string_agg(
            name || CASE WHEN context = 'user' AND vartype <> 'string' THEN concat(' = ', reset_val, unit) ELSE '' END, ', '
            ORDER BY context <> 'user', name), 1900) || '.'
        FROM settings WHERE reset_val <> boot_val AND NOT is_copied AND (source IN ('configuration file', 'command line')
            -- `session.sql` has hidden where these come from.
            OR source = 'session' AND name NOT IN (SELECT split_part(unnest(setconfig), '=', 1) FROM pg_db_role_setting
                WHERE setdatabase IN (0, (SELECT (it->>'oid')::oid FROM own))))
        HAVING count(*) > 0
        UNION ALL
        SELECT format('The source''s user has its own %s, so the server''s value is neither copied nor compared.', name)
        FROM settings, unnest((SELECT rolconfig FROM pg_roles WHERE rolname = session_user)) pair
        WHERE is_copied AND lower(split_part(pair, '=', 1)) = lower(name) AND session_user <> coalesce(nullif($2, ''),
            (SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = current_database()))),
    'no_follow', ARRAY(
        SELECT 'its wal_level is not logical' WHERE current_setting('wal_level') <> 'logical'
        UNION ALL
        SELECT 'it is a replica' WHERE pg_is_in_recovery()
        UNION ALL
        -- One for the changes, and one while a table is copied.
        SELECT 'it has fewer than two free replication slots: raise max_replication_slots'
        FROM pg_replication_slots HAVING count(*) + 2 > current_setting('max_replication_slots')::int
        UNION ALL
        SELECT 'it has fewer than two free WAL senders: raise max_wal_senders'
        FROM pg_stat_replication HAVING count(*) + 2 > current_setting('max_wal_senders')::int
        UNION ALL
        SELECT 'the user may not replicate' FROM pg_roles WHERE rolname = current_user AND NOT rolsuper AND NOT rolreplication
            AND NOT coalesce(pg_has_role(to_regrole('rds_replication'), 'member'), false)
        UNION ALL
        SELECT 'the user may not create a publication: grant it CREATE on the database' WHERE NOT has_database_privilege(current_database(), 'CREATE')
        UNION ALL
        (SELECT format('the user does not own %s', oid::regclass) FROM tables WHERE NOT pg_has_role(relowner, 'usage') LIMIT 1)
        UNION ALL
        SELECT 'it has no table that logical replication copies' WHERE NOT EXISTS (SELECT FROM tables WHERE relkind = 'r' AND relpersistence = 'p')
        UNION ALL
        SELECT format('%1$s has no primary key; add one, or run `ALTER TABLE %1$s REPLICA IDENTITY FULL` in the source', oid::regclass)
        FROM tables WHERE relkind = 'r' AND relpersistence = 'p' AND relreplident NOT IN ('f', 'i') AND NOT (relreplident = 'd' AND has_key)))
