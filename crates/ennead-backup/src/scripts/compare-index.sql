-- Compares an index with its table, and prints the SQLSTATE last.
\set ON_ERROR_STOP off
\set VERBOSITY sqlstate
SELECT bt_index_check(:'index'::regclass, true, true);
\echo :SQLSTATE
