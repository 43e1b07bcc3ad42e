-- Undoes `close-source.sql`. Writes work again before the triggers are gone, because dropping one waits for readers.
SELECT format('ALTER DATABASE %I RESET default_transaction_read_only', datname) FROM pg_database
WHERE datname = current_database() AND pg_has_role(datdba, 'usage') \gexec
CREATE SCHEMA IF NOT EXISTS ennead_moved;
CREATE OR REPLACE FUNCTION ennead_moved.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
\unset ON_ERROR_STOP
SET lock_timeout = '1s';
SELECT format('DROP TRIGGER ennead_moved ON %s', tgrelid::regclass) FROM pg_trigger WHERE tgname = 'ennead_moved' \gexec
DROP SCHEMA ennead_moved CASCADE;
