-- The tables, materialized views and sequences of users, and the tables in which extensions keep rows of users.
SELECT c.oid::bigint, nspname AS schema, relname AS name, c.oid::regclass::text AS shown, relkind AS kind,
    ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY convert_to(attname, 'UTF8')) AS columns,
    ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attgenerated <> '') AS generated,
    CASE WHEN relispartition THEN pg_partition_root(c.oid)::text END AS root,
    relpersistence = 'p' AS is_logged, relispopulated AS is_populated, relforcerowsecurity AS forces_policies, condition AS of_users
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    LEFT JOIN (SELECT unnest(extconfig) AS oid, unnest(extcondition) AS condition FROM pg_extension WHERE extname <> 'pg_cron') configuration
        ON configuration.oid = c.oid AND relkind = 'r'
WHERE relkind IN ('r', 'p', 'm', 'S') AND nspname !~ '^pg_|^(information_schema|ennead_import)$'
    AND (condition IS NOT NULL OR NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e'))
ORDER BY c.oid
