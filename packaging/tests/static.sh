# Proves that the binary needs no library: in an empty root, it resolves names from /etc/hosts and from DNS, and
# speaks TLS.
source "$(dirname "$0")/checks.sh"

mkdir -p root/etc
tar -xf "$PACKAGES"/*-linux-*.tar.gz -C root --strip-components 1 "barnabas-$VERSION/bin"
echo "127.0.0.1 localhost" >root/etc/hosts
echo "nameserver 127.0.0.1" >root/etc/resolv.conf
dnsmasq --conf-file=/dev/null --no-resolv --no-hosts --pid-file= --local=/test/ --host-record=broker.test,127.0.0.1
empty=(env -i PATH=/bin "$(command -v chroot)" root)

prints "$VERSION" "${empty[@]}" barnabas --version
"${empty[@]}" barnabas server --override listeners=PLAINTEXT://broker.test:9092 >node.log 2>&1 &
eventually grep "is ready" node.log
write_records "${empty[@]}"
# The binary must ignore the machine's choice of modules, because it cannot load them safely.
echo "hosts: resolve" >root/etc/nsswitch.conf
read_records_in_group "${empty[@]}"

echo "    TLS and SCRAM"
"${empty[@]}" barnabas secure --host broker.test --port 19092 --folder /secure >secure.log 2>&1
"${empty[@]}" barnabas server /secure/node-1.properties >secure-node.log 2>&1 &
eventually grep "is ready" secure-node.log
prints Created "${empty[@]}" barnabas topics create orders --bootstrap-server broker.test:19092 \
    --command-config /secure/admin.properties
