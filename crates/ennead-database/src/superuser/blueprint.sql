-- What a dump lacks about this database, as a `Blueprint`. It follows `objects`, which is `extension-objects.sql`.
SELECT json_build_object(
    'owner', pg_get_userbyid(datdba),
    'order', CASE datlocprovider
        WHEN 'i' THEN json_build_object('icu', datlocale)
        WHEN 'b' THEN json_build_object('builtin', datlocale)
        ELSE json_build_object('libc', json_build_object('collate', datcollate, 'ctype', datctype)) END,
    'extensions', ARRAY(SELECT json_build_object('name', extname, 'schema', nspname)
        FROM pg_extension e JOIN pg_namespace n ON n.oid = extnamespace
        -- The owner creates its own again, unless it cannot, or one of the superuser's needs it first, or the superuser
        -- has changed privileges on its objects.
        WHERE extname NOT IN ('plpgsql', 'pg_cron') AND (extowner = 'postgres'::regrole
            OR EXISTS (SELECT FROM pg_available_extension_versions WHERE name = extname AND installed AND superuser AND NOT trusted)
            OR extname IN (SELECT extension FROM objects WHERE is_changed AND owner = 'postgres'::regrole::bigint)
            OR EXISTS (SELECT FROM pg_depend JOIN pg_extension other ON (classid, objid) = (other.tableoid, other.oid)
                WHERE (refclassid, refobjid) = (e.tableoid, e.oid) AND other.extowner = 'postgres'::regrole))
        ORDER BY e.oid),
    'released', ARRAY(SELECT extname FROM pg_extension WHERE extowner = datdba AND extname <> 'pg_cron'),
    'privileges', ARRAY(SELECT json_build_object('extension', extension, 'keyword', keyword, 'name', name, 'field', field, 'grants', grants)
        FROM objects WHERE owner = 'postgres'::regrole::bigint AND (field = '' OR is_changed)),
    'defaults', ARRAY(SELECT json_build_object('schema', nspname, 'kind', defaclobjtype::text, 'grants', ARRAY(
            SELECT json_build_array(rolname, privilege_type, is_grantable)
            FROM aclexplode(defaclacl) LEFT JOIN pg_roles r ON r.oid = grantee WHERE grantee <> defaclrole ORDER BY rolname, privilege_type))
        FROM pg_default_acl LEFT JOIN pg_namespace n ON n.oid = defaclnamespace WHERE defaclrole = 'postgres'::regrole),
    'roles', ARRAY(SELECT rolname FROM pg_roles WHERE oid IN (
        SELECT refobjid FROM pg_shdepend WHERE refclassid = 'pg_authid'::regclass AND (dbid = d.oid OR (classid, objid) = (d.tableoid, d.oid)))),
    'settings', ARRAY(SELECT json_build_array(rolname, setconfig)
        FROM pg_db_role_setting LEFT JOIN pg_roles r ON r.oid = setrole WHERE setdatabase = d.oid),
    'grants', ARRAY(SELECT json_build_array(pg_get_userbyid(grantee), privilege_type) FROM aclexplode(datacl)
        WHERE grantee NOT IN (0, datdba)))
FROM pg_database d WHERE datname = current_database()
