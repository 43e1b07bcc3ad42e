# shellcheck shell=bash
# Runs `buildah build` where the operator's secrets are not. A Dockerfile can make the builder read and write every file
# that it sees, so the builder has a root folder, a network and user IDs of its own, and an image store for this
# application alone. Base images are copied in, and the result's new layers are copied out.
#
#   sandbox.sh [--check] STORE WORK CONTEXT IMAGE [BASE...] -- OPTION...
#
# Runs as root or under `buildah unshare`. Writes the image's ID to WORK/id. Build steps can mount the secrets in
# WORK/secrets/values. The image must not contain the texts in WORK/secrets/searched. Lists the base
# images that cannot be pulled in WORK/not-pulled. With --check, it neither pulls nor builds, and writes the ID only if
# the last image is still current. Stand-ins for base images count only if WORK/for-lab exists.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
stage=outside
case $1 in --build | --check) stage=${1#--}; shift ;; esac
store=$1 work=$2 context=$3 image=$4
root=$work/root

# The first user ID of the builder if root starts it. systemd leaves this range unused.
first=1879048192
users="0 $first 65536"
if ! grep -q '^ *0 *0 *4294967295$' /proc/self/uid_map; then
    first=0 users=$(awk '{ print $1, $1, $3 }' /proc/self/uid_map)
fi

# Prints the ID of the image with exactly this name. It uses one listing, because each start of buildah takes its time.
listed() { name=$1 awk '$2 == ENVIRON["name"] || $2 == ENVIRON["name"] ":latest" { print substr($1, 8); exit }' <<< "$listing"; }

has_image() { [[ $listing == */"${1##*/}"* ]] && buildah inspect --type image -- "$1" &> /dev/null; }

# label IMAGE NAME
label() { buildah inspect --type image --format "{{index .OCIv1.Config.Labels \"$2\"}}" "$1"; }

# Finds the base images that this machine has, or can pull with the operator's logins; but no application's image.
find_bases() {
    local platform=() policy=missing
    [ "$(uname -m)" = x86_64 ] || platform=(--platform=linux/amd64)
    [ "$stage" != check ] || policy=never
    while [ "$1" != -- ]; do
        # `scripts/base-images` may have built a stand-in. It counts in the lab, unless the original is here.
        local name=$1 short=${1#docker.io/}
        local stand_in=localhost/ennead-stand-in-${short#library/}
        if [ -e "$work/for-lab" ] && [ "$(listed "$stand_in")" ] && ! has_image "$name"; then name=$stand_in; fi

        if ! id=$(buildah pull --quiet --policy=$policy "${platform[@]}" "docker://$name"); then
            [ "$stage" != check ] || exit 0
            echo "$1" >> "$work/not-pulled"
        elif [ -e "$store/has-$id" ] || [ -z "$(label "$id" ennead)" ]; then
            options+=("--build-context=$1=container-image://localhost/base:$id")
            bases+=("$id")
        fi
        shift
    done
    options+=("${@:2}")
    # The builder would try again, but without this machine's mirrors.
    [ ! -e "$work/not-pulled" ] || options+=(--pull=never)
}

# Copies the base images that the builder lacks. Their layers need not come back, unless they must be searched.
bring_bases() {
    for id in "${bases[@]}"; do
        [ ! -e "$store/has-$id" ] || continue
        buildah push --quiet --disable-compression "$id" "dir:$store/exchange/$id"
        [ -e "$work/secrets/searched" ] || find "$store/exchange/$id" -regex '.*/[0-9a-f]+' -type f -printf '%f %s\n' >> "$known"
    done
}

# Prints a digest of everything that decides the result. Of the context it reads only names, sizes and times, and follows
# no link. A file that was only touched leads to a build, which then finds all its layers in the cache.
inputs() {
    {
        cat "$0" "$work/Dockerfile"
        find "$work/files" -type f -print0 | sort -z | xargs -0r cat
        printf '%s\0' "${options[@]}"
        [ ! -e "$work/secrets" ] || ls "$work/secrets/values"
        find "$context/" -printf '%P %y %i %s %C@\0' | sort -z
        # What `ADD` downloads may change at any time. Its address may be in a variable.
        ! grep -qi '^\s*ADD\s' "$work/Dockerfile" || ! grep -qE '://|git@|[$]' "$work/Dockerfile" || date +%s%N
    } | sha256sum
}

# Prints the networks that the builder must not reach: this machine, all but the way to the internet, and a cloud's
# metadata service.
closed_networks() {
    out=$(ip -o route get 1.1.1.1 2> /dev/null | grep -o ' dev [^ ]* ') || out=' dev none '
    ip -4 -o route show table all | awk -v out="$out" '
        $1 == "local" && $2 !~ /^127/ { print $2 }
        $1 ~ /^[0-9]/ && !index($0 " ", out) { print $1 }'
    echo 169.254.0.0/16
    # A VPN may be the way to the internet too.
    if [ "$(cat "/sys/class/net/$(xargs <<< "${out# dev}")/type" 2> /dev/null)" = 65534 ]; then
        printf '%s\n' 10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 100.64.0.0/10
    fi
}

# show SOURCE TARGET MODE
show() {
    if [ -d "$1" ]; then mkdir -p "$root$2"; else touch "$root$2"; fi
    mount --rbind "$1" "$root$2"
    findmnt --submounts --list --noheadings --output TARGET "$root$2" | xargs -d '\n' -n 1 mount -o "remount,bind,$3"
}

make_root() {
    mkdir -p "$root"
    mount -t tmpfs -o mode=755 builder "$root"
    mkdir -p "$root"/{etc/containers,dev/shm,proc,run,tmp,root,var}
    for path in "$root"/{dev/shm,run,tmp,root,var}; do mount -t tmpfs -o "uid=$first,gid=$first" builder "$path"; done
    for path in /usr /bin /sbin /lib /lib64 /sys /etc/{alternatives,ssl/certs,pki/ca-trust,hosts}; do
        [ ! -e "$path" ] || show "$path" "$path" ro
    done
    for path in /dev/{null,zero,full,random,urandom,tty}; do touch "$root$path"; mount --bind "$path" "$root$path"; done
    mount -t proc proc "$root/proc"
    ln -s /proc/self/fd "$root/dev/fd"
    cp -r "$work"/{Dockerfile,files} "$root"
    chmod -R a+rX "$root"/{Dockerfile,files}
    echo '{"default":[{"type":"insecureAcceptAnything"}]}' > "$root/etc/containers/policy.json"
    echo 'unqualified-search-registries = ["docker.io"]' > "$root/etc/containers/registries.conf"
    echo 'nameserver 10.0.2.3' > "$root/etc/resolv.conf"
    echo 'root:x:0:0::/root:/bin/sh' > "$root/etc/passwd"
    if [ -e "$work/secrets" ]; then
        cp -r "$work/secrets" "$root/run/ennead-secrets"
        chown -R "$first:$first" "$root/run/ennead-secrets"
    fi
    show "$store/images" /store rw
    show "$store/exchange" /exchange rw
    show "$store/exchange/tmp" /var/tmp rw
    show "$context" /context ro
}

# Runs as the first process of new process and mount namespaces, so everything ends with it.
build() {
    # A process that holds the builder's network. The builder cannot change it, because its user namespace comes later.
    exec {holder}< <(exec unshare --net sh -c 'echo $$; exec sleep infinity')
    read -r network <&$holder
    exec {ready}< <(exec unshare --mount slirp4netns --configure --mtu=65520 --disable-host-loopback --ready-fd=3 "$network" tap0 3>&1 &> "$work/network")
    read -r -n 1 <&$ready || { cat "$work/network"; echo "the builder's network did not start"; return 1; }
    closed_networks | sed 's/.*/route replace prohibit & metric 1/' | nsenter --target "$network" --net ip -batch -
    nsenter --target "$network" --net sh -c 'echo 0 > /proc/sys/net/ipv4/ip_unprivileged_port_start'
    make_root
    mkdir "$root/old"
    mount -o remount,bind,ro "$root"
    cd "$root"
    pivot_root . old
    umount --lazy /old
    # A later user namespace cannot make the mounts writable either.
    exec {holder}< <(exec unshare --user --mount sh -c 'echo $$; exec sleep infinity')
    read -r builder <&$holder
    for map in uid_map gid_map; do cat <<< "$users" > "/proc/$builder/$map"; done
    # Without a session of its own, the builder could type into the terminal.
    mapfile -t proxies < <(env | grep -iE '^(https?|no)_proxy=')
    nsenter --target "$network" --net nsenter --target "$builder" --user --mount \
        setsid --wait env -i "${proxies[@]}" PATH=/usr/local/bin:/usr/bin:/usr/sbin:/bin:/sbin HOME=/root XDG_RUNTIME_DIR=/run \
        _CONTAINERS_USERNS_CONFIGURED=done _CONTAINERS_ROOTLESS_UID=1 STORAGE_DRIVER="$driver" \
        bash -euc "$(declare -f inside); inside \"\$@\"" builder "$@"
}

inside() {
    buildah() { command buildah --root /store --runroot /run/store "$@"; }
    for base in /exchange/*/manifest.json; do
        [ ! -e "$base" ] || buildah tag "$(buildah pull --quiet "dir:${base%/*}")" "localhost/base:$(basename "${base%/*}")"
    done
    touch /exchange/has-bases
    # The builder would copy a secret from a file to the store on disk; one from a variable stays in memory.
    for secret in /run/ennead-secrets/values/*; do
        [ -e "$secret" ] || continue
        IFS= read -r -d '' "SECRET_$#" < "$secret" || export "SECRET_$#"
        set -- "$@" "--secret=id=${secret##*/},env=SECRET_$#"
    done
    # The name keeps the image as a cache for the next build.
    buildah build --label ennead=application --tag localhost/built --file /Dockerfile "$@" /context
    touch /exchange/has-image

    # buildah skips a layer for which an OCI layout has a file, even an empty one. It writes the others only as gzip.
    # With --compression-format, version 1.39 would skip none.
    if [ -d /exchange/layout ]; then
        buildah push --quiet --compression-level=0 localhost/built oci:/exchange/layout
        for blob in /exchange/layout/blobs/sha256/*; do
            [ ! -s "$blob" ] || gzip -cdf < "$blob" > "/exchange/built/${blob##*/}"
        done
    else
        buildah push --quiet --disable-compression localhost/built dir:/exchange/built
    fi
    # The layout has the configuration in another format, with which the image would get another ID.
    buildah inspect --type image --format '{{.Config}}' localhost/built > /exchange/built/config
    for secret in /run/ennead-secrets/searched/*; do
        if [ -e "$secret" ] && LC_ALL=C grep -rqaFf "$secret" /exchange/built; then
            touch /exchange/has-secret
            echo "a step wrote the secret ${secret##*/} into the image: remove it in the same step, or use build_args if it is public"
            return 1
        fi
    done
}

