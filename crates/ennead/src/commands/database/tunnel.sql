-- Creates the role of a tunnel. It does not get pg_read_all_data, which includes the digests of all passwords.
SET log_statement = 'none'; SET log_min_duration_statement = -1;
BEGIN;
SELECT format('CREATE ROLE %I LOGIN PASSWORD %L CONNECTION LIMIT 10 VALID UNTIL %L', :'role', :'password', now() + :'life'::interval) \gexec
COMMENT ON ROLE :"role" IS :'name';
SELECT :'access' = 'write' AS writes \gset
\if :writes
GRANT :"name" TO :"role";
ALTER ROLE :"role" SET role = :'name';
\else
ALTER ROLE :"role" BYPASSRLS;
ALTER ROLE :"role" SET default_transaction_read_only = on;
GRANT CONNECT ON DATABASE :"name" TO :"role";
SELECT format('GRANT USAGE ON SCHEMA %1$I TO %2$I; GRANT SELECT ON ALL TABLES IN SCHEMA %1$I TO %2$I;
    GRANT SELECT ON ALL SEQUENCES IN SCHEMA %1$I TO %2$I', nspname, :'role')
FROM pg_namespace WHERE nspname !~ '^pg_|^information_schema$' \gexec
SELECT format('GRANT SELECT ON LARGE OBJECT %s TO %I', string_agg(oid::text, ', '), :'role')
FROM pg_largeobject_metadata GROUP BY oid::bigint / 1000 \gexec
\endif
COMMIT;
