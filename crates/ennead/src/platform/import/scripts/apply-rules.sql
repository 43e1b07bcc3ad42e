-- Applies the file `rules`, from `read-rules.sql`. The application owns its tables here, so policies reach it only if they are forced.
CREATE TEMPORARY TABLE rules (kind text, name text, value text);
\copy rules FROM 'rules'
BEGIN;
SELECT format('ALTER TABLE %s %s ROW LEVEL SECURITY', c.oid::regclass, CASE value WHEN 'FORCE' THEN 'FORCE' ELSE 'NO FORCE' END)
FROM rules JOIN pg_class c ON c.oid::regclass::text = name
WHERE kind = 'table' AND pg_has_role(relowner, 'usage') AND relforcerowsecurity <> (value = 'FORCE') \gexec
SELECT format('ALTER POLICY %I ON %s TO %s, %I', polname, polrelid::regclass, array_to_string(polroles::regrole[], ', '), :'name')
FROM rules JOIN pg_policy ON polrelid::regclass::text = name AND polname = value
WHERE kind = 'policy' AND NOT polroles && ARRAY[0, :'name'::regrole::oid] \gexec
COMMIT;

-- They are of an earlier run, and the source may have changed since.
CREATE TEMPORARY TABLE earlier AS SELECT split_part(unnest(setconfig), '=', 1) AS name FROM pg_db_role_setting
WHERE setrole = 0 AND setdatabase = (SELECT oid FROM pg_database WHERE datname = :'name');
ALTER DATABASE :"name" RESET ALL;
-- The comparison names the settings that fail here.
DO $$
DECLARE wanted record;
BEGIN
    FOR wanted IN SELECT rules.* FROM rules LEFT JOIN pg_settings USING (name)
        WHERE kind = 'setting' OR kind = 'default' AND (value <> reset_val OR name IN (TABLE earlier))
    LOOP
        BEGIN
            IF wanted.name = 'search_path' THEN
                -- In quotes, the list would become a single name.
                PERFORM set_config('search_path', wanted.value, true);
                EXECUTE pg_catalog.format('ALTER DATABASE %I SET search_path FROM CURRENT', pg_catalog.current_database());
                SET LOCAL search_path = '';
            ELSE
                EXECUTE format('ALTER DATABASE %I SET %I = %L', current_database(), wanted.name, wanted.value);
            END IF;
        EXCEPTION WHEN OTHERS THEN NULL;
        END;
    END LOOP;
END $$;