# run_builder new|whole
# Runs the builder, which leaves the image's configuration, and its layers that are not known, in exchange/built.
run_builder() {
    local status=0 driver=overlay blobs=$store/exchange/layout/blobs/sha256
    [ "$(stat -f -c %T "$store")" != overlayfs ] || driver=vfs
    rm -rf "$store/exchange"
    mkdir -p "$store/images" "$store"/exchange/{tmp,built}
    bring_bases
    if [ "$1" = new ] && [ -s "$known" ]; then
        mkdir -p "$blobs"
        cut -d ' ' -f 1 "$known" | (cd "$blobs" && xargs touch)
    fi
    chown -R "$first:$first" "$store/exchange"
    chown "$first:$first" "$store/images"

    unshare --pid --fork --kill-child --mount-proc bash "$0" --build "$store" "$work" "$context" "$image" \
        "$driver" "${options[@]}" {lock}>&- || status=$?
    [ ! -e "$store/exchange/has-bases" ] || for id in "${bases[@]}"; do touch "$store/has-$id"; done
    if [ -e "$store/exchange/has-secret" ]; then
        # Cached layers have the secret too, and nobody would search for it after it has changed.
        rm -rf "$store/images" "$store"/has-*
        exit 1
    fi
    # If only the short copy has failed, the whole image is tried. Nothing is imported without the search for secrets.
    [ $status = 0 ] || { [ -e "$store/exchange/has-image" ] && [ "$1" != whole ]; } || exit $status
    [ $status = 0 ] || rm -rf "$store/exchange/built"
}

