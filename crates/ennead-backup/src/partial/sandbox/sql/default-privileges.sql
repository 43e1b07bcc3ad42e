-- The statements that take away each privilege which this role's new tables and sequences would give, and that bring it back.
SELECT format('%s REVOKE %s FROM %s', prefix, what, who) AS disable,
    format('%s GRANT %s TO %s %s', prefix, what, who, CASE WHEN is_grantable THEN 'WITH GRANT OPTION' END) AS enable
FROM pg_default_acl, aclexplode(defaclacl),
    concat('ALTER DEFAULT PRIVILEGES', ' IN SCHEMA ' || nullif(defaclnamespace, 0)::regnamespace::text) prefix,
    concat(privilege_type, ' ON ', CASE defaclobjtype WHEN 'r' THEN 'TABLES' ELSE 'SEQUENCES' END) what,
    concat(CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END) who
WHERE pg_get_userbyid(defaclrole) = current_user AND defaclobjtype IN ('r', 'S') AND grantee <> defaclrole
