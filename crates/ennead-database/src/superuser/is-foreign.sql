-- Whether the role or the database $1 was made for somebody else.
SELECT coalesce(
    -- An owner that can log in is from `ennead database create`, unless the database has had an application.
    (SELECT rolname <> $1 OR (rolcanlogin AND to_regrole($1 || '_migrate') IS NULL)
     FROM pg_database JOIN pg_roles ON pg_roles.oid = datdba WHERE datname = $1),
    EXISTS (SELECT FROM pg_roles role WHERE rolname = $1 AND (
        rolsuper OR rolcreaterole OR rolcreatedb OR rolreplication OR rolbypassrls
        OR EXISTS (SELECT FROM pg_auth_members WHERE member = role.oid AND pg_get_userbyid(roleid) <> 'ennead-guests')
        -- What a restore has kept of a database that was dropped later does not count, nor an import's right to a setting.
        OR EXISTS (SELECT FROM pg_shdepend WHERE refobjid = role.oid AND classid <> 'pg_parameter_acl'::regclass AND NOT EXISTS (SELECT FROM pg_database d
            WHERE (d.oid = dbid OR (d.tableoid, d.oid) = (classid, objid)) AND datdba = role.oid
                AND shobj_description(d.oid, 'pg_database') = 'ennead keeps this state of another database')))))
