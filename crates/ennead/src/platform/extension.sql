-- Creates an extension in the current database, and lets its owner use it.
SELECT format('CREATE SCHEMA %I AUTHORIZATION %I', :'schema', :'name') WHERE NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = :'schema') \gexec
SELECT format('CREATE EXTENSION IF NOT EXISTS %I SCHEMA %I CASCADE', :'extension', coalesce(min(schema::text), :'schema'))
FROM pg_available_extension_versions WHERE name = :'extension' \gexec
SELECT format('GRANT SELECT, INSERT, UPDATE, DELETE ON %s TO %I', oid::regclass, :'name')
FROM pg_class WHERE relkind = 'r' AND oid IN (SELECT unnest(extconfig) FROM pg_extension WHERE extname = :'extension' AND extname <> 'pg_cron') \gexec
-- With its options, a request could show the server's certificates to etcd.
SELECT format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', pg_proc.oid::regprocedure) FROM pg_proc JOIN pg_depend ON objid = pg_proc.oid
WHERE proname = 'http_set_curlopt' AND deptype = 'e' AND refobjid = (SELECT oid FROM pg_extension WHERE extname = 'http') \gexec
-- Jobs run only for roles that can log in. pg_hba.conf keeps clients from using this one.
SELECT format('GRANT USAGE ON SCHEMA cron TO %1$I; ALTER ROLE %1$I LOGIN', :'name') WHERE :'extension' = 'pg_cron' \gexec
