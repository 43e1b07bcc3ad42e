# shellcheck shell=sh
# Runs SeaweedFS as nobody, with only its own folder and /usr. Arguments: the program and the folder.
# This shell is the first process of new namespaces for mounts and processes.
set -eu
umask 022
cd "$2"
mkdir -p objects root
chown 65534:65534 objects
mount -t tmpfs -o mode=755 tmpfs root
mkdir root/objects root/usr root/proc root/old
mkdir -m 1777 root/tmp
touch root/weed
install -m 444 keys.json root/keys.json
mount --bind objects root/objects
mount --bind -o ro "$1" root/weed
mount --bind -o ro /usr root/usr
mount -t proc proc root/proc
for folder in bin sbin lib lib64; do ln -s "usr/$folder" "root/$folder"; done
# Unlike chroot, this lets go of the mounts of servers, which could not be removed otherwise.
cd root
pivot_root . old
export PATH=/usr/sbin:/usr/bin
hash -r
umount --lazy /old

# As at a provider, no website may send requests until the bucket has rules for CORS.
env -i setpriv --reuid=65534 --regid=65534 --clear-groups --no-new-privs /weed server -ip=127.0.0.1 -dir=/objects \
    -master.peers=none -master.volumeSizeLimitMB=1024 -volume.max=1000 \
    -s3 -s3.config=/keys.json -s3.iam=false -s3.port.iceberg=0 -s3.allowedOrigins=https://none.invalid \
    -s3.allowDeleteBucketNotEmpty=false
# Keeps this shell from replacing itself: a change of user would cancel the signal that ends it with the daemon.
exit
