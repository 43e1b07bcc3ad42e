# shellcheck shell=sh
name=$1; id=$2
if [ -b "/dev/$name" ]; then
  while grep -q "^/dev/$name \|^/dev/disk/by-id/scsi-0HC_Volume_$id " /proc/self/mounts; do
    umount -A "/dev/$name" || umount -l "/dev/$name"
  done
fi
rmdir "/mnt/HC_Volume_$id" || true
rm -f "/dev/disk/by-id/scsi-0HC_Volume_$id" "/dev/$name"
