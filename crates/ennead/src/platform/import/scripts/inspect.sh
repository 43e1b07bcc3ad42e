# shellcheck shell=bash
# Prints what an import needs to know, as lines of words that are separated by tabs.
#   inspect.sh source    of the service `source`
#   inspect.sh file      what it takes to load the file `dump` at all
#   inspect.sh scratch   loads that file into a scratch instance, with the options of CREATE DATABASE in ORDER, and inspects it
scripts=${0%/*}
# shellcheck source=/dev/null
. "$scripts/common.sh"

# Prints the dump as SQL, without the rows of an archive.
schema() { if is_archive; then pg_restore --create --schema-only --file - dump; else cat dump; fi; }

inspect_source() { sql source -F $'\t' < "$scripts/inspect.sql"; }

# Text can look like SQL, so this only finds what to prepare. It changes nothing.
inspect_file() {
    printf 'bytes\t%s\n' "$(stat -c %s dump)"
    if ! is_archive; then
        head -c 200 dump | grep -aq 'PostgreSQL database dump' ||
            fail "the file is neither a plain nor a custom dump of pg_dump; unpack it if it is compressed"
        # psql loads a part of a plain dump without an error. pg_restore notices the early end of a custom one.
        [ "$(tail -c 300 dump | grep -ac '^-- PostgreSQL database dump complete')" != 0 ] ||
            fail "the dump is cut off: it does not end with 'PostgreSQL database dump complete'; run pg_dump again"
    fi
    touch roles
    schema | awk '
        function value(name) { return match($0, " " name " = \047[^\047]*") ? substr($0, RSTART + length(name) + 5, RLENGTH - length(name) - 5) : "" }
        function roles(list,    n, all) { for (n = split(list, all, ", "); n > 0; n--) if (!seen[all[n]]++) print all[n] > "roles" }
        /^-- (Data for )?Name: .*; Type: / { type = $0; sub(/.*; Type: /, "", type); sub(/;.*/, "", type) }
        type == "TABLE DATA" { next }
        type == "EXTENSION" && /^CREATE EXTENSION IF NOT EXISTS / {
            gsub(/[";]/, "")
            if ($6 != "plpgsql") print "extension\t" $6 "\t" $9
            if ($6 == "pg_cron") print "" > "has-cron"
        }
        type == "DATABASE" && /^CREATE DATABASE / {
            print substr($0, 17, index($0, " WITH TEMPLATE = ") - 17) > "database"
            provider = /PROVIDER = icu/ ? "i" : /PROVIDER = builtin/ ? "b" : "c"
            own = value("ICU_LOCALE") value("BUILTIN_LOCALE")
            print "order\t" provider "\t" (own ? own : value("LOCALE") value("LC_COLLATE")) "\t" value("LOCALE") value("LC_CTYPE")
        }
        /^ALTER .* OWNER TO .*;$/ { sub(/.* OWNER TO /, ""); sub(/;$/, ""); roles($0) }
        /^ALTER ROLE .* IN DATABASE / { sub(/^ALTER ROLE /, ""); sub(/ IN DATABASE .*/, ""); roles($0) }
        /^CREATE POLICY / { sub(/( USING \(| WITH CHECK \(|;$).*/, ""); if (sub(/.* TO /, "")) roles($0) }'
}

create_scratch() {
    initdb --pgdata scratch --username postgres --auth trust --encoding UTF8 --locale C.UTF-8 --no-sync > /dev/null
    if [ -e database ]; then sed 's/^"\(.*\)"$/\1/; s/""/"/g; q' database; else echo source; fi > scratch/database
    cat >> scratch/postgresql.conf <<CONF
listen_addresses = ''
unix_socket_directories = '$PWD'
fsync = off
full_page_writes = off
autovacuum = off
max_worker_processes = 0
max_connections = 20
max_locks_per_transaction = 2048
CONF
    [ ! -e has-cron ] || printf "shared_preload_libraries = pg_cron\ncron.database_name = '%s'\n" "$(cat scratch/database)" >> scratch/postgresql.conf
    start_scratch
    PGDATABASE=template1 sql source -v database="$(cat scratch/database)" -v order="$ORDER" <<'SQL'
DROP DATABASE postgres;
CREATE DATABASE :"database" TEMPLATE template0 :order;
CREATE TEMPORARY TABLE roles (name text);
\copy roles FROM 'roles'
SELECT DISTINCT format('CREATE ROLE %I LOGIN', name)
FROM (SELECT replace(btrim(name, '"'), '""', '"') FROM roles UNION SELECT :'app_role') named (name)
WHERE name !~ '^$|^pg_|^(postgres|public|none)$' \gexec
SQL
}

# Prints what the scratch instance gets. The rows of an archive go straight to the platform, unless they cannot be counted.
script() {
    if ! is_archive; then
        cat dump
    elif [ "$(pg_restore --data-only --file - dump 2> /dev/null | grep -aoEm 1 '^(COPY|INSERT INTO) ')" = 'INSERT INTO ' ]; then
        pg_restore --create --file - dump
    else
        touch scratch/has-no-rows
        pg_restore --create --list dump | awk '!/^[0-9]+; 0 [0-9]+ (TABLE DATA|BLOBS|MATERIALIZED VIEW DATA) / || / TABLE DATA cron job /' > list
        pg_restore --create --use-list list --file - dump
    fi
}

inspect_scratch() {
    create_scratch
    script | psql service=source -Xq --echo-errors --file - > /dev/null 2> errors || fail "the dump cannot be loaded: $(tail -n 1 errors)"
    # Only statements that an import leaves out may fail.
    awk '/^psql:[^ ]* ERROR: / { error = $0; sub(/^psql:[^:]*:/, "line ", error) }
        sub(/^psql:[^ ]* STATEMENT: +/, "") && !/^(GRANT|REVOKE|DROP|REFRESH|CREATE DATABASE|SET default_tablespace|ALTER DEFAULT PRIVILEGES|ALTER .* (OWNER TO|DROP)) |^CREATE SCHEMA public;/ {
            print "the dump cannot be loaded: " error > "/dev/stderr"
            exit 1
        }' errors
    inspect_source
}

"inspect_$1"
