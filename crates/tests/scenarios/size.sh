# shellcheck shell=sh
# Adds the tables part_$1 to part_$2 to the database `big`, on the primary's node. Each has 256 MB:
# eight rows on a page, and half of each page is noise. The rows are frozen, so that no vacuum
# changes their pages between two backups.
set -e
cd /
for part in $(seq "$1" "$2"); do
    noise=$(seq -s ' || ' -f "sha512(int8send(${part}00000000::bigint + 8 * id + %g))" 8)
    rows="SELECT id, $noise, repeat('x', 440) FROM generate_series(1, 250000) id"
    table=public.part_$part

    runuser -u postgres -- psql -Xq -d big -c "COPY ($rows) TO STDOUT (FORMAT binary)" |
        runuser -u postgres -- psql -Xq -d big -v ON_ERROR_STOP=1 --single-transaction \
            -c "SET ROLE big" \
            -c "CREATE TABLE $table (id int, noise bytea, filler text)" \
            -c "COPY $table FROM STDIN (FORMAT binary, FREEZE)" \
            -c "ALTER TABLE $table ADD PRIMARY KEY (id)"
done
