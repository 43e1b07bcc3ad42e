-- Describes the rows of each table, for `compare.sql`: their number and, if `digests` is true, a digest that depends on
-- neither their order, the order of columns, nor the database's encoding.
\set digest 'sum((''x'' || left(md5(convert_to(%s::text, ''UTF8'')), 16))::bit(64)::bigint)'
SELECT CASE WHEN :digests AND condition IS NULL AND relkind = 'r'
    THEN format('COPY (SELECT %L, %L, concat_ws('' '', count(*), %s), NULL FROM ONLY %2$s t) TO STDOUT', 'rows of', c.oid::regclass,
        format(:'digest', (SELECT format('ROW(%s)', string_agg('t.' || quote_ident(attname), ', ' ORDER BY convert_to(attname, 'UTF8')))
            FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped)))
    ELSE format('COPY (SELECT %L, %L, count(*), NULL FROM %s %2$s %4$s) TO STDOUT', CASE relkind WHEN 'm' THEN 'rows of the view' ELSE 'rows of' END,
        c.oid::regclass, CASE relkind WHEN 'r' THEN 'ONLY' END, condition) END
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    -- Of an extension's table, only the rows that users have added.
    LEFT JOIN (SELECT unnest(extconfig) AS oid, unnest(extcondition) AS condition FROM pg_extension WHERE extname <> 'pg_cron') configuration ON configuration.oid = c.oid
WHERE nspname !~ '^pg_|^(information_schema|ennead_import)$'
    -- A dump may load partitions through their table.
    AND CASE WHEN :digests THEN relkind IN ('r', 'm') AND relispopulated ELSE relkind IN ('r', 'p') AND NOT relispartition END
    AND (condition IS NOT NULL OR NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')) \gexec
-- In parts, because an object may be larger than any value.
SELECT format('COPY (SELECT ''contents of'', ''the large objects'', concat_ws('' '', count(DISTINCT oid), %s), NULL FROM pg_largeobject_metadata,
        generate_series(0, %s, 1 << 20) start) TO STDOUT',
    format(:'digest', CASE WHEN :digests THEN 'ROW(oid, start, md5(lo_get(oid, start, 1 << 20)))' ELSE 'oid' END),
    CASE WHEN :digests THEN '(SELECT lo_lseek64(file, 0, 2) + lo_close(file) FROM lo_open(oid, 262144) file)' ELSE '0' END) \gexec
