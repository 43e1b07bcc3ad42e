# shellcheck shell=bash
# Loads a database, as a user without privileges on the node and in PostgreSQL.
#   import.sh load|follow|finish FOLDER PUBLICATION [SCHEMA...]
# The services `source` and `target` are in PGSERVICEFILE. The schemas exist already, because they have extensions.
set -euo pipefail
mode=$1 folder=$2 publication=$3 schemas="public ${*:4}"
cd "$folder"
trap 'rm -rf dump' EXIT
# systemd takes a death by these signals for a success.
trap 'echo "it was stopped" >&2; exit 1' HUP INT PIPE TERM
sql() { psql "service=$1" -XqAt -v ON_ERROR_STOP=1 -v publication="$publication" "${@:2}"; }
plain=(--no-owner --no-acl --no-tablespaces --no-publications --no-subscriptions --no-security-labels)
# The tables that logical replication can copy.
tables="SELECT format('%I.%I', nspname, relname) COLLATE \"C\" AS name FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind = 'r' AND relpersistence = 'p' AND c.oid >= 16384
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e') ORDER BY 1"

# Restores the archive `dump` without what ennead has created, or only a superuser could.
restore() {
    pg_restore --list dump |
        grep -vE "^[0-9]+; [0-9]+ [0-9]+ ((COMMENT - )?(EXTENSION|EVENT TRIGGER) |(COMMENT - SCHEMA|SCHEMA -) (${schemas// /|}) |(TABLE DATA|SEQUENCE SET) cron )" > list
    pg_restore "${plain[@]}" --exit-on-error --use-list list --dbname service=target "$@" dump
}

# The same for a plain dump. pg_dump starts each part with a comment that has its type.
restore_plain() {
    awk -v schemas="^-- Name: (SCHEMA )?(${schemas// /|}); Type: (SCHEMA|COMMENT);" '
        data { data = $0 != "\\."; if (!skip) print; next }
        /^-- (Data for )?Name: .*; Type: / {
            skip = $0 ~ schemas || /; Schema: cron;|^-- Name: (EXTENSION|DATABASE) / ||
                /; Type: (ACL|DEFAULT ACL|EXTENSION|DATABASE|DATABASE PROPERTIES|EVENT TRIGGER|SECURITY LABEL|PUBLICATION[A-Z ]*|SUBSCRIPTION);/
        }
        /^COPY .* FROM stdin;$/ { data = 1 }
        /^-- Name: / { begun = 1 }
        /^\\(un)?restrict |^SET default_table_access_method/ { print; next }
        !begun { if (/^SET |^SELECT pg_catalog.set_config/) print; next }
        !skip && !/^ALTER .* OWNER TO .*;$|^SET default_tablespace/ { print }' dump | sql target --file - > /dev/null
}

# From now on, no import replaces the database. `mod.rs` reads this mark.
complete="SET ROLE NONE; ALTER ROLE CURRENT_USER SET application_name = complete"

load() {
    if [ ! -e dump ]; then
        echo "dumping the source"
        pg_dump --format directory --jobs 4 --compress lz4 --exclude-extension pg_cron --file dump service=source
    fi
    echo "loading"
    # The mark's commit waits for a replica, which then has all of this too.
    export PGOPTIONS='-c synchronous_commit=off'
    if [ -d dump ] || [ "$(head -c 5 dump | tr -d '\0')" = PGDMP ]; then restore --jobs 4; else restore_plain; fi
    unset PGOPTIONS
    sql target -c "SET client_min_messages = error" -c ANALYZE
    sql target -c "$complete"
}

follow() {
    echo "copying the schema"
    pg_dump --format custom --schema-only --exclude-extension pg_cron --file dump service=source
    restore --single-transaction
    # An earlier attempt may have left both behind.
    sql source <<SQL > /dev/null
SET client_min_messages = warning;
SET default_transaction_read_only = off;
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = :'publication';
DROP PUBLICATION IF EXISTS :"publication";
SELECT format('CREATE PUBLICATION %I FOR TABLE %s', :'publication', string_agg('ONLY ' || name, ', ')) FROM ($tables) tables \gexec
SQL
    # With asynchronous commits, the source would forget changes that a failover here loses.
    sql target <<'SQL'
SET ROLE NONE;
SET client_min_messages = warning;
\set source `cat "${PGSERVICEFILE%/*}/source"`
CREATE SUBSCRIPTION :"publication" CONNECTION :'source' PUBLICATION :"publication" WITH (synchronous_commit = on);
SQL
}

# wait_for SERVICE CONDITION WHAT [OPTION...]
# Answers of the source go into variables of psql: in the text, they could be its commands.
wait_for() {
    local told=$SECONDS
    until [ "$(sql "$1" "${@:4}" <<< "SELECT $2")" = t ]; do
        [ $((SECONDS - told)) -lt 20 ] || { echo "waiting until $3"; told=$SECONDS; }
        sleep 0.2
    done
}

catch_up() {
    end=$(sql source -c "BEGIN READ WRITE" -c "SELECT pg_logical_emit_message(true, 'ennead', '')" -c COMMIT)
    wait_for source "confirmed_flush_lsn >= :'end' FROM pg_replication_slots WHERE slot_name = :'publication'" "the last changes are here" -v end="$end"
}

