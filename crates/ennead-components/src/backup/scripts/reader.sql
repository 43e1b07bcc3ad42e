CREATE ROLE "ennead-reader" LOGIN BYPASSRLS IN ROLE pg_read_all_data;
-- That role does not include large objects.
ALTER ROLE "ennead-reader" SET lo_compat_privileges = on;
SELECT format('GRANT CONNECT ON DATABASE %I TO %I', datname, 'ennead-reader'),
       format('ALTER DATABASE %I CONNECTION LIMIT -1', datname)
FROM pg_database WHERE datconnlimit > -2 AND datname NOT IN ('template0', 'template1') \gexec
