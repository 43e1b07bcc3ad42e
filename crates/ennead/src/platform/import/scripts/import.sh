# shellcheck shell=bash
# Loads a database, and compares it with its source.
#   import.sh load|follow|finish    PUBLICATION names the publication, the slot and the subscription
# `prepare.sql` has created the database with its extensions, and the table in which this records how far it has come.
scripts=${0%/*}
# shellcheck source=/dev/null
. "$scripts/common.sh"
APP_ROLE=$(sql target <<< "SELECT app_role FROM ennead_import.state")

# The tables that logical replication can copy.
tables="SELECT format('%I.%I', nspname, relname) AS name FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind = 'r' AND relpersistence = 'p' AND c.oid >= 16384 AND nspname <> 'ennead_import'
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')"
# From now on, no import replaces the database. Unlike those of the load, this commit waits for a replica.
complete="UPDATE ennead_import.state SET is_complete = true"

# restore ARCHIVE [OPTION...]
# Leaves out what exists already, what only a superuser could create, and the rows of materialized views.
restore() {
    sql target <<< "SELECT nspname FROM pg_namespace" > schemas
    pg_restore --list "$1" | awk '
        NR == FNR { exists["SCHEMA - " $0 " "]; exists["COMMENT - SCHEMA " $0 " "]; next }
        { entry = $0; sub(/^[0-9]+; [0-9]+ [0-9]+ /, "", entry) }
        entry ~ /^((COMMENT - )?(EXTENSION|EVENT TRIGGER)|MATERIALIZED VIEW DATA|(TABLE DATA|SEQUENCE SET|POLICY) cron) / { next }
        { for (start in exists) if (index(entry, start) == 1) next; print }' schemas - > list
    pg_restore --no-owner --no-acl --no-tablespaces --no-publications --no-subscriptions --no-security-labels \
        --exit-on-error --use-list list --dbname service=target "${@:2}" "$1"
}

dump() { pg_dump --exclude-extension pg_cron --exclude-schema ennead_moved "$@" service=source; }

# copy_rules [KIND]: leaves out the rules of that kind.
copy_rules() {
    sql source < "$scripts/read-rules.sql" | awk -v kind="${1-}" '$1 != kind' > rules
    sql target < "$scripts/apply-rules.sql"
}

fill_views() {
    sql target <<'SQL'
SET client_min_messages = error;
ANALYZE;
-- With the application's settings. `row_security` stays off: a view that policies would thin out is named instead.
RESET TimeZone; RESET DateStyle; RESET IntervalStyle; RESET lc_monetary; RESET extra_float_digits; RESET bytea_output;
CREATE FUNCTION pg_temp.fill(view regclass) RETURNS SETOF text LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('REFRESH MATERIALIZED VIEW %s', view);
EXCEPTION WHEN OTHERS THEN
    RETURN NEXT format('not filled: the materialized view %s: %s. Repair it, then run REFRESH MATERIALIZED VIEW.', view, SQLERRM);
END $$;
SELECT format('SELECT pg_temp.fill(%s)', oid) FROM pg_class WHERE relkind = 'm' AND NOT relispopulated ORDER BY oid \gexec
SQL
}

# Opens a transaction in a service until `release`, and sets `snapshot`.
hold() {
    coproc HOLDER { sql "$1"; }
    echo 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_export_snapshot();' >&"${HOLDER[1]}"
    read -r snapshot <&"${HOLDER[0]}"
}

release() {
    [ -z "${HOLDER[1]-}" ] || echo '\quit' >&"${HOLDER[1]}"
    snapshot=
}
snapshot='' digests=true

# describe SERVICE PART...: prints parts of a description, within `snapshot` if that is set.
describe() {
    local role=$APP_ROLE part
    [ "$1" = source ] || role=$NAME
    {
        echo 'BEGIN ISOLATION LEVEL REPEATABLE READ;'
        [ -z "$snapshot" ] || echo "SET TRANSACTION SNAPSHOT :'snapshot';"
        for part in "${@:2}"; do cat "$scripts/describe-$part.sql"; done
    } | sql "$1" -v snapshot="$snapshot" -v digests=$digests -v app_role="$role"
}

# Describes the rows of an archive, by counting its lines.
count_rows() {
    pg_restore --data-only --file - dump | awk '
        BEGIN { print "CREATE TEMPORARY TABLE counts (name regclass, rows bigint);"; word = "(\"([^\"]|\"\")*\"|[^ .\"]+)" }
        name && $0 == "\\." { gsub(/\047/, "\047\047", name); printf "INSERT INTO counts VALUES (\047%s\047, %.0f);\n", name, rows; name = "" }
        name { rows++; next }
        /^SET client_encoding = \047[A-Za-z0-9_]*\047;$/ { print }
        match($0, "^COPY " word "[.]" word) { name = substr($0, 6, RLENGTH - 5); rows = 0 }
        END { print "SET client_encoding = UTF8;" }' > counts
    describe source rows > empty
    cat counts - <<'SQL' | sql source
CREATE TEMPORARY TABLE empty (kind text, name text, definition text, query text);
\copy empty FROM 'empty'
COPY (SELECT kind, name, CASE WHEN kind <> 'rows of' THEN definition ELSE (SELECT coalesce(sum(rows), 0)::text FROM counts
    WHERE coalesce(pg_partition_root(counts.name), counts.name)::text = empty.name) END, query FROM empty) TO STDOUT;
SQL
}

# compare [FIXABLE]: shows how the files `expected` and `found` differ, and sets `differences`.
compare() {
    sql target -v fixable="${1-false}" < "$scripts/compare.sql" > compared
    differences=$(tail -n 1 compared)
    head -n -1 compared
}

# conclude WHAT: compares for the last time, and records the result.
conclude() {
    compare
    [ "$differences" != 0 ] || echo "The schema, the settings, the sequences and the rows of $(grep -c '^rows of'$'\t' found) tables are the same as in $1."
    sql target -v differences="$differences" <<< "$complete, differences = :differences"
}

load() {
    local archive=copy against="the source when the copy began"
    if [ -e dump ]; then
        start_scratch
        against="the dump"
        [ ! -e scratch/has-no-rows ] || archive=dump digests=false against="the dump, whose rows were only counted"
    fi
    describe source sequences > expected
    hold source
    if [ $archive = copy ]; then
        echo "reading the source"
        dump --format directory --jobs 4 --compress lz4 --snapshot "$snapshot" --file copy
    fi
    describe source sequences schema >> expected
    if $digests; then describe source rows; else count_rows; fi >> expected
    release
    echo "loading"
    PGOPTIONS='-c synchronous_commit=off' restore $archive --role "$NAME" --jobs 4
    copy_rules table
    fill_views
    copy_rules
    echo "comparing"
    describe target schema sequences rows > found
    [ -e dump ] || sql source <<'SQL'
SELECT 'The source has other clients. What they have written since the copy began is not here; --follow would bring it.' FROM pg_stat_activity
WHERE datname = current_database() AND usesysid IS NOT NULL AND pid <> pg_backend_pid() AND application_name <> current_setting('application_name') LIMIT 1;
SQL
    conclude "$against"
}

follow() {
    echo "copying the schema"
    dump --format custom --schema-only --file copy
    restore copy --role "$NAME" --single-transaction
    copy_rules
    # An earlier attempt may have left both behind.
    sql source <<SQL > /dev/null
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = :'publication';
DROP PUBLICATION IF EXISTS :"publication";
SELECT format('CREATE PUBLICATION %I FOR TABLE %s', :'publication', string_agg('ONLY ' || name, ', ')) FROM ($tables) tables \gexec
SQL
    # With asynchronous commits, the source would forget changes that a failover here loses.
    # It runs as its own owner, because policies may apply to that of the tables.
    sql target <<'SQL'
\set source `cat "${PGSERVICEFILE%/*}/source"`
CREATE SUBSCRIPTION :"publication" CONNECTION :'source' PUBLICATION :"publication" WITH (synchronous_commit = on, run_as_owner = true);
SQL
}

# wait_for SERVICE CONDITION WHAT [OPTION...]: ends the import if the subscription keeps failing.
wait_for() {
    local told=$SECONDS heard=$SECONDS errors first='' is_connected
    until [ "$(sql "$1" "${@:4}" <<< "SELECT $2")" = t ]; do
        IFS='|' read -r errors is_connected < <(sql target <<< "SELECT apply_error_count + sync_error_count, EXISTS (
            SELECT FROM pg_stat_subscription WHERE subid = s.subid AND relid IS NULL AND received_lsn IS NOT NULL)
            FROM pg_stat_subscription_stats s WHERE subname = :'publication'")
        [ "$is_connected" != t ] || heard=$SECONDS
        ((errors - ${first:=$errors} < 3 && SECONDS - heard < 30)) || fail "the source's changes do not arrive"
        [ $((SECONDS - told)) -lt 20 ] || { echo "waiting until $3"; told=$SECONDS; }
        sleep 0.2
    done
}

catch_up() {
    end=$(sql source <<< "SELECT pg_logical_emit_message(true, 'ennead', '')")
    wait_for source "confirmed_flush_lsn >= :'end' FROM pg_replication_slots WHERE slot_name = :'publication'" "the last changes are here" -v end="$end"
}

# Copies what logical replication leaves out: sequences, large objects and unlogged tables.
copy_the_rest() {
    sql target <<< "$tables" | sed 's/^/exclude table_data /' > filter
    dump --format custom --compress 0 --data-only --filter filter --large-objects --file copy
    sql target > /dev/null <<'SQL'
SELECT lo_unlink(oid) FROM pg_largeobject_metadata;
SELECT 'TRUNCATE ' || string_agg(oid::regclass::text, ', ') FROM pg_class WHERE relkind = 'r' AND relpersistence = 'u' \gexec
SQL
    # The triggers of unlogged tables have fired in the source already.
    PGOPTIONS='-c session_replication_role=replica' restore copy --single-transaction
    sql target <<< "SELECT string_agg(format('ALTER LARGE OBJECT %s OWNER TO %I', oid, :'name'), ';') FROM pg_largeobject_metadata GROUP BY oid::bigint / 1000 \gexec"
}

require_same_schema() {
    compare true
    [ "$differences" = 0 ] || fail "the schema has changed since the import began: make the same changes here with \`ennead psql -d $NAME\`, or undo them"
}

# Moves the writes here. Until its last statement, it can be repeated from the start.
hand_over() {
    echo "comparing the schemas"
    copy_rules
    describe source schema > expected
    describe target schema > found
    require_same_schema
    sql source <<< "$tables AND c.oid NOT IN (SELECT prrelid FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid WHERE pubname = :'publication')" > unfollowed
    [ ! -s unfollowed ] || fail "the table $(head -n 1 unfollowed) is newer than the import: run \`ennead database drop $NAME\`, and import again"
    wait_for target "NOT EXISTS (SELECT FROM pg_subscription_rel WHERE srsubstate <> 'r')" "all tables are copied"
    catch_up
    begun=${EPOCHREALTIME/./}
    trap 'sql source < "$scripts/open-source.sql" && echo "The source takes writes again."' EXIT
    echo "stopping writes in the source"
    sql source < "$scripts/close-source.sql"
    catch_up
    describe source sequences > expected
    copy_the_rest
    describe source sequences schema >> expected
    describe target sequences schema > found
    require_same_schema
    hold target
    # A commit may succeed although its answer is lost, and both sides must never take writes.
    trap - EXIT
    sql target <<< "BEGIN; $complete; ALTER SUBSCRIPTION :\"publication\" DISABLE; COMMIT"
    pause=$(((${EPOCHREALTIME/./} - begun) / 100000))
    echo "Writes stopped for $((pause / 10)).$((pause % 10)) s. The database takes writes now; the source refuses them."
    echo "comparing the rows"
    describe target rows >> found
    release
    describe source rows >> expected
    fill_views
    conclude "the source"
}

# The same comparison after an interruption. Applications may have written here since, and the source may be gone.
compare_late() {
    echo "The database takes writes already, so what differs may have been written since."
    fill_views
    describe target schema sequences rows > found
    if describe source schema sequences rows > expected; then conclude "the source"; else echo "The source cannot be compared."; fi
}

release_source() {
    sql source > /dev/null <<'SQL'
-- The subscription's connection may not have ended yet.
SELECT pg_terminate_backend(active_pid), pg_sleep(1) FROM pg_replication_slots WHERE slot_name = :'publication' AND active;
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = :'publication';
DROP PUBLICATION IF EXISTS :"publication";
SQL
}

# The subscription goes last: it has the source's address, and tells the next attempt how far this one came.
finish() {
    case $(sql target <<< "SELECT is_complete, differences FROM ennead_import.state") in
        'f|') hand_over ;;
        't|') compare_late ;;
    esac
    release_source ||
        echo "The source keeps WAL until you run there: SELECT pg_drop_replication_slot('$PUBLICATION'); DROP PUBLICATION $PUBLICATION;"
    sql target <<'SQL'
ALTER SUBSCRIPTION :"publication" SET (slot_name = NONE);
DROP SUBSCRIPTION :"publication";
SQL
}

"$1"
