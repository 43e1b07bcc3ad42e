-- Describes a database from its catalogs, for `compare.sql`: one row of kind, name, definition and query for each object.
-- PostgreSQL prints the same expression in several ways, so expressions are apart from the definition, in a query that can be parsed again.
-- It changes nothing, and runs on PostgreSQL 12 and later: newer columns are read through JSON.
-- $1 is the database's name on the platform, $2 the application's role, and $3 the import's own publication and subscription.
WITH schemas AS (
    SELECT oid, nspname FROM pg_namespace n WHERE nspname !~ '^pg_|^(information_schema|ennead_import|ennead_moved)$'
        AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = n.tableoid AND objid = n.oid AND deptype = 'e')),
candidates (classid, objid) AS (
    SELECT classid, objid FROM pg_depend WHERE refclassid = 'pg_namespace'::regclass AND refobjid IN (SELECT oid FROM schemas) AND deptype = 'n'
        AND classid::regclass::text NOT IN ('pg_extension', 'pg_default_acl')
    UNION SELECT tableoid, oid FROM pg_namespace WHERE oid IN (SELECT oid FROM schemas) AND nspname <> 'public'
    UNION SELECT tableoid, oid FROM pg_extension WHERE extname <> 'plpgsql'
    UNION SELECT tableoid, oid FROM pg_cast WHERE oid >= 16384
    UNION SELECT tableoid, oid FROM pg_language WHERE oid >= 16384
    UNION SELECT tableoid, oid FROM pg_foreign_server
    UNION SELECT tableoid, oid FROM pg_event_trigger
    UNION SELECT tableoid, oid FROM pg_publication WHERE pubname <> $3),
-- Without those that an extension or a type brings along.
objects AS (
    SELECT classid, objid, it.type AS kind, it.identity AS name FROM candidates c, pg_identify_object(classid, objid, 0) it
    WHERE NOT EXISTS (SELECT FROM pg_depend d WHERE (d.classid, d.objid, objsubid) = (c.classid, c.objid, 0)
        AND (deptype = 'e' OR deptype = 'i' AND c.classid <> 'pg_class'::regclass))),
relations AS (
    SELECT c.*, kind, name FROM objects JOIN pg_class c ON (classid, objid) = (c.tableoid, c.oid)
    UNION ALL SELECT c.*, kind, name FROM objects JOIN pg_type t ON (classid, objid) = (t.tableoid, t.oid) JOIN pg_class c ON c.oid = typrelid),
types AS (SELECT t.*, name FROM objects JOIN pg_type t ON (classid, objid) = (t.tableoid, t.oid)),
app AS (SELECT * FROM pg_roles WHERE rolname = $2),
secured AS (
    SELECT r.*, coalesce((SELECT NOT rolsuper AND NOT rolbypassrls
        AND (relforcerowsecurity OR NOT pg_has_role(app.oid, relowner, 'usage')) FROM app), relforcerowsecurity) AS applies
    FROM relations r WHERE relrowsecurity),
