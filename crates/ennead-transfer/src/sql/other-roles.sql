-- The roles with settings that matter in this database, other than the application's, which is $1 or else the owner.
SELECT DISTINCT rolname FROM pg_db_role_setting JOIN pg_roles r ON r.oid = setrole, pg_database d
WHERE datname = current_database() AND CASE $1 WHEN '' THEN r.oid <> datdba ELSE rolname <> $1 END
    AND (setdatabase = d.oid OR setdatabase = 0 AND EXISTS (SELECT FROM pg_shdepend WHERE refobjid = setrole AND d.oid IN (dbid, objid)))
