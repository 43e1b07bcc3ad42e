# shellcheck shell=sh
set -eu; wal=$1 saved=$2 name=$3; shift 3
mkdir -p "$saved"; cd "$saved"
[ "$(df --output=avail -k . | tail -n 1)" -gt 1048576 ] || { echo "less than 1 GiB is free in $saved" >&2; exit 1; }
cp "$wal/$name" copy || [ ! -e "$wal/$name" ]
# PostgreSQL renames a segment before it writes to it again.
if [ -e "$wal/$name" ]; then
  sync copy
  for queue; do mkdir -p "$queue"; ln -f copy "$queue/$name"; sync "$queue"; done
fi
rm -f copy
[ ! -e "$wal/archive_status/$name.ready" ] || mv "$wal/archive_status/$name.ready" "$wal/archive_status/$name.done"
