-- Lists the indexes that `check-indexes.sql` has not compared with their tables, the smallest first.
SELECT indexrelid, regexp_replace(indexrelid::regclass::text, '[^A-Za-z0-9_.-]', '?', 'g')
    FROM pg_index JOIN pg_class ON oid = indexrelid
    WHERE relam = (SELECT oid FROM pg_am WHERE amname = 'btree') AND relkind = 'i' AND relpersistence <> 't'
    AND indisready AND indisvalid AND indislive AND (indexprs IS NOT NULL OR indpred IS NOT NULL)
    ORDER BY relpages, indexrelid
