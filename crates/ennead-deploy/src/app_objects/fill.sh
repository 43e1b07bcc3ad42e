# shellcheck shell=sh
# Fills each empty volume with what the image has at its path, as Docker does.
# The arguments are pairs: the path in the image, and the volume.
b=/ennead/busybox
while [ $# -gt 0 ]; do
  mark=$2/.ennead-filling
  if [ -d "$1" ] && { [ -e "$mark" ] || [ -z "$($b ls -A "$2")" ]; }; then
    $b touch "$mark"
    $b cp -a "$1/." "$2"
    # The image's own user must be able to write.
    [ "$($b stat -c %u "$2")" != 0 ] || $b chmod 777 "$2"
    $b sync -f "$2"
    $b rm -f "$mark"
  fi
  shift 2
done
