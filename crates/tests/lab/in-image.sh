#!/bin/sh
# Runs a Python program of this directory in a copy of the servers' image, without a network.
#   in-image.sh IMAGE ENNEAD PROGRAM FILE...
# It finds the files in /srv. `chroot /host` there runs this machine's programs, such as an older PostgreSQL.
[ $$ = 1 ] || exec timeout 900 unshare --net --ipc --mount --pid --fork --kill-child sh "$0" "$@"
set -e
mount --make-rprivate /; mount -t tmpfs tmpfs /mnt; mkdir /mnt/upper /mnt/work /mnt/root
mount -t overlay -o "lowerdir=$1,upperdir=/mnt/upper,workdir=/mnt/work" overlay /mnt/root
program=$2 test=$3; shift 3
cp -r "$(dirname "$0")"/*.py "$@" /mnt/root/srv; cd /mnt/root; chmod -R a+rX srv
mount -t proc proc proc; mount -t tmpfs tmpfs dev; mkdir -m 1777 dev/shm; ln -s /proc/self/fd dev/fd
touch dev/null dev/urandom
for device in null urandom; do mount --bind /dev/$device dev/$device; done
# A copy, because services run it, and the original may be for its owner alone.
install "$program" usr/local/bin/ennead
# As on nodes. With DEBIAN_PATRONI=1, a test shows what Debian's version does.
for path in srv/patroni-*/bin/*; do [ ! -e "$path" ] || [ -n "${DEBIAN_PATRONI-}" ] || ln -s "/$path" usr/local/bin; done
mkdir -p host/usr host/etc host/dev host/tmp; for part in usr etc; do mount --bind -o ro /$part host/$part; done
mount --rbind dev host/dev; mount --bind tmp host/tmp; ln -s usr/bin usr/lib usr/lib64 host
# shellcheck disable=SC2086 # The test may have arguments.
PATH=$PATH:/srv exec chroot . python3 /srv/$test
