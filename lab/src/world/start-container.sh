# shellcheck shell=sh
run=$1; shift
while [ "$1" != -- ]; do echo $$ > "$1"; shift; done; shift
echo 10000000 > /proc/$$/timerslack_ns
{ read -r boot; } < /proc/sys/kernel/random/boot_id
{ read -r stat; } < /proc/$$/stat
printf '%s\n%s\n' "$boot" "$stat" > "$run"
exec setsid "$@"
