# shellcheck shell=bash
# Applies the migration on standard input, and records it as Supabase's CLI does. If it fails, prints PostgreSQL's error.
# The exit status is then 1 if nothing of it is committed, and 73 if that is because a table stays locked.
# The input has the file, which is recorded, and then the text that runs in its place.
#   migrate.sh FILE_NAME BYTES_OF_FILE BYTES_OF_TEXT OPTIONS_OF_PSQL...
set -eu
name=${1%.sql} recorded=$2 bytes=$3; shift 3
options=(--no-psqlrc --quiet --tuples-only --no-align --set ON_ERROR_STOP=1 --set VERBOSITY=verbose "$@")
cd "$(mktemp -d)"
touch transaction; cat > input
head -c "$recorded" input > original; tail -c "+$((recorded + 1))" input > migration
[ "$(wc -c < migration)" = "$bytes" ] || { echo "the file arrived incomplete" >&2; exit 1; }

# After \restrict, psql refuses its own commands, such as \! and \connect. The migration cannot know the key.
cat > before <<SQL
SET client_min_messages = error;
-- Older migrations delete buckets, which newer versions of storage refuse by default.
SET storage.allow_delete_query = true;
SELECT pg_current_xact_id() \\g transaction
-- A killed deploy may still be applying this file. The INSERT fails if it has finished meanwhile.
SELECT pg_advisory_lock(hashtext('supabase_migrations')) \\g /dev/null
INSERT INTO supabase_migrations.schema_migrations
SELECT * FROM supabase_migrations.schema_migrations WHERE version = :'ennead_version';
\\set QUIET off
\\set ennead_text \`cat original\`
\\restrict $(od -An -N16 -tx1 /dev/urandom | tr -d ' ')
SQL
cat > after <<'SQL'
RESET ROLE; RESET ALL;
INSERT INTO supabase_migrations.schema_migrations (version, name, statements)
VALUES (:'ennead_version', :'ennead_name', ARRAY[:'ennead_text']);
COMMIT;
SQL

# Queries queue up behind a statement that waits for a lock. A migration could catch the error of `lock_timeout`, and go on.
psql "${options[@]}" >> cancelled 2> /dev/null <<SQL &
SET ROLE NONE;
SELECT pg_terminate_backend(pid) FROM pg_stat_activity JOIN pg_locks USING (pid)
WHERE usename = session_user AND application_name = '$PWD' AND locktype <> 'advisory' AND waitstart < now() - interval '3 s' \\watch 0.25
SQL
trap 'kill $! 2> /dev/null || true' EXIT

# apply FIRST_STATEMENTS
apply() {
  : > cancelled
  psql "${options[@]}" --set "ennead_version=${name%%_*}" --set "ennead_name=${name#*_}" \
    --command "$1" --file before --output '|grep -x ROLLBACK > rollbacks' --file migration --file after 2> error
}
failed_with() { grep -q "^psql:migration:[0-9]*: ERROR:  $1:" error; }
fail() { cat error >&2; exit "$1"; }
# What a migration has committed must not run twice. It may contain COMMIT, and after a ROLLBACK, each statement commits.
# The lock is free once its session has ended.
left_nothing() {
  [ -s transaction ] || return 0
  [ ! -s rollbacks ] && [ "$(psql "${options[@]}" 2> /dev/null \
    --command "SELECT pg_xact_status('$(cat transaction)') FROM pg_advisory_lock(hashtext('supabase_migrations'))")" = aborted ]
}

for attempt in 1 2 3 4 5 6 7 8; do
  ! apply "BEGIN; SET LOCAL application_name = '$PWD'" || exit 0
  left_nothing || fail 75
  # Such as CREATE INDEX CONCURRENTLY, which cannot run in a transaction.
  if failed_with 25001; then
    ! apply '' || exit 0
    fail 75
  fi
  grep -qx t cancelled || failed_with 55P03 || fail 1
  [ $attempt = 8 ] || sleep $attempt
done
fail 73
