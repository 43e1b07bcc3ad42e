-- The table $1, its partitions, and the tables that inherit from it.
WITH RECURSIVE tree (oid) AS (SELECT $1::regclass::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = oid)
SELECT oid::regclass::text AS name, relispartition OR oid = $1::regclass AS is_part, relpersistence = 'u' AND relkind = 'r' AS is_unlogged
FROM tree JOIN pg_class USING (oid) ORDER BY 1
