-- Drops the databases with empty files. One with a prepared transaction stays, but admits nobody.
CREATE TEMPORARY TABLE left_out AS SELECT oid, datname FROM pg_database
    WHERE pg_read_file(format('base/%s/ennead-left-out', oid), 0, 10, true) IS NOT NULL;
UPDATE pg_database SET datallowconn = false, datistemplate = false WHERE oid IN (SELECT oid FROM left_out);
DELETE FROM pg_subscription WHERE subdbid IN (SELECT oid FROM left_out);
SELECT format('DROP DATABASE %I', datname) FROM left_out
    WHERE datname NOT IN (SELECT database FROM pg_prepared_xacts) \gexec
