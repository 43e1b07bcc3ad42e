# shellcheck shell=sh
# Prints the instance's version and the WAL segment that it replays or waits for; nothing on a primary.
# Only the title of its process says that before it accepts connections.
for data in /var/lib/postgresql/*/ennead; do
  ps -ww -o args= --ppid "$(head -n 1 "$data/postmaster.pid")" |
    sed -n "s/.*: startup .* \([0-9A-F]\{24\}\).*/$(cat "$data/PG_VERSION") \1/p"
done