source_is() {
    sql source -c "BEGIN READ WRITE" -f - -c COMMIT <<< \
        "SELECT format('ALTER DATABASE %I $1', current_database()) \gexec"
}

stop_writes() {
    trap 'source_is "RESET default_transaction_read_only" && echo "the import has not finished, so the source takes writes again"' EXIT
    echo "making the source read-only"
    source_is "SET default_transaction_read_only = on"
    clients=$(sql source -c "SELECT string_agg(pid::text, ',') FROM pg_stat_activity
        WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()")
    wait_for source "count(pg_terminate_backend(pid)) = 0 FROM pg_stat_activity WHERE pid = ANY (:'clients')" "the source's clients are gone" -v clients="{$clients}"
}

# Copies what logical replication leaves out: sequences, large objects and unlogged tables.
copy_the_rest() {
    sed 's/^/exclude table_data /' copied > filter
    pg_dump --format custom --compress 0 --data-only --filter filter --large-objects --exclude-extension pg_cron --file dump service=source
    sql target > /dev/null <<'SQL'
SELECT lo_unlink(oid) FROM pg_largeobject_metadata;
SELECT 'TRUNCATE ' || string_agg(oid::regclass::text, ', ') FROM pg_class WHERE relkind = 'r' AND relpersistence = 'u' \gexec
SQL
    restore --single-transaction
    rm dump
}

# Prints a digest of each table, after a line that says that later writes will not show.
digests() {
    sql "$1" <<SQL
BEGIN ISOLATION LEVEL REPEATABLE READ;
SET TimeZone = UTC; SET DateStyle = ISO; SET IntervalStyle = postgres; SET extra_float_digits = 3; SET bytea_output = hex; SET search_path = '';
SET row_security = off;
SELECT 'begun';
SELECT format('SELECT %L, count(*), sum(hashtextextended(ROW(t.*)::text, 0)) FROM ONLY %s t', name, name) FROM ($tables) tables \gexec
SQL
}

# Moves the writes here. Until its last statement, it can be repeated from the start.
hand_over() {
    wait_for target "NOT EXISTS (SELECT FROM pg_subscription_rel WHERE srsubstate <> 'r')" "all tables are copied"
    sql target -c "$tables" > copied
    sql source -c "$tables" > wanted
    if ! diff copied wanted; then
        echo "tables have changed in the source since the import began; drop the database here, and import it again" >&2
        exit 1
    fi
    catch_up
    begun=${EPOCHREALTIME/./}
    stop_writes
    catch_up
    copy_the_rest
    # A commit may succeed although its answer is lost, and both sides must never take writes.
    trap - EXIT
    sql target <<< "BEGIN; $complete; ALTER SUBSCRIPTION :\"publication\" DISABLE; COMMIT"
    exec {here}< <(digests target)
    read -r <&$here
    pause=$(((${EPOCHREALTIME/./} - begun) / 100000))
    echo "Writes stopped for $((pause / 10)).$((pause % 10)) s. The database takes writes now; the source stays read-only."
    echo "comparing the tables"
    cat <&$here > ours
    digests source | tail -n +2 > theirs
    if ! diff ours theirs; then
        echo "these tables differ from the source: name, rows, digest" >&2
        exit 1
    fi
    echo "$(wc -l < ours) tables have the same rows."
}

# The same comparison after an interruption. It cannot fail: applications may have written here since, and the source may be gone.
compare_late() {
    echo "The database takes writes already; the source stays read-only."
    if ! { digests target > ours && digests source > theirs; }; then
        echo "The tables could not be compared."
    elif diff ours theirs; then
        echo "$(($(wc -l < ours) - 1)) tables have the same rows."
    else
        echo "These tables differ from the source (name, rows, digest). Check those that nothing has written to since."
    fi
}

release_source() {
    sql source > /dev/null <<'SQL'
SET client_min_messages = warning;
SET default_transaction_read_only = off;
-- The subscription's connection may not have ended yet.
SELECT pg_terminate_backend(active_pid), pg_sleep(1) FROM pg_replication_slots WHERE slot_name = :'publication' AND active;
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = :'publication';
DROP PUBLICATION IF EXISTS :"publication";
SQL
}

# The subscription goes last: it has the source's address, and tells the next attempt how far this one came.
finish() {
    follows=$(sql target <<< "SELECT subenabled FROM pg_subscription JOIN pg_database d ON d.oid = subdbid
        WHERE datname = current_database() AND subname = :'publication'")
    if [ "$follows" = t ]; then hand_over; else compare_late; fi
    release_source ||
        echo "The source keeps WAL until you run there: SELECT pg_drop_replication_slot('$publication'); DROP PUBLICATION $publication;"
    sql target <<'SQL'
SET client_min_messages = error;
ANALYZE;
SELECT 'REFRESH MATERIALIZED VIEW ' || oid::regclass FROM pg_class WHERE relkind = 'm' ORDER BY oid \gexec
SET ROLE NONE;
ALTER SUBSCRIPTION :"publication" SET (slot_name = NONE);
DROP SUBSCRIPTION :"publication";
SQL
}

"$mode"
