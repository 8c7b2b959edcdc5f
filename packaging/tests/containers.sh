# Runs the image without a container engine. Each container has an overlay of the image's root, its own processes and
# host name, and an address on a bridge. The user, the variables and the command come from the image.
source "$(dirname "$0")/checks.sh"

mkdir layout
tar -xf "$PACKAGES/barnabas-$VERSION-image.tar" -C layout
umoci unpack --image "layout:$VERSION" bundle
mapfile -t image_variables < <(jq -r '.process.env[]' bundle/config.json)
mapfile -t image_command < <(jq -r '.process.args[]' bundle/config.json)
image_user=$(jq -r '.process.user | "--setuid \(.uid) --setgid \(.gid)"' bundle/config.json)

mount -t tmpfs run /run
ip link add containers up type bridge
echo "127.0.0.1 localhost" >hosts
count=0
declare -A started

# create NAME [FULL_HOST_NAME]: the container's root is the folder NAME.
create() {
    count=$((count + 1))
    mkdir "$1"{,.upper,.work}
    mount -t overlay -o "lowerdir=bundle/rootfs,upperdir=$1.upper,workdir=$1.work" image "$1"
    touch "$1"/{dev/null,etc/hosts}
    mount --bind /dev/null "$1/dev/null"
    mount --bind hosts "$1/etc/hosts"
    echo "192.0.2.$count ${2:-} $1" >>hosts
    ip netns add "$1"
    ip link add "port$count" up master containers type veth peer eth0 netns "$1"
    printf '%s\n' "address add 192.0.2.$count/24 dev eth0" "link set eth0 up" "link set lo up" | ip -n "$1" -batch -
}

# volume NAME FOLDER PATH: mounts the folder in the container.
volume() {
    install -d -o 1000 "$2"
    mkdir -p "$1$3"
    mount --bind "$2" "$1$3"
}

# enter NAME [VARIABLE=VALUE]... COMMAND...: replaces this shell with the command, which is process 1 of a container.
enter() {
    exec nsenter "--net=/run/netns/$1" unshare --uts sh -c 'hostname "$0" && exec "$@"' "$1" \
        unshare --pid --fork --mount-proc --root "$1" $image_user /usr/bin/env -i "${image_variables[@]}" "${@:2}"
}

inside() {
    (enter "$@")
}

start() {
    : >"$1.log"
    enter "$@" >"$1.log" 2>"$1-errors.log" &
    started[$1]=$!
}

wait_for_node() {
    eventually grep "Kafka Server started" "$1.log"
}

# stop NAME: sends the signal of `docker stop`, and expects the exit code 0.
stop() {
    kill "$(child "${started[$1]}")"
    wait "${started[$1]}"
}
