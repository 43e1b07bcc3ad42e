SELECT count(*), coalesce(sum((xpath('/row/n/text()', query_to_xml(
    format('SELECT count(*) AS n FROM %s', oid::regclass), false, true, '')))[1]::text::bigint), 0)
    FROM pg_class WHERE relkind = 'r' AND relpersistence = 'p' AND
    relnamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)
