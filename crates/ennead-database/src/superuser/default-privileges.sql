-- The statements that give the superuser's future objects the privileges in $1, a list of `DefaultPrivileges`. No text of $1
-- gets into a statement: it only chooses among this database's schemas and roles.
WITH wanted AS (
    SELECT format('ALTER DEFAULT PRIVILEGES FOR ROLE postgres%s', ' IN SCHEMA ' || quote_ident(nspname)) AS start, nspname, objects, grants
    FROM jsonb_to_recordset($1::jsonb) given (schema text, kind text, grants jsonb)
    JOIN (VALUES ('r', 'TABLES'), ('S', 'SEQUENCES'), ('f', 'FUNCTIONS'), ('T', 'TYPES'), ('n', 'SCHEMAS')) kinds (kind, objects) USING (kind)
    LEFT JOIN pg_namespace ON nspname = schema
    WHERE (nspname IS NULL) = (schema IS NULL))
SELECT statement FROM (
    -- Those for all schemas replace PostgreSQL's own defaults, and those for one schema add to them.
    SELECT 1, format('%s REVOKE ALL ON %s FROM PUBLIC', start, objects) FROM wanted WHERE nspname IS NULL
    UNION
    SELECT 2, format('%s GRANT %s ON %s TO %s%s', start, privilege, objects, coalesce(quote_ident(rolname), 'PUBLIC'),
        CASE WHEN (it -> 2)::bool THEN ' WITH GRANT OPTION' END)
    FROM wanted, jsonb_array_elements(grants) it LEFT JOIN pg_roles ON rolname = it ->> 0,
        unnest('{SELECT,INSERT,UPDATE,DELETE,TRUNCATE,REFERENCES,TRIGGER,MAINTAIN,EXECUTE,USAGE,CREATE}'::text[]) privilege
    WHERE privilege = it ->> 1 AND (rolname IS NULL) = (it ->> 0 IS NULL)
) steps (step, statement) ORDER BY step