descriptor() { printf '{"mediaType":"application/vnd.docker.%s","digest":"sha256:%s","size":%s}' "$@"; }

# Imports what the builder has left, and sets `last` to the image's ID. A caller tests its status, which turns `set -e` off.
#
# buildah takes a layer that this machine has without looking at its file, even if it is another application's. So the
# manifest is written here, and names only layers that are known, or whose content the builder has shown.
import() {
    local built=$store/exchange/built to=$store/import/built layers=() config file layer size
    [ -z "$(find "$built" ! -type f ! -type d -print -quit 2>&1)" ] || { echo "the builder has left no plain files"; return 1; }
    rm -rf "$store/import" && mkdir -p "$to" && touch "$store/import/known" || return

    # take FILE: moves it under the name of its digest, and prints that.
    take() { local sum; sum=$(sha256sum < "$1") && mv "$1" "$to/${sum%% *}" && echo "${sum%% *}"; }
    config=$(take "$built/config") || return
    for file in "$built"/*; do [ ! -f "$file" ] || take "$file" > /dev/null || return; done

    # The image's ID is its configuration's digest. With the layers from there, no image can take the ID of another.
    while read -r layer; do
        size=$(stat -c %s "$to/$layer" 2> /dev/null || sed -n "/^$layer /{s///p;q}" "$known")
        [ "$size" ] || { echo "the builder has not delivered the layer $layer"; return 1; }
        echo "$layer $size" >> "$store/import/known"
        layers+=("$(descriptor image.rootfs.diff.tar "$layer" "$size")")
    done < <(grep -ao '"diff_ids":\[[^]]*' "$to/$config" | grep -aoE '[0-9a-f]{64}')

    printf '{"schemaVersion":2,"mediaType":"application/vnd.docker.distribution.manifest.v2+json","config":%s,"layers":[%s]}' \
        "$(descriptor container.image.v1+json "$config" "$(stat -c %s "$to/$config")")" "$(IFS=,; echo "${layers[*]}")" > "$to/manifest.json"
    # Unlike an archive, a folder cannot bring names that replace other images.
    last=$(cd "$store/import" && buildah pull --quiet dir:built) && buildah tag "$last" "$image" || return
    rm -f "$store"/layers-*
    mv "$store/import/known" "$known"
}

if [ "$stage" = build ]; then
    driver=$5
    build "${@:6}"
    exit
fi

if [ "$stage" != check ]; then
    mkdir -p "$store"
    chmod 700 "$store"
    exec {lock}> "$store/lock"
    flock $lock
    clean() { rm -rf "$store/exchange" "$store/import" "$store/context"; }
    clean
    trap clean EXIT
fi
listing=$(buildah images --no-trunc --format '{{.ID}} {{.Name}}:{{.Tag}}') || true
options=() bases=()
find_bases "${@:5}"
last=$(listed "$image")
inputs=$(inputs)
if [ "$last" ] && [ "$(cat "$store/built-$last" 2> /dev/null)" = "$inputs" ]; then
    echo "$last" > "$work/id"
    exit
fi
[ "$stage" != check ] || exit 0

# An image inherits labels only from its last stage, but may get files from a stand-in in any.
for id in "${bases[@]}"; do
    original=$(label "$id" ennead.stand-in)
    [ -z "$original" ] || options+=("--label=ennead.stand-in=$original")
done

umask 022
# The builder of root is another user, which may need a copy.
if [ $first != 0 ] && [ -n "$(find "$context/" ! -perm -o=r -print -quit -o -type d ! -perm -o=x -print -quit)" ]; then
    cp -a --reflink=auto "$context/." "$store/context"
    chown -hR "$first:$first" "$store/context"
    context=$store/context
fi
# The digests and sizes of the known layers, which need not leave the sandbox: this machine has them, this application
# may have them, and they were searched for these secrets. Other secrets lead to another list.
known=$store/layers-$({ echo "$store"; grep -rsah '' "$work/secrets/searched" || true; } | sort | sha256sum | cut -c 1-16)
touch "$known"
# The short way fails if a known layer was removed from this machine. The second build finds everything in its cache.
run_builder new
if ! import; then
    run_builder whole
    import
fi
echo "$inputs" > "$store/built-$last"
echo "$last" > "$work/id"
