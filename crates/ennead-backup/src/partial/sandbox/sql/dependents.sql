-- What uses the tables of `family` or their types, also through views. Their own indexes, policies and the like do not count.
, users (classid, objid) AS (
    SELECT classid, objid FROM pg_depend d
    WHERE (refclassid, refobjid) IN (SELECT tableoid, oid FROM pg_class WHERE oid IN (TABLE family)
            UNION SELECT 'pg_type'::regclass, reltype FROM pg_class WHERE oid IN (TABLE family))
        AND (classid = 'pg_publication_rel'::regclass OR deptype = 'n' AND NOT EXISTS (SELECT FROM pg_depend own
            WHERE (own.classid, own.objid) = (d.classid, d.objid) AND own.deptype IN ('a', 'i') AND own.refobjid IN (TABLE family)))
    UNION
    SELECT d.classid, d.objid FROM users JOIN pg_rewrite r ON (users.classid, users.objid) = (r.tableoid, r.oid) AND rulename = '_RETURN'
        JOIN pg_depend d ON (d.refclassid, d.refobjid, d.deptype) = ('pg_class'::regclass, ev_class, 'n'))
SELECT DISTINCT coalesce(pg_describe_object(c.tableoid, c.oid, 0), pg_describe_object(classid, objid, 0)) AS name,
    coalesce(relkind = 'm', false) AS is_materialized
FROM users LEFT JOIN pg_rewrite r ON (classid, objid) = (r.tableoid, r.oid) AND rulename = '_RETURN' LEFT JOIN pg_class c ON c.oid = ev_class
WHERE (classid, objid) NOT IN (SELECT tableoid, oid FROM pg_constraint WHERE conparentid <> 0) ORDER BY 1