described (kind, name, definition, query) AS (
    SELECT kind, name, NULL, NULL FROM objects
    UNION ALL
    SELECT 'options of', name, concat_ws(' ', relpersistence, relreplident, relrowsecurity, ARRAY(SELECT unnest(reloptions) COLLATE "C" ORDER BY 1),
        ARRAY(SELECT inhparent::regclass FROM pg_inherits WHERE inhrelid = r.oid ORDER BY inhseqno), pg_get_partkeydef(oid), pg_get_expr(relpartbound, oid)), NULL
    FROM relations r WHERE relkind NOT IN ('S', 'c')
    UNION ALL
    SELECT 'query of', name, NULL, pg_get_viewdef(oid) FROM relations WHERE relkind IN ('v', 'm')
    UNION ALL
    SELECT 'options of', name, concat_ws(' ', seqtypid::regtype, seqstart, seqincrement, seqmin, seqmax, seqcache, seqcycle,
        (SELECT min((pg_identify_object(refclassid, refobjid, refobjsubid)).identity) FROM pg_depend
            WHERE classid = 'pg_class'::regclass AND objid = seqrelid AND refobjsubid > 0)), NULL
    FROM relations JOIN pg_sequence s ON seqrelid = oid
    UNION ALL
    -- A restore may put inherited columns in another order.
    SELECT 'column', format('%s.%I', name, attname), concat_ws(' ', format_type(atttypid, atttypmod), attnotnull, attgenerated,
            -- Only since PostgreSQL 17 do partitions show the identity of their table.
            CASE WHEN NOT relispartition THEN attidentity END,
            (SELECT collname FROM pg_collation WHERE oid = attcollation),
            CASE WHEN attinhcount = 0 THEN row_number() OVER (PARTITION BY attrelid, attinhcount ORDER BY attnum) END),
        'SELECT FROM ' || name || ' WHERE ROW(' || substring(pg_get_expr(adbin, adrelid), '^(?!NULL::[^)]*$).*') || ') IS NULL'
    FROM relations r JOIN pg_attribute ON attrelid = r.oid LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
    WHERE attnum > 0 AND NOT attisdropped AND relkind <> 'S'
    UNION ALL
    SELECT 'index', indexrelid::regclass::text, concat_ws(' ', name, amname, indisunique, indisreplident, indisvalid, indnkeyatts, indoption, i.reloptions,
            coalesce(to_json(x)->>'indnullsnotdistinct', 'false'),
            ARRAY(SELECT concat_ws(' ', attname, opcname, collname) FROM unnest(indkey::int2[], indclass::oid[], indcollation::oid[]) WITH ORDINALITY k (number, class, rules, place)
                LEFT JOIN pg_attribute ON (attrelid, attnum) = (indrelid, number) LEFT JOIN pg_opclass o ON o.oid = class LEFT JOIN pg_collation l ON l.oid = rules ORDER BY place)),
        format('SELECT FROM %s WHERE ROW(%s, %s) IS NULL', name, coalesce(pg_get_expr(indexprs, indrelid), 'NULL'), coalesce(pg_get_expr(indpred, indrelid), 'NULL'))
    FROM relations r JOIN pg_index x ON indrelid = r.oid JOIN pg_class i ON i.oid = indexrelid JOIN pg_am a ON a.oid = i.relam
    -- What a failed CREATE INDEX CONCURRENTLY has left is not in use.
    WHERE indisvalid OR i.relkind = 'I'
    UNION ALL
    SELECT 'constraint', format('%I on %s', conname, name), concat_ws(' ', condeferrable, condeferred, convalidated,
            CASE contype WHEN 'c' THEN connoinherit::text WHEN 'x' THEN conexclop::regoperator[]::text ELSE pg_get_constraintdef(c.oid) END),
        'SELECT FROM ' || name || ' WHERE ' || pg_get_expr(conbin, conrelid)
    -- Partitions get the foreign keys of their table under names that PostgreSQL chooses.
    FROM relations r JOIN pg_constraint c ON conrelid = r.oid WHERE contype IN ('c', 'p', 'u', 'x') OR contype = 'f' AND conparentid = 0
    UNION ALL
    SELECT 'trigger', format('%I on %s', tgname, name), concat_ws(' ', tgenabled, replace(text, concat(' WHEN (' || condition || ')'), '')),
        'SELECT FROM ' || name || ' old, ' || name || ' new WHERE ' || condition
    FROM relations r JOIN pg_trigger t ON tgrelid = r.oid, pg_get_triggerdef(t.oid) text, substring(text, ' WHEN \((.*)\) EXECUTE FUNCTION ') condition
    WHERE NOT tgisinternal AND tgname <> 'ennead_moved' AND coalesce(to_json(t)->>'tgparentid', '0') = '0'
    UNION ALL
    SELECT 'rule', format('%I on %s', rulename, name), ev_enabled::text, pg_get_ruledef(w.oid)
    FROM relations r JOIN pg_rewrite w ON ev_class = r.oid WHERE rulename <> '_RETURN'
    UNION ALL
    -- Policies are described as they affect the application. If its role is not known, that is the tables' owner.
    SELECT 'row-level security of', name, applies::text, NULL FROM secured
    UNION ALL
    SELECT 'user name in the policy', format('%I on %s', polname, name), pg_get_userbyid(coalesce((SELECT oid FROM app), relowner))::text, NULL
    FROM secured s JOIN pg_policy ON polrelid = s.oid
    WHERE applies AND concat_ws(' ', pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid)) ~ '\m(CURRENT_USER|CURRENT_ROLE|SESSION_USER)\M'
    UNION ALL
    SELECT 'policy', format('%I on %s', polname, name), concat_ws(' ', polcmd, polpermissive,
            ARRAY(SELECT rolname FROM pg_roles WHERE oid = ANY (polroles) AND rolname <> $1 ORDER BY 1),
            0 = ANY (polroles) OR EXISTS (SELECT FROM app, pg_roles named
                WHERE named.oid = ANY (polroles) AND NOT app.rolsuper AND pg_has_role(app.oid, named.oid, 'usage'))),
        format('SELECT FROM %s WHERE ROW(%s, %s) IS NULL', name, coalesce(pg_get_expr(polqual, polrelid), 'NULL'), coalesce(pg_get_expr(polwithcheck, polrelid), 'NULL'))
    FROM relations r JOIN pg_policy ON polrelid = r.oid
    UNION ALL
    SELECT 'definition of', name, concat_ws(' ', lanname, prokind, proargmodes, proargnames, pg_get_function_result(p.oid), provolatile, proisstrict, prosecdef,
            proleakproof, proparallel, procost, prorows, proconfig, md5(convert_to(prosrc, 'UTF8')),
            (SELECT concat_ws(' ', aggtransfn, aggfinalfn, aggtranstype::regtype, agginitval) FROM pg_aggregate WHERE aggfnoid = p.oid)),
        CASE WHEN to_json(p)->>'prosqlbody' IS NOT NULL THEN pg_get_functiondef(p.oid) ELSE 'SELECT WHERE ROW(' || pg_get_expr(proargdefaults, 0) || ') IS NULL' END
    FROM objects JOIN pg_proc p ON (classid, objid) = (p.tableoid, p.oid) JOIN pg_language l ON l.oid = prolang
    UNION ALL
    SELECT 'definition of', name, concat_ws(' ', typtype, typnotnull, format_type(typbasetype, typtypmod),
            ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder), (SELECT rngsubtype::regtype FROM pg_range WHERE rngtypid = t.oid)),
        'SELECT WHERE ROW(' || pg_get_expr(typdefaultbin, 0) || ') IS NULL'
    FROM types t
    UNION ALL
    SELECT 'constraint', format('%I on %s', conname, name), convalidated::text,
        format('SELECT FROM (SELECT NULL::%s AS value) it WHERE %s', format_type(typbasetype, typtypmod), pg_get_expr(conbin, 0))
    FROM types t JOIN pg_constraint ON contypid = t.oid WHERE contype = 'c'
    UNION ALL
    SELECT 'definition of', name, concat_ws(' ', oprcode, oprresult::regtype), NULL FROM objects JOIN pg_operator o ON (classid, objid) = (o.tableoid, o.oid)
    UNION ALL
    SELECT 'definition of', name, concat_ws(' ', collprovider, collisdeterministic, coalesce(it->>'colllocale', it->>'colliculocale', collcollate)), NULL
    FROM objects JOIN pg_collation c ON (classid, objid) = (c.tableoid, c.oid), to_json(c) it
    UNION ALL
    SELECT 'definition of', name, ARRAY(SELECT maptokentype || ' ' || mapdict::regdictionary FROM pg_ts_config_map WHERE mapcfg = objid ORDER BY maptokentype, mapseqno)::text, NULL
    FROM objects WHERE classid = 'pg_ts_config'::regclass
    UNION ALL
    SELECT 'comment on', (pg_identify_object(classoid, objoid, objsubid)).identity, md5(convert_to(description, 'UTF8')), NULL
    FROM pg_description JOIN objects ON (classid, objid) = (classoid, objoid) WHERE kind NOT IN ('schema', 'extension', 'event trigger', 'publication')
    UNION ALL
    SELECT 'subscription', subname::text, NULL, NULL FROM pg_subscription
    WHERE subdbid = (SELECT oid FROM pg_database WHERE datname = current_database()) AND subname <> $3)
TABLE described
