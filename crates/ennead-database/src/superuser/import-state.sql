-- What an import finds in this database. It reads only catalogs: an application could make a schema of that name too.
SELECT json_build_object(
    'is_importing', EXISTS (SELECT FROM pg_namespace WHERE nspname = 'ennead_import' AND nspowner = 'postgres'::regrole),
    'has_tables', EXISTS (SELECT FROM pg_class c WHERE oid >= 16384 AND relkind IN ('r', 'p', 'f', 'm')
        AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')),
    -- A subscription gets its tables only after it is enabled.
    'is_following', (SELECT bool_or(subenabled AND s.oid IN (SELECT srsubid FROM pg_subscription_rel))
        FROM pg_subscription s JOIN pg_database d ON d.oid = subdbid
        WHERE datname = current_database()))
