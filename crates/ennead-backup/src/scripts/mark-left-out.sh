# shellcheck shell=sh
# mark-left-out.sh DATA_DIRECTORY OID...
set -eu; cd "$1/base"; shift
for oid; do printf %s "$oid" > "$oid/ennead-left-out"; done
