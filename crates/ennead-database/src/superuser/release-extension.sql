-- Gives the extension $1 to the database's owner. Its objects stay the superuser's. PostgreSQL has no statement for that.
WITH released AS (
    UPDATE pg_extension e SET extowner = datdba FROM pg_database d
    WHERE extname = $1 AND datname = current_database() AND extowner <> datdba
    RETURNING d.oid, e.tableoid, e.oid, 0, 'pg_authid'::regclass, extowner, 'o'::"char")
INSERT INTO pg_shdepend (dbid, classid, objid, objsubid, refclassid, refobjid, deptype) TABLE released
