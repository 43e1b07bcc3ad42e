-- Describes the next value of each sequence, for `compare.sql`.
SELECT format('COPY (SELECT %L, %L, last_value::numeric + is_called::int * %s, NULL FROM %2$s) TO STDOUT', 'next value of', seqrelid::regclass, seqincrement)
FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid
WHERE relpersistence <> 't' AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e') \gexec
