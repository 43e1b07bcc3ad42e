-- A function that gives this database the rows of `settings.sql`, as JSON. The comparison names the settings that fail.
CREATE FUNCTION pg_temp.apply_settings(settings json) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    wanted record;
    -- They are of an earlier run, and the source may have changed since.
    earlier text[] := ARRAY(SELECT lower(split_part(unnest(setconfig), '=', 1)) FROM pg_db_role_setting
        WHERE setrole = 0 AND setdatabase = (SELECT oid FROM pg_database WHERE datname = current_database()));
BEGIN
    EXECUTE format('ALTER DATABASE %I RESET ALL', current_database());
    FOR wanted IN SELECT it.* FROM json_to_recordset(settings) it (is_servers bool, name text, value text)
        LEFT JOIN pg_settings here ON lower(here.name) = it.name
        WHERE NOT is_servers OR it.name = ANY (earlier) OR value <> reset_val AND (value, reset_val) <> ('C', 'C.UTF-8')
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
END $$
