# shellcheck shell=bash
# Applies the migration on standard input, and records it as Supabase's CLI does. If it fails, prints PostgreSQL's error.
# The exit status is then 75 if a part of the migration is committed.
#   migrate.sh FILE_NAME BYTES OPTIONS_OF_PSQL...
set -eu
name=${1%.sql} bytes=$2; shift 2
options=(--no-psqlrc --quiet --tuples-only --no-align --set ON_ERROR_STOP=1 --set VERBOSITY=verbose "$@")
cd "$(mktemp -d)"
touch transaction; cat > migration
[ "$(wc -c < migration)" = "$bytes" ] || { echo "the file arrived incomplete" >&2; exit 1; }

# After \restrict, psql refuses its own commands, such as \! and \connect. The migration cannot know the key.
cat > before <<SQL
SET client_min_messages = error;
SELECT pg_current_xact_id() \\g transaction
-- A killed deploy may still be applying this file. The INSERT fails if it has finished meanwhile.
SELECT pg_advisory_lock(hashtext('supabase_migrations')) \\g /dev/null
INSERT INTO supabase_migrations.schema_migrations
SELECT * FROM supabase_migrations.schema_migrations WHERE version = :'ennead_version';
\\set ennead_text \`cat migration\`
\\restrict $(od -An -N16 -tx1 /dev/urandom | tr -d ' ')
SQL
cat > after <<'SQL'
RESET ROLE; RESET ALL;
INSERT INTO supabase_migrations.schema_migrations (version, name, statements)
VALUES (:'ennead_version', :'ennead_name', ARRAY[:'ennead_text']);
COMMIT;
SQL

# apply FIRST_STATEMENTS
apply() {
  psql "${options[@]}" --set "ennead_version=${name%%_*}" --set "ennead_name=${name#*_}" \
    --command "$1" --file before --output /dev/null --file migration --file after 2> error
}
failed_with() { grep -q "^psql:migration:[0-9]*: ERROR:  $1:" error; }
# A migration may contain COMMIT. What it has committed must not run twice.
left_nothing() { [ "$(psql "${options[@]}" --command "SELECT pg_xact_status('$(cat transaction)')" 2> /dev/null)" != committed ]; }

for attempt in 1 2 3 4 5 6 7 8; do
  # Queries queue up behind a statement that waits for a lock.
  ! apply "BEGIN; SET LOCAL lock_timeout = '3s'" || exit 0
  left_nothing || break
  # Such as CREATE INDEX CONCURRENTLY, which cannot run in a transaction.
  if failed_with 25001; then
    ! apply '' || exit 0
    break
  fi
  if ! failed_with 55P03 || [ $attempt = 8 ]; then cat error >&2; exit 1; fi
  sleep $attempt
done
cat error >&2
exit 75
