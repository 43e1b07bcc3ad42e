-- The foreign keys from and to the tables of `family`, without the copies that partitions have of them.
SELECT conrelid::regclass::text AS table, conname AS name, ARRAY[conrelid::regclass::text, quote_ident(conname)] AS shown,
    pg_get_constraintdef(oid) AS definition,
    format('COMMENT ON CONSTRAINT %I ON %s IS %L', conname, conrelid::regclass, obj_description(oid, 'pg_constraint')) AS comment
FROM pg_constraint WHERE contype = 'f' AND conparentid = 0 AND (conrelid IN (TABLE family) OR confrelid IN (TABLE family)) ORDER BY oid
