-- Prints, by name, each database's OID, and that of the database whose empty files it has, if any.
SELECT json_object_agg(datname, json_build_array(oid::int8,
    pg_read_file(format('base/%s/ennead-left-out', oid), 0, 10, true)::int8)) FROM pg_database
