-- Finds the grants to clients in `public` that no migration makes: it revokes all, and repeats the statements in the setting `ennead.grants`.
-- The caller reads the tables `wider` and `unclear`, and MUST ROLL BACK.
SET LOCAL search_path = ''; SET LOCAL client_min_messages = error; SET LOCAL lock_timeout = '10s';

CREATE TEMPORARY VIEW granted AS
SELECT kind, name, field, grantee::regrole::text AS client, privilege_type AS privilege FROM (
    SELECT oid, relnamespace, relowner, 'TABLE', oid::regclass::text, '', relacl FROM pg_class WHERE relkind <> 'S'
    UNION ALL
    SELECT oid, relnamespace, relowner, 'TABLE', oid::regclass::text, quote_ident(attname), attacl
    FROM pg_class JOIN pg_attribute ON attrelid = oid WHERE NOT attisdropped
    UNION ALL
    SELECT oid, pronamespace, proowner, 'ROUTINE', oid::regprocedure::text, '', proacl FROM pg_proc
) object (oid, schema, owner, kind, name, field, acl), aclexplode(acl)
WHERE schema = to_regnamespace('public') AND owner = to_regrole('supabase') AND grantee IN (to_regrole('anon'), to_regrole('authenticated'))
    AND NOT EXISTS (SELECT FROM pg_depend WHERE objid = object.oid AND deptype = 'e');
CREATE TEMPORARY TABLE actual AS TABLE granted;
CREATE TEMPORARY TABLE unclear (file text);

SET LOCAL search_path = public, extensions, pg_temp;
DO $$
DECLARE it record; has_granted_all boolean := false;
BEGIN
  FOR it IN SELECT DISTINCT kind, name FROM pg_temp.actual LOOP
    EXECUTE format('REVOKE ALL ON %s %s FROM anon, authenticated CASCADE', it.kind, it.name);
  END LOOP;

  FOR it IN SELECT step ->> 0 AS file, step ->> 1 AS statement FROM json_array_elements(current_setting('ennead.grants')::json) step LOOP
    BEGIN
      EXECUTE it.statement;
      has_granted_all := has_granted_all OR it.statement ~* '^grant .* on all ';
    -- Its object may have been dropped or renamed since. Then only a grant on all objects can have reached it.
    EXCEPTION WHEN OTHERS THEN
      INSERT INTO pg_temp.unclear SELECT it.file WHERE has_granted_all OR coalesce(it.statement, '') !~* '^revoke';
    END;
  END LOOP;
END $$;
SET LOCAL search_path = '';

CREATE TEMPORARY TABLE wider AS
WITH extra AS (
    SELECT kind, name, client, array_agg(privilege ORDER BY privilege) AS privileges
    FROM (TABLE actual EXCEPT TABLE granted) difference WHERE field = '' GROUP BY kind, name, client)
SELECT name, client, 1 AS step, format('REVOKE %s ON %s %s FROM %s;', array_to_string(privileges, ', '), kind, name, client) AS statement FROM extra
UNION ALL
-- That also revokes them on each column.
SELECT name, client, 2, format('GRANT %s (%s) ON TABLE %s TO %s;', privilege, string_agg(field, ', ' ORDER BY field), name, client)
FROM extra JOIN actual USING (kind, name, client) WHERE field <> '' AND privilege = ANY (privileges) GROUP BY name, client, privilege;
