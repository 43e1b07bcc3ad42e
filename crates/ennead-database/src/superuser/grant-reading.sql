-- The statements that let the role $1 read what the database's owner can. Reading runs the owner's functions, so it gets no more:
-- neither the superuser's schemas, nor `pg_read_all_data`, which includes the digests of all passwords.
WITH owner AS (SELECT datdba AS id FROM pg_database WHERE datname = current_database()),
schemas AS (
    SELECT oid, nspname FROM pg_namespace, owner
    WHERE nspname !~ '^pg_|^information_schema$' AND (pg_has_role(id, nspowner, 'USAGE') OR has_schema_privilege(id, oid, 'USAGE')))
SELECT format('GRANT USAGE ON SCHEMA %I TO %I', nspname, $1) FROM schemas
UNION ALL
SELECT format('GRANT SELECT ON %s TO %I', string_agg(format('%I.%I', nspname, relname), ', '), $1)
FROM pg_class c JOIN schemas ON schemas.oid = relnamespace, owner
WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S')
    AND (pg_has_role(id, relowner, 'USAGE') OR has_table_privilege(id, c.oid, 'SELECT'))
GROUP BY c.oid::bigint / 1000
UNION ALL
SELECT format('GRANT SELECT ON LARGE OBJECT %s TO %I', string_agg(oid::text, ', '), $1) FROM pg_largeobject_metadata, owner
WHERE pg_has_role(id, lomowner, 'USAGE') GROUP BY oid::bigint / 1000
