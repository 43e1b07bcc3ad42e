# shellcheck shell=sh
set -eu; umask 027
install -m 0640 -g postgres "$1" "$2"
sed -n 's/^pg\([0-9]*\)-host=/\1 /p' "$1" | while read -r number name; do
  runuser -u postgres -- pgbackrest --io-timeout=1 server-ping "$name" > /dev/null 2>&1 < /dev/null && continue
  sed -i "/^pg$number-/d" "$2"; echo "$name"
done
# pgBackRest requires consecutive numbers, beginning with 1.
awk '/^pg[0-9]+-/ { split($0, part, "-"); old = part[1]; if (!(old in new)) new[old] = "pg" ++count; sub(old, new[old]) }
  { print }' "$2" > "$2.new"
install -m 0640 -g postgres "$2.new" "$2"; rm "$2.new"
