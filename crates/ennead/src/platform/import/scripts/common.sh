# shellcheck shell=bash
# What `inspect.sh` and `import.sh` share. Both run in the import's folder, as a user without privileges, with:
#   PGSERVICEFILE    the services `source` and `target`
#   NAME             the database on the platform
#   APP_ROLE         the role with which the application logged in at the source; may be empty
set -euo pipefail
scripts=${BASH_SOURCE[0]%/*}
export PGAPPNAME=ennead-import PGCLIENTENCODING=UTF8 LC_ALL=C
# systemd takes a death by these signals for a success.
trap 'fail "it was stopped"' HUP INT PIPE TERM

fail() { echo "$*" >&2; exit 1; }

# A file is read through a scratch instance, which then stands for the source.
if [ -e dump ]; then is_server=false; else is_server=true; fi

# sql SERVICE [OPTION...] < SCRIPT
# Answers of the source go into variables of psql, or through COPY: in a script, they could be its commands.
sql() {
    psql "service=$1" -XqAt -v ON_ERROR_STOP=1 -v name="$NAME" -v app_role="$APP_ROLE" -v is_server=$is_server \
        -v publication="${PUBLICATION-}" "${@:2}" -f "$scripts/session.sql" -f -
}

is_archive() { [ "$(head -c 5 dump | tr -d '\0')" = PGDMP ]; }

start_scratch() {
    PGDATABASE=$(cat scratch/database)
    export PGDATABASE
    trap 'pg_ctl --silent --pgdata scratch --timeout 3600 stop' EXIT
    pg_ctl --silent --pgdata scratch --log scratch/log start || fail "a scratch instance did not start: $(tail -n 1 scratch/log)"
}
