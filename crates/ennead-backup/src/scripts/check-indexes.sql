-- Prints only errors, one for each damaged index. Comparing an index with its table would run the functions in its
-- expressions, so of such an index, this checks only the order. Each of several sessions takes its share.
\set ON_ERROR_STOP off
SELECT format('SELECT WHERE bt_index_check(%s::regclass, %L, %2$L) IS NULL', indexrelid, indexprs IS NULL AND indpred IS NULL)
    FROM pg_index JOIN pg_class ON oid = indexrelid
    WHERE relam = (SELECT oid FROM pg_am WHERE amname = 'btree') AND relkind = 'i' AND relpersistence <> 't'
    AND indisready AND indisvalid AND indislive AND abs(hashoid(indexrelid)::int8) % :'jobs' = :'job' \gexec
