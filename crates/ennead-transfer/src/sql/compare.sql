-- Compares the tables `expected`, which describes the source, and `found`, which describes this database. Fills `differences`.
ANALYZE expected, found;

-- Returns a query or a function as this server prints it, or NULL if it is not valid here. Changes nothing.
CREATE FUNCTION pg_temp.reparsed(name text, code text) RETURNS text LANGUAGE plpgsql STRICT AS $$
BEGIN
    IF code ~ '^CREATE RULE' THEN
        EXECUTE 'CREATE OR REPLACE' || substr(code, 7);
        code := (SELECT pg_get_ruledef(oid) FROM pg_rewrite WHERE format('%I on %s', rulename, ev_class::regclass) = name);
    ELSIF code ~ '^CREATE' THEN
        EXECUTE code;
        code := pg_get_functiondef(name::regprocedure);
    ELSE
        EXECUTE 'CREATE TEMPORARY VIEW reparsed AS ' || code;
        code := pg_get_viewdef('pg_temp.reparsed'::regclass);
    END IF;
    RAISE SQLSTATE 'EN000';
EXCEPTION
    WHEN SQLSTATE 'EN000' THEN RETURN code;
    WHEN OTHERS THEN RETURN NULL;
END $$;

-- No snapshot holds a sequence still, so the source's values are from before and after the copy.
UPDATE expected e SET definition = f.definition FROM found f
WHERE (e.kind, e.name) = (f.kind, f.name) AND e.kind = 'next value of' AND (SELECT
    f.definition::numeric BETWEEN min(definition::numeric) AND max(definition::numeric) FROM expected WHERE (kind, name) = (f.kind, f.name));
-- Here, the database has what the source's server had for all its databases.
DELETE FROM found WHERE kind = 'server setting' AND name NOT IN (SELECT name FROM expected WHERE kind ~ '^(server )?setting$');
UPDATE expected SET kind = 'setting' WHERE kind = 'server setting';
UPDATE found SET kind = 'setting' WHERE kind = 'server setting';

CREATE TEMPORARY TABLE differences AS
SELECT DISTINCT kind, name, e.kind IS NULL AS is_extra, f.kind IS NULL AS is_missing,
    split_part(e.definition, ' ', 1) AS in_source, split_part(f.definition, ' ', 1) AS in_target
FROM expected e FULL JOIN found f USING (kind, name)
WHERE CASE
    WHEN e.kind IS NULL OR f.kind IS NULL THEN kind <> 'rows of the view'
    WHEN e.definition IS DISTINCT FROM f.definition THEN true
    WHEN e.query IS NOT DISTINCT FROM f.query THEN false
    ELSE (pg_temp.reparsed(name, pg_temp.reparsed(name, e.query)) = pg_temp.reparsed(name, pg_temp.reparsed(name, f.query))) IS NOT TRUE END;
-- The parts of a missing object are not worth a line each.
DELETE FROM differences part USING differences whole
WHERE (whole.is_extra OR whole.is_missing) AND whole.kind !~ ' o[fn]$|^column$|setting|job'
    AND (part.kind ~ ' o[fn]$' AND part.name = whole.name OR part.kind = 'column' AND starts_with(part.name, whole.name || '.'));
