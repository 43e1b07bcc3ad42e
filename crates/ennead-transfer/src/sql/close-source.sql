-- The statements that make the source refuse writes. A read-only default is not enough: some drivers begin every transaction
-- with READ WRITE. Triggers also stop superusers, and creating one waits for the transactions that have written to its table.
SELECT statement FROM (
    SELECT 1, $$SET synchronous_commit = off; SET lock_timeout = '20s'$$
    UNION ALL
    SELECT 2, format('ALTER DATABASE %I SET default_transaction_read_only = on', datname) FROM pg_database
    WHERE datname = current_database() AND pg_has_role(datdba, 'usage')
    UNION ALL
    SELECT 3, $statement$DO $$
        DECLARE client int;
        BEGIN
            FOR client IN SELECT pid FROM pg_stat_activity
                WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()
            LOOP
                BEGIN PERFORM pg_terminate_backend(client); EXCEPTION WHEN insufficient_privilege THEN NULL; END;
            END LOOP;
        END $$;
        CREATE SCHEMA IF NOT EXISTS ennead_moved;
        CREATE OR REPLACE FUNCTION ennead_moved.refuse() RETURNS trigger LANGUAGE plpgsql
        AS $$BEGIN RAISE read_only_sql_transaction USING MESSAGE = 'this database has moved, and takes no more writes'; END$$ $statement$
    UNION ALL
    -- One transaction for each table, so there is no deadlock with clients.
    SELECT 4, format('CREATE TRIGGER ennead_moved BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON %1$s EXECUTE FUNCTION ennead_moved.refuse();
        ALTER TABLE ONLY %1$s ENABLE ALWAYS TRIGGER ennead_moved', oid::regclass)
    FROM pg_class c WHERE relkind IN ('r', 'p') AND relpersistence <> 't' AND oid >= 16384
        AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
        AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgname = 'ennead_moved')
) steps (step, statement) ORDER BY step
