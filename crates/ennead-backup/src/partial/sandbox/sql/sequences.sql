-- The sequences that number the tables of `family`. `raise` moves one past the numbers in such a column, or in a column that
-- refers to it: those may be of rows that are gone. It is NULL for a sequence that descends.
, fed (sequence, relid, attnum) AS (
    SELECT objid, refobjid, refobjsubid FROM pg_depend
    WHERE classid = 'pg_class'::regclass AND refclassid = classid AND refobjid IN (TABLE family) AND deptype IN ('a', 'i')
    UNION
    SELECT refobjid, adrelid, adnum FROM pg_depend JOIN pg_attrdef d ON (classid, objid) = (d.tableoid, d.oid)
    WHERE refclassid = 'pg_class'::regclass AND adrelid IN (TABLE family)),
numbered AS (
    TABLE fed
    UNION
    SELECT sequence, conrelid, conkey[array_position(confkey, attnum::int2)] FROM fed JOIN pg_constraint ON confrelid = relid)
SELECT sequence::regclass::text AS sequence, CASE WHEN seqincrement > 0 THEN
    CASE WHEN atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype) THEN
        format('SELECT setval(%L, used) FROM (SELECT max(%I) AS used FROM %s) it, %1$s WHERE used > last_value - (NOT is_called)::int AND used <= %4$s',
            sequence::regclass, attname, relid::regclass, seqmax) ELSE '' END END AS raise
FROM numbered JOIN pg_sequence ON seqrelid = sequence JOIN pg_attribute a ON (attrelid, a.attnum) = (relid, numbered.attnum)
