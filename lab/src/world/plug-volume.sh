# shellcheck shell=sh
name=$1; numbers=$2; id=$3; automount=$4
link=/dev/disk/by-id/scsi-0HC_Volume_$id; point=/mnt/HC_Volume_$id
mkdir -p /dev/disk/by-id
[ -b "/dev/$name" ] || mknod -m 0660 "/dev/$name" b "${numbers%:*}" "${numbers#*:}"
ln -sfn "../../$name" "$link"
if [ "$automount" = true ]; then
  mkdir -p "$point"
  mountpoint -q "$point" || mount -o discard,nofail "$link" "$point" || true
fi
