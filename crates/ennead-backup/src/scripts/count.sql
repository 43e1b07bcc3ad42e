-- No query on the tables: planning one would run functions of their owners.
SELECT count(*), coalesce(sum((pgstattuple(oid::regclass)).tuple_count), 0) FROM pg_class
    WHERE relkind = 'r' AND relpersistence = 'p' AND relam = (SELECT oid FROM pg_am WHERE amname = 'heap') AND
    relnamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)
