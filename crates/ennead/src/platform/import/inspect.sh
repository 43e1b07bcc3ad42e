# shellcheck shell=bash
# Prints what an import needs to know about a dump or a source, as lines of words that are separated by tabs.
#   inspect.sh FOLDER    with the file `dump`, or else the service `source` in PGSERVICEFILE
set -euo pipefail
dump=$1/dump
if [ ! -e "$dump" ]; then
    exec psql service=source -XqAtF $'\t' -v ON_ERROR_STOP=1 <<'SQL'
SET search_path = '';
SELECT 'bytes', pg_database_size(current_database());
SELECT 'version', current_setting('server_version_num')::int / 10000;
SELECT 'extension', extname, nspname FROM pg_extension JOIN pg_namespace n ON n.oid = extnamespace WHERE extname <> 'plpgsql' ORDER BY pg_extension.oid;
SELECT 'order', coalesce(it->>'datlocprovider', 'c'), coalesce(it->>'datlocale', it->>'daticulocale', it->>'datcollate'), it->>'datctype'
FROM (SELECT to_json(d) AS it FROM pg_database d WHERE datname = current_database()) own;
SELECT DISTINCT 'locale', collcollate FROM pg_attribute JOIN pg_collation c ON c.oid = attcollation WHERE collprovider = 'c';
SELECT DISTINCT 'role', unnest(roles) FROM pg_policies;
SELECT 'keyless', oid::regclass FROM pg_class c
WHERE relkind = 'r' AND relpersistence = 'p' AND oid >= 16384 AND relreplident NOT IN ('f', 'i')
    AND NOT (relreplident = 'd' AND EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND indimmediate))
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e');
-- A subscription would copy only the rows that the user sees, without an error.
SELECT CASE WHEN row_security_active(oid) THEN 'hidden' ELSE 'forced' END, oid::regclass FROM pg_class c
WHERE relkind = 'r' AND relrowsecurity AND (relforcerowsecurity OR row_security_active(oid))
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e');
SELECT 'no-follow', 'its wal_level is not logical' WHERE current_setting('wal_level') <> 'logical';
SELECT 'no-follow', 'the user may not replicate' FROM pg_roles WHERE rolname = current_user AND NOT rolsuper AND NOT rolreplication
    AND NOT coalesce(pg_has_role(to_regrole('rds_replication'), 'member'), false);
SQL
fi
printf 'bytes\t%s\n' "$(stat -c %s "$dump")"
if [ "$(head -c 5 "$dump" | tr -d '\0')" = PGDMP ]; then
    pg_restore --create --schema-only --file - "$dump"
elif head -c 200 "$dump" | grep -q 'PostgreSQL database dump'; then
    # psql loads a part of a plain dump without an error. pg_restore notices the early end of a custom one.
    if [ "$(tail -c 300 "$dump" | grep -ac '^-- PostgreSQL database dump complete')" = 0 ]; then
        echo "the dump is cut off: it does not end with 'PostgreSQL database dump complete'; run pg_dump again" >&2
        exit 1
    fi
    cat "$dump"
else
    echo "the file is neither a plain nor a custom dump of pg_dump; unpack it if it is compressed" >&2
    exit 1
fi | awk '
    function value(name) { return match($0, " " name " = \x27[^\x27]*") ? substr($0, RSTART + length(name) + 5, RLENGTH - length(name) - 5) : "" }
    data { data = $0 != "\\."; next }
    /^COPY .* FROM stdin;$/ { data = 1 }
    /^CREATE EXTENSION IF NOT EXISTS / { gsub(/[";]/, ""); if ($6 != "plpgsql") print "extension\t" $6 "\t" $9 }
    /^CREATE DATABASE / {
        provider = /PROVIDER = icu/ ? "i" : /PROVIDER = builtin/ ? "b" : "c"
        own = value("ICU_LOCALE") value("BUILTIN_LOCALE")
        print "order\t" provider "\t" (own ? own : value("LOCALE") value("LC_COLLATE")) "\t" value("LOCALE") value("LC_CTYPE")
    }'
