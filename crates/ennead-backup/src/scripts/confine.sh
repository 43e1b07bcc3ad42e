# shellcheck shell=sh
set -eu; account=$1 folder=$2 start=$3 programs=$4
chown -hR --from=postgres "$account:" "$folder"
as_account() { unshare --net setpriv --reuid "$account" --regid "$account" --clear-groups --no-new-privs "$@"; }
cd /
# Only the account can reach the socket.
echo 'local all all trust' | as_account tee "$folder/pg_hba.conf" > /dev/null
# Event triggers would run in the superuser's sessions.
as_account sh -c "$start" sh "$programs" "$folder" '-c event_triggers=off'
