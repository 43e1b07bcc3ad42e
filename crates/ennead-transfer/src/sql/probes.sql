-- Queries that find rows which logical replication cannot copy. One that has a row, or fails, means that `problem` applies.
-- Without a key, a changed row is found by comparing all columns, as DISTINCT does.
SELECT format('SELECT DISTINCT * FROM %s LIMIT 0', c.oid::regclass) AS query,
    format('%s has no primary key, and a column whose values cannot be compared, such as json; add a primary key', c.oid::regclass) AS problem
FROM pg_class c WHERE relkind = 'r' AND relpersistence = 'p' AND relreplident = 'f'
    AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND indimmediate)
UNION ALL
-- A dump adds such a constraint after the rows, but a subscription checks each row against it.
SELECT format('SELECT FROM ONLY %s WHERE NOT (%s)', conrelid::regclass, pg_get_expr(conbin, conrelid)),
    format('rows of %s break the NOT VALID constraint %I; repair them, or drop it until the import is finished', conrelid::regclass, conname)
FROM pg_constraint JOIN pg_class c ON c.oid = conrelid WHERE contype = 'c' AND NOT convalidated AND relkind = 'r' AND relpersistence = 'p'
UNION ALL
SELECT format('SELECT FROM (SELECT %I AS value FROM ONLY %s) it WHERE NOT (%s)', attname, attrelid::regclass, pg_get_expr(conbin, 0)),
    format('rows of %s break the NOT VALID constraint %I of %s; repair them, or drop it until the import is finished', attrelid::regclass, conname, contypid::regtype)
FROM pg_constraint JOIN pg_attribute ON atttypid = contypid JOIN pg_class c ON c.oid = attrelid
WHERE contype = 'c' AND NOT convalidated AND relkind = 'r' AND relpersistence = 'p' AND NOT attisdropped
