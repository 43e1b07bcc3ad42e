# shellcheck shell=sh disable=SC2012
set -e; umask 022; mkdir -p -- "$(dirname -- "$1")" "$(dirname -- "$2")"
n="$1.$$.new"; trap 'rm -f -- "$n"' EXIT
gzip -dc > "$n"; echo "$3  $n" | sha256sum --check --quiet -
chmod 0755 -- "$n"; sync -- "$n"; mv -fT -- "$n" "$1"
ln -sfnT -- "$1" "$2.$$.new"; mv -fT -- "$2.$$.new" "$2"
ls -1t -- "$(dirname -- "$1")"/ennead-* | tail -n "+$4" | xargs -r rm -f --
