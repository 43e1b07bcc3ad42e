#!/bin/sh
# Prints "yes" if the newest backup on this node opens with a passphrase, or with any inner key that
# this passphrase opens.
#   old_passphrase.sh PASSPHRASE
set -eu
open() { openssl enc -d -aes-256-cbc -md sha1 -k "$1" -in "$2" 2> /dev/null; }
newest=$(find /var/lib/pgbackrest -name backup.manifest -printf '%T@ %p\n' | sort -n | tail -n 1 | cut -d' ' -f2)
test -f "$newest"

find /var/lib/pgbackrest -name backup.info | while read -r info; do
  key=$(open "$1" "$info" | sed -n 's/^cipher-pass="\(.*\)"$/\1/p')
  if [ -n "$key" ] && open "$key" "$newest" | grep -qa '^backup-label='; then echo yes; break; fi
done
