# Runs the quick start with the arm64 binary under QEMU. Programs of this machine read what it writes, because checksums,
# compression and TLS have other code on arm64.
source "$(dirname "$0")/checks.sh"
export HOME=$PWD

# A node starts its console by running its own file, so the kernel must know QEMU. From Linux 6.7, a user namespace has
# its own list of such interpreters. The bytes at offset 18 of an ELF file name its architecture.
cat >emulate <<'END'
mount --mkdir -t binfmt_misc private formats
echo ':arm64:M:18:\xb7\x00::/usr/bin/qemu-aarch64:' >formats/register
exec "$@"
END
arm64=(unshare --user --map-root-user --mount bash -e emulate "$CACHE/barnabas")

echo "    the allocator suits kernels with pages of 64 KiB"
prints "Page size: 65536" env _RJEM_MALLOC_CONF=stats_print:true "${arm64[@]}" --version

echo "    the quick start"
"${arm64[@]}" >node.log 2>&1 &
node=$!
eventually grep "is ready" node.log
prints Created "${arm64[@]}" topics create events
echo hello | "${arm64[@]}" produce events
prints hello "${arm64[@]}" consume events
eventually prints events curl --fail --silent http://127.0.0.1:8080/topics
for codec in gzip snappy lz4 zstd; do
    seq 1000 | kcat -P -b 127.0.0.1:9092 -t $codec -z $codec
    "${arm64[@]}" consume $codec 2>consumer.log | diff - <(seq 1000)
done
kill -KILL $node
wait $node 2>/dev/null || true

echo "    the native binary recovers its data"
tar -xf "$PACKAGES"/*-linux-*.tar.gz --strip-components 1 "barnabas-$VERSION/bin"
bin/barnabas >native.log 2>&1 &
eventually grep "is ready" native.log
prints hello kcat -C -e -X check.crcs=true -b 127.0.0.1:9092 -t events

echo "    TLS and SCRAM"
"${arm64[@]}" secure --host localhost --port 19092 --folder secure >secure.log 2>&1
"${arm64[@]}" server secure/node-1.properties >secure-node.log 2>&1 &
eventually grep "is ready" secure-node.log
prints Created bin/barnabas topics create orders --bootstrap-server localhost:19092 --command-config secure/admin.properties
