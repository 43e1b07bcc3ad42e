-- At most $1 collations whose library is not the one that sorted the indexes: the database's own, and those that indexes name.
SELECT 'default' FROM pg_database WHERE datname = current_database() AND datcollversion <> pg_database_collation_actual_version(oid)
UNION ALL
SELECT collname::text FROM pg_collation
WHERE CASE WHEN oid IN (SELECT unnest(indcollation) FROM pg_index) THEN collversion <> pg_collation_actual_version(oid) END
LIMIT $1::int
