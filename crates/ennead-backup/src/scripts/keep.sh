# shellcheck shell=dash disable=SC2012,SC2174
set -eu; export LC_ALL=C
# Only the directory of the current passphrase, $5, gets new files. A state has those of all passphrases.
live=$1 kept=$2 days=$4 archive=".$5/archive/$3" info=".$5/backup/$3/backup.info"
for path in "$live" "$live$5" "$live$5/archive" "$live/$archive" "$live$5/backup" "$live$5/backup/$3" "$live/$info"; do
  [ ! -L "$path" ] || { echo "$path is a link, so new backups are not protected: find out who made it" >&2; exit 1; }
done
[ -e "$live/$info" ] || exit 0
mkdir -p -m 0700 "$kept"
[ "$(stat -c %u "$kept")" = 0 ] || { echo "$kept does not belong to root: find out who made it, then remove it" >&2; exit 1; }
exec 9< "$kept"; flock 9; cd "$kept"
own() { find "$@" -type f -user postgres -exec sh -c 'chown root:postgres "$@" && chmod 0640 "$@"' sh {} +; }
# Prints the directories of WAL that have changed since the last run. Each has up to 256 segments. Unlike the time of
# modification, their owner cannot set back the time of change.
changed() {
  cd "$live"; [ ! -d "$archive" ] || find "$archive" -ignore_readdir_race -maxdepth 2 -type d \
    -cnewer "$kept/.looked" -regextype posix-extended -regex "$archive/[0-9]+-[0-9]+(/[0-9A-F]{16})?"
}
wal() {
  cd "$1"; [ ! -d "$2" ] || find "$2" -maxdepth 1 -regextype posix-extended -type f -regex \
    '.*/([0-9A-F]{8}\.history|[0-9A-F]{16}/[0-9A-F]{24}(\.partial)?-[0-9a-f]{40}(\.[a-z0-9]+)?)'
}
[ -e .looked ] || touch -d @0 .looked
touch -d '-1 minute' .looking
newest=$(ls | tail -n 1)
if [ "$live/$info" -ef "$newest/$info" ]; then
  dirs=$(changed)
  for dir in $dirs; do
    { (wal "$newest" "$dir"); echo; (wal "$live" "$dir"); } |
      awk '!NF { new = 1; next } { name = $0; sub(/-[0-9a-f]+(\.[a-z0-9]+)?$/, "", name) } !seen[name]++ && new' |
      (cd "$live"; xargs -r -d '\n' cp -l --parents -t "$kept/$newest" --)
    [ ! -d "$newest/$dir" ] || own "$newest/$dir" -maxdepth 1
  done
else
  rm -rf .new
  # Files may appear and disappear meanwhile.
  cp -al "$live" .new 2> /dev/null || [ -e ".new/$info" ]
  find .new ! -type d \( ! -type f -o -name '*.pgbackrest.tmp' \) -delete
  # An unfinished backup is still written to, even if it was interrupted.
  find .new -maxdepth 4 -type d -regextype posix-extended -regex ".new(/key-[0-9]+)?/backup/$3/2[^/]*" -prune \
    -exec sh -c '[ -e "$1/backup.manifest" ] || rm -rf "$1"' sh {} \;
  own .new
  # The copy may be incomplete, so the next run compares all WAL.
  touch -d @0 .looked .looking
  mv -T .new "$(date -u +%Y%m%dT%H%M%SZ)"
fi
mv .looking .looked
end=$(date -u -d "-$days days" +%Y%m%dT%H%M%SZ) before=
for state in *; do
  if [ -n "$before" ] && [ "$state" \< "$end" ]; then rm -rf "$before"; fi
  before=$state
done
