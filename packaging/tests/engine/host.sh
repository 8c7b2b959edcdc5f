# Turns the namespaces of run.sh into a host for container engines, with the address $HOST_ADDRESS and no route out.
# ENGINES is the folder of install.sh.
source "$(dirname "${BASH_SOURCE[0]}")/../checks.sh"
[ -n "${CGROUPS:-}" ] || fail "Run this test with: cargo xtask package --test"

HOST_ADDRESS=198.18.0.1
IMAGE=localhost/barnabas:$VERSION
engine=$PWD/engine
mkdir -p "$engine"/{cgroups,home,logs}
export HOME=$engine/home
export PATH=$ENGINES/conda/bin:$ENGINES/tools/usr/bin:$PATH:/usr/sbin
export DOCKER_HOST=unix:///run/docker.sock
export KUBECONFIG=$engine/kubeconfig

# daemon PROGRAM ARGUMENT...: the program runs until the test ends.
daemon() {
    setsid --fork "$@" >"$engine/logs/$1" 2>&1 </dev/null
}

# started PROGRAM COMMAND...: waits until the command succeeds, or shows the daemon's log.
started() {
    local deadline=$((SECONDS + 300))
    until "${@:2}" &>/dev/null; do
        ((SECONDS < deadline)) || fail "$1 did not start: $(tail "$engine/logs/$1")"
        sleep 1
    done
}

hostname host
ip link add host up type bridge
ip address add $HOST_ADDRESS/24 dev host

mount -t tmpfs cgroups "$engine/cgroups"
for cgroup in $CGROUPS; do
    mount --mkdir --bind "$cgroup" "$engine/cgroups/$(cut -d / -f 5 <<<"$cgroup")"
done
umount --lazy /sys
mount -t sysfs -o ro sysfs /sys
mount --move "$engine/cgroups" /sys/fs/cgroup

for folder in /run /var/lib /var/log; do
    mount -t tmpfs -o mode=755 private $folder
done
for folder in etc usr; do
    mkdir "$engine/$folder"{,.work}
    layers=lowerdir=/$folder:$ENGINES/tools/$folder,upperdir=$engine/$folder,workdir=$engine/$folder.work
    mount -t overlay -o "$layers" private /$folder
done
rm -rf /etc/resolv.conf /etc/hosts /etc/docker
echo "nameserver $HOST_ADDRESS" >/etc/resolv.conf
printf '%s\n' "127.0.0.1 localhost" "$HOST_ADDRESS host" >/etc/hosts
for name in ip{,6}tables{,-save,-restore}; do
    ln -sf xtables-nft-multi /usr/sbin/$name
done

# dockerd and kubelet would change these settings for the whole machine. They get files with the values that they expect.
for folder in /proc/sys/{kernel,vm,fs}; do
    mount --bind -o ro $folder $folder
done
for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1} \
    kernel/keys/root_max{keys=1000000,bytes=25000000}; do
    file=/run/sysctl-${setting##*/}
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
done
mount --make-rshared /
