# shellcheck shell=sh
set -e
drop_in=/run/systemd/system/$1.d/recover.conf
trap 'rm -f $drop_in; systemctl daemon-reload' EXIT
mkdir -p "${drop_in%/*}"
printf '[Service]\nEnvironment=ETCD_FORCE_NEW_CLUSTER=true\n' > "$drop_in"
systemctl daemon-reload
systemctl restart "$1"
