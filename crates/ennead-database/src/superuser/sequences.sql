-- The next sequences after the OID $1, and the part of its range that each has used. The range ends with the narrowest column that gets its numbers.
WITH batch AS (
    SELECT s.*, nspname || '.' || relname AS name
    FROM pg_sequence s JOIN pg_class c ON c.oid = seqrelid JOIN pg_namespace n ON n.oid = relnamespace
    WHERE seqrelid > $1::oid AND relpersistence <> 't' ORDER BY seqrelid LIMIT 500),
fed (seqrelid, attrelid, attnum) AS (
    SELECT seqrelid, refobjid, refobjsubid FROM batch JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = seqrelid
    WHERE refclassid = 'pg_class'::regclass AND deptype IN ('a', 'i')
    UNION
    SELECT seqrelid, adrelid, adnum FROM batch JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = seqrelid
        JOIN pg_attrdef d ON classid = 'pg_attrdef'::regclass AND d.oid = objid),
referring AS (
    SELECT seqrelid, conrelid, conkey[array_position(confkey, attnum::int2)]
    FROM fed JOIN pg_constraint ON confrelid = attrelid AND attnum = ANY (confkey)),
narrowest AS (
    SELECT seqrelid, min(CASE coalesce(nullif(typbasetype, 0), atttypid) WHEN 'int2'::regtype THEN 32767 WHEN 'int4'::regtype THEN 2147483647 END) AS bound
    FROM (TABLE fed UNION TABLE referring) columns JOIN pg_attribute USING (attrelid, attnum) JOIN pg_type t ON t.oid = atttypid GROUP BY 1),
-- Reading these would wait for the transaction that changes them.
locked AS (
    SELECT relation FROM pg_locks JOIN pg_database d ON d.oid = database
    WHERE datname = current_database() AND locktype = 'relation' AND mode !~ '^(AccessShare|Row)')
SELECT seqrelid::int8 AS id, name, CASE
    WHEN seqrelid IN (TABLE locked) OR seqcycle AND (low, high) = (seqmin, seqmax) THEN NULL
    WHEN seqincrement > 0 THEN (pg_sequence_last_value(seqrelid) - low) / greatest(high - low, 1)
    ELSE (high - pg_sequence_last_value(seqrelid)) / greatest(high - low, 1) END::float8 AS used
FROM batch LEFT JOIN narrowest USING (seqrelid), LATERAL (SELECT greatest(seqmin, -bound - 1)::numeric, least(seqmax, bound)::numeric) range (low, high)
