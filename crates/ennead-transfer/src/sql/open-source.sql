-- Undoes `close-source.sql`, but leaves its triggers without effect: dropping one waits for readers.
DO $$
BEGIN
    IF pg_has_role((SELECT datdba FROM pg_database WHERE datname = current_database()), 'usage') THEN
        EXECUTE format('ALTER DATABASE %I RESET default_transaction_read_only', current_database());
    END IF;
END $$;
CREATE SCHEMA IF NOT EXISTS ennead_moved;
CREATE OR REPLACE FUNCTION ennead_moved.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
SET lock_timeout = '1s';
