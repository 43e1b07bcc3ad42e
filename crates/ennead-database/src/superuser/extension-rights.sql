-- The statements that let the role $2 use the new extension $1, and no more.
-- An extension keeps what its users add in these tables. pg_cron has functions for that.
SELECT format('GRANT SELECT, INSERT, UPDATE, DELETE ON %s TO %I', c.oid::regclass, $2)
FROM pg_extension, pg_class c
WHERE extname = $1 AND extname <> 'pg_cron' AND c.oid = ANY (extconfig) AND relkind = 'r'
UNION ALL
-- With its options, a request could show the server's certificates to etcd.
SELECT format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', p.oid::regprocedure)
FROM pg_proc p JOIN pg_depend ON (classid, objid) = (p.tableoid, p.oid)
JOIN pg_extension e ON (refclassid, refobjid) = (e.tableoid, e.oid)
WHERE extname = $1 AND deptype = 'e' AND proname = 'http_set_curlopt'
