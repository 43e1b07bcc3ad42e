-- The number of unlogged tables, and the names of the first $1. An extension knows what its own are for.
WITH unlogged AS (
    SELECT format('%I.%I', nspname, relname) AS name FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind = 'r' AND relpersistence = 'u'
        AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e'))
SELECT json_build_array((SELECT count(*) FROM unlogged), ARRAY(SELECT name FROM unlogged ORDER BY 1 LIMIT $1::int))
