# shellcheck shell=sh
test -e /etc/valkey/cluster.json || exit 0
rm -rf /etc/systemd/system/ennead-valkey.* /etc/systemd/system/valkey-server@.service.d \
  /var/lib/valkey/6379 /var/lib/valkey/6380 /etc/valkey/users.conf /etc/valkey/valkey-63*.conf
systemctl daemon-reload && systemctl reset-failed && rm /etc/valkey/cluster.json
