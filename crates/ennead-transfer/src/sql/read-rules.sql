-- The policies that applied to the application at the source, where its role was $1. pg_restore does not bring that.
SELECT 'table' AS kind, c.oid::regclass::text AS name,
    CASE WHEN rolsuper OR rolbypassrls OR pg_has_role(r.oid, relowner, 'usage') AND NOT relforcerowsecurity THEN 'NO FORCE' ELSE 'FORCE' END AS value
FROM pg_class c, pg_roles r WHERE relrowsecurity AND rolname = $1
UNION ALL
SELECT DISTINCT 'policy', polrelid::regclass::text, polname::text FROM pg_policy, unnest(polroles) named, pg_roles r
WHERE rolname = $1 AND NOT rolsuper AND CASE WHEN named <> 0 THEN pg_has_role(r.oid, named, 'usage') END
