-- The statements after which the role $2 has exactly the tables in $1 that are in this database, with their partitions.
WITH named AS (
    SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE concat_ws('.', current_database(), nspname, relname) = ANY (string_to_array($1, ' '))
), wanted AS (
    SELECT oid FROM named UNION SELECT relid FROM named, pg_partition_tree(oid)
), granted AS (
    SELECT c.oid, count(*) AS rights FROM pg_class c, aclexplode(relacl) WHERE grantee = to_regrole(quote_ident($2)) GROUP BY c.oid
)
SELECT format('GRANT SELECT, INSERT, UPDATE, DELETE ON %s TO %I', oid::regclass, $2)
FROM wanted LEFT JOIN granted USING (oid) WHERE rights IS NULL OR rights < 4
UNION ALL
SELECT format('REVOKE ALL ON %s FROM %I', oid::regclass, $2) FROM granted WHERE oid NOT IN (SELECT oid FROM wanted)
