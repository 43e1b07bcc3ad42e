-- The statements that give the objects of extensions the privileges in $1, a list of `Privileges`. It follows `objects`, which is
-- `extension-objects.sql`. No text of $1 gets into a statement: it only chooses among this database's objects and roles.
, changed AS (
    SELECT DISTINCT keyword, name, CASE WHEN field <> '' THEN format(' (%I)', field) END AS field, owner, objects.grants AS has, wanted.grants AS wants,
        only_revokes
    FROM objects JOIN jsonb_to_recordset($1::jsonb) wanted (extension text, keyword text, name text, field text, grants jsonb, only_revokes bool)
        USING (extension, keyword, name, field)
    WHERE objects.grants <> wanted.grants)
SELECT statement FROM (
    SELECT 1, format('REVOKE ALL%s ON %s %s FROM %s CASCADE', field, keyword, name, coalesce(quote_ident(it ->> 0), 'PUBLIC'))
    FROM changed, jsonb_array_elements(has) it
    UNION
    SELECT 2, format('GRANT %s%s ON %s %s TO %s%s', privilege, field, keyword, name, coalesce(quote_ident(rolname), 'PUBLIC'),
        CASE WHEN (it -> 2)::bool THEN ' WITH GRANT OPTION' END)
    FROM changed, jsonb_array_elements(wants) it LEFT JOIN pg_roles ON rolname = it ->> 0,
        unnest('{SELECT,INSERT,UPDATE,DELETE,TRUNCATE,REFERENCES,TRIGGER,MAINTAIN,EXECUTE,USAGE,CREATE}'::text[]) privilege
    WHERE privilege = it ->> 1 AND (rolname IS NULL) = (it ->> 0 IS NULL)
        AND (NOT only_revokes OR it IN (SELECT jsonb_array_elements(has)) OR (keyword, privilege) = ('SCHEMA', 'USAGE'))
) steps (step, statement) ORDER BY step
