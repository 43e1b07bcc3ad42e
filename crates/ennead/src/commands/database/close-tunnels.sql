-- Removes the role of this tunnel, and those of tunnels that were never closed.
\connect :name
CREATE TEMPORARY TABLE closed AS SELECT rolname FROM pg_roles
WHERE rolname = :'role' OR rolname ~ '-tunnel-' AND rolvaliduntil < now() AND shobj_description(oid, 'pg_authid') = :'name';
SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename IN (TABLE closed);
SELECT format('REASSIGN OWNED BY %1$I TO %2$I; DROP OWNED BY %1$I; DROP ROLE %1$I', rolname, :'name') FROM closed \gexec
