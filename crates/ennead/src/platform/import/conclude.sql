-- Removes what an import needed.
\connect :name
BEGIN;
DROP SCHEMA ennead_import CASCADE;
REASSIGN OWNED BY :"loader" TO :"name";
DROP OWNED BY :"loader";
DROP ROLE :"loader";
COMMIT;
