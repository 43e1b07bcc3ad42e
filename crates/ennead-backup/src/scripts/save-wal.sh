# shellcheck shell=sh
set -eu; wal=$1 saved=$2 name=$3; shift 3
mkdir -p "$saved"; cd "$saved"
[ "$(df --output=avail -k . | tail -n 1)" -gt 1048576 ] || { echo "less than 1 GiB is free in $saved" >&2; exit 1; }
# After an interruption, this may still be a link to a file in a queue.
rm -f copy
cp "$wal/$name" copy || [ ! -e "$wal/$name" ]
# PostgreSQL renames a segment before it writes to it again.
if [ -e "$wal/$name" ]; then
  # pg_rewind empties a segment before it writes to it, and pgBackRest would accept a short one.
  [ "${#name}" != 24 ] || [ "$(stat -c %s copy)" = 16777216 ] || { echo "$name is incomplete" >&2; exit 1; }
  sync copy
  for queue; do mkdir -p "$queue"; ln -f copy "$queue/$name"; sync "$queue"; done
fi
rm -f copy
[ ! -e "$wal/archive_status/$name.ready" ] || mv "$wal/archive_status/$name.ready" "$wal/archive_status/$name.done"
