# shellcheck shell=sh
set -eu; live=$1 kept=$2 state=$3
exec 9< "$kept"; flock 9; cd "$kept"; rm -rf .new .old
cp -al "$state" .new; find .new -type d -exec chown postgres:postgres {} +
# It does not exist if an earlier attempt was killed at this point.
if [ -e "$live" ] || [ -L "$live" ]; then mv -T "$live" .old; fi
mv -T .new "$live"; rm -rf .old
