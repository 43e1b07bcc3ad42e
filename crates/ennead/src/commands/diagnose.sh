# shellcheck shell=sh
# What differs between clouds and images. It reads no user data, which contains the SSH host key.
show() { echo "--- $*"; timeout 5 "$@" 2>&1 | tail -n 60; }
show grep PRETTY_NAME /etc/os-release
show uname -rm
show df -h /
show ip -brief address
show ip route
show cloud-init status --long
show grep -rs manage_etc_hosts /etc/cloud/cloud.cfg /etc/cloud/cloud.cfg.d /var/lib/cloud/instance/vendor-data.txt
show systemctl --no-pager --failed
show systemctl --no-pager list-jobs
show journalctl --no-pager --boot --priority=warning _PID=1 + _TRANSPORT=kernel
show journalctl --no-pager --boot=-1 --priority=warning _PID=1 + _TRANSPORT=kernel
