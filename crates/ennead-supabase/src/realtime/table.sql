-- A `Table` for the current role: the one with the OID $1, or else $2.$3. A partition stands for
-- its root, whose policies and privileges the API applies.
WITH named AS (
    SELECT coalesce($1::oid, (
        SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
        WHERE nspname = $2::name AND relname = $3::name)) AS oid),
policies AS (
    SELECT p.* FROM pg_policy p, named
    WHERE polrelid = coalesce(pg_partition_root(named.oid), named.oid) AND polcmd IN ('r', '*')
        AND EXISTS (SELECT FROM unnest(polroles) role WHERE role = 0 OR pg_has_role(role, 'USAGE'))),
used AS (
    SELECT refclassid, refobjid, refobjsubid FROM pg_depend
    WHERE classid = 'pg_policy'::regclass AND objid IN (SELECT oid FROM policies) AND deptype = 'n'),
-- What the policies use that could run the project's SQL, or read other rows.
outside AS (
    SELECT FROM used
    LEFT JOIN pg_operator o ON (o.tableoid, o.oid) = (refclassid, refobjid)
    LEFT JOIN pg_proc f ON f.oid = coalesce(oprcode, CASE WHEN refclassid = 'pg_proc'::regclass THEN refobjid END)
    LEFT JOIN pg_namespace n ON n.oid = pronamespace
    WHERE refclassid = 'pg_class'::regclass AND refobjid NOT IN (SELECT polrelid FROM policies)
        OR probin IS NULL AND NOT (nspname = 'auth' AND proname IN ('uid', 'jwt', 'role', 'email')) AND f.oid IS NOT NULL)
SELECT json_build_object(
    'oid', c.oid::int8,
    'schema', nspname,
    'name', relname,
    -- Not from pg_publication_tables, which waits for a lock on any published table.
    'is_published', EXISTS (
        SELECT FROM pg_publication p WHERE pubname = 'supabase_realtime' AND (puballtables
            OR EXISTS (SELECT FROM pg_publication_namespace WHERE (pnpubid, pnnspid) = (p.oid, n.oid))
            OR EXISTS (SELECT FROM pg_publication_rel
                WHERE prpubid = p.oid AND coalesce(pg_partition_root(prrelid), prrelid) = c.oid))),
    'is_protected', row_security_active(c.oid),
    'has_policy', EXISTS (SELECT FROM policies WHERE polpermissive),
    'is_partitioned', relkind = 'p',
    'has_whole_row_policy', EXISTS (SELECT FROM policies WHERE polqual::text ~ ':varattno (0|-)'),
    'has_subquery_policy', EXISTS (SELECT FROM policies WHERE polqual::text ~ 'SUBLINK'),
    -- It gets the whole row, or depends on other rows, which may have changed after this one.
    'has_opaque_policy', EXISTS (SELECT FROM policies WHERE polqual::text ~ ':varattno (0|-)|:rtekind 0')
        OR EXISTS (TABLE outside),
    -- The catalog does not say what a function calls. So any of the project's counts, unless only
    -- indexes, defaults and triggers use it. Lower OIDs are PostgreSQL's.
    'has_immutable_policy', EXISTS (TABLE outside) AND EXISTS (
        SELECT FROM pg_proc f
        WHERE f.oid >= 16384 AND provolatile = 'i' AND probin IS NULL AND pg_get_userbyid(proowner) <> 'supabase_storage_admin'
            AND CASE WHEN EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (f.tableoid, f.oid, 'e')) THEN false
                ELSE proname !~ '^[A-Za-z0-9_]+$'
                OR EXISTS (SELECT FROM pg_depend WHERE (refclassid, refobjid) = (f.tableoid, f.oid)
                    AND classid NOT IN ('pg_class'::regclass, 'pg_attrdef'::regclass))
                OR EXISTS (SELECT FROM pg_proc caller
                    WHERE caller.oid >= 16384 AND caller.oid <> f.oid AND caller.prorettype <> 'trigger'::regtype
                        AND strpos(lower(caller.prosrc), lower(f.proname)) > 0) END),
    'columns', ARRAY(
        SELECT json_build_object(
            'name', attname,
            'type_name', typname,
            'type_oid', t.oid::int8,
            'array_oid', typarray::int8,
            'category', typcategory,
            -- Strings fall back on the operator of text.
            'has_equality', typcategory = 'S' OR NOT EXISTS (SELECT FROM pg_operator o
                WHERE oprname = '=' AND oprleft = t.oid AND oprright = t.oid AND NOT pg_operator_is_visible(o.oid)),
            'labels', ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder),
            'is_foreign_key', EXISTS (
                SELECT FROM pg_constraint
                WHERE conrelid = c.oid AND contype = 'f' AND attnum = ANY (conkey)),
            'is_key', EXISTS (
                SELECT FROM pg_constraint
                WHERE conrelid = c.oid AND contype = 'p' AND attnum = ANY (conkey)),
            'is_readable', has_schema_privilege(n.oid, 'USAGE')
                AND has_column_privilege(c.oid, attnum, 'SELECT'),
            'is_in_policy', (c.tableoid, c.oid, attnum::int) IN (TABLE used))
        FROM pg_attribute JOIN pg_type t ON t.oid = pg_basetype(atttypid)
        WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum))::text
FROM named, pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE c.oid = coalesce(pg_partition_root(named.oid), named.oid) AND relkind IN ('r', 'p')
