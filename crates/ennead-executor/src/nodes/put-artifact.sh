# shellcheck shell=sh
set -e; umask 022; mkdir -p -- "$1"; cd -- "$1"
n="$2.$$.new"; trap 'rm -rf -- "$n"' EXIT; mkdir -- "$n"
tar --extract --gzip --no-same-owner --directory "$n"; sync -f -- "$n"
test -e "$2" || mv -T -- "$n/$2" "$2"
