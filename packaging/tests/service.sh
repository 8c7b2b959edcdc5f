# Boots systemd in a container, and installs, upgrades and removes each package there. The container has its own /etc
# and /var, and a private overlay of this machine's /usr.
source "$(dirname "$0")/checks.sh"

config=/etc/barnabas/server.properties

boot() {
    mkdir -p root/{usr,etc,var/lib/dpkg} upper work
    mount -t overlay -o lowerdir=/usr,upperdir=upper,workdir=work usr root/usr
    mount -t tmpfs -o mode=755 local root/usr/local
    mount -t tmpfs run /run
    ln -s usr/{bin,sbin,lib,lib64} root
    touch root/etc/machine-id
    echo "127.0.0.1 localhost" >root/etc/hosts
    cp /var/lib/dpkg/status root/var/lib/dpkg
    systemd-nspawn --quiet --directory root --register=no --keep-unit --resolv-conf=off --link-journal=no \
        --rlimit="NOFILE=$(ulimit -Hn)" --bind-ro "$PACKAGES:/packages" --console=read-only \
        --boot -- --unit=basic.target >boot.log 2>&1 &
    container=$!
    eventually is_booted
}

is_booted() {
    # The first child ends early. With `$(<FILE)`, its missing file would end this script.
    systemd=$(child $container) && grep -qx systemd "/proc/$systemd/comm" && inside systemctl is-active basic.target
}

inside() {
    nsenter --target "$systemd" --all env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin "$@"
}

node() {
    inside systemctl show --value --property MainPID barnabas
}

wait_for_node() {
    eventually busybox wget -Y off -O - http://127.0.0.1:9464/ready
}

# Runs the commands that an installation has printed.
follow_instructions() {
    sed -n 's/.*sudo //p' install.log | inside sh -e >instructions.log 2>&1
    wait_for_node
}

# try_package INSTALL UPGRADE REMOVE: each argument is a command line.
try_package() {
    inside $1 >install.log 2>&1
    follow_instructions
    write_records inside
    check_manual root/usr/share/doc/barnabas
    inside test -s /usr/share/barnabas/monitoring/alerts.yml
    prints " group.initial.rebalance.delay.ms=0 " inside kafka-configs --bootstrap-server localhost:9092 --describe --all --broker 1
    prints barnabas inside stat -c %U "/proc/$(node)"
    echo "num.partitions=7" >>root$config

    local before
    before=$(node)
    inside $2 >install.log 2>&1
    [ "$(node)" = "$before" ] || fail "the upgrade has stopped the node"
    follow_instructions
    prints num.partitions=7 cat root$config
    prints enabled inside systemctl is-enabled barnabas
    read_records inside

    inside $3 >remove.log 2>&1
    [ "$(node)" = 0 ] && [ ! -e root/usr/bin/barnabas ] || fail "the removal has left the node or its binary"
    inside $1 >install.log 2>&1
    if grep -q rpmsave install.log; then mv root$config.rpmsave root$config; fi
    prints num.partitions=7 cat root$config
    follow_instructions
    read_records inside
}

# Deletes the data and the user, and fails if a removal has deleted them.
forget_node() {
    test -s root/var/lib/barnabas/data/meta.properties
    rm -rf root/var/lib/barnabas root/etc/barnabas
    inside userdel barnabas
}

boot

echo "    .deb"
deb=/packages/$(basename "$PACKAGES"/*.deb)
# The next version has another configuration file, so that dpkg has to choose.
inside dpkg-deb --raw-extract "$deb" /next
sed -i '/^Version/s/$/+next/' root/next/DEBIAN/control
echo "# next" >>root/next$config
inside dpkg-deb -Znone --build /next /next.deb >/dev/null
try_package "dpkg --force-confdef --install $deb" "dpkg --force-confdef --install /next.deb" "dpkg --remove barnabas"
inside dpkg --purge barnabas >remove.log 2>&1
forget_node

echo "    .rpm"
# The database of rpm does not know the packages of Debian, so it cannot check the dependencies.
rpm="--nodeps /packages/$(basename "$PACKAGES"/*.rpm)"
try_package "rpm --install $rpm" "rpm --reinstall $rpm" "rpm --erase barnabas"
inside rpm --erase barnabas >remove.log 2>&1
forget_node

echo "    tarball, with the commands of the manual"
tar -xf "$PACKAGES"/*-linux-*.tar.gz -C root
{
    echo "sudo cd /barnabas-$VERSION"
    sed -n '/^sudo cp /,/^```/p' "root/barnabas-$VERSION/share/doc/barnabas/getting-started/install.md"
} >install.log
follow_instructions
write_records inside

echo "    a crash, a freeze, and a missing disk"
inside systemctl kill --signal KILL barnabas
eventually prints NRestarts=1 inside systemctl show --property NRestarts barnabas
read_records inside
inside systemctl kill --signal STOP barnabas
eventually prints NRestarts=2 inside systemctl show --property NRestarts barnabas
read_records inside
inside systemctl stop barnabas
prints Result=success inside systemctl show --property Result barnabas
rm -r root/var/lib/barnabas/data
inside systemctl start barnabas
eventually prints "is a disk missing" inside journalctl --identifier barnabas
test ! -e root/var/lib/barnabas/data

kill $container
wait $container
