# Unpacks the tarball in a folder with a space in its name, and uses it as a user who is not root.
source "$(dirname "$0")/checks.sh"

(cd "$PACKAGES" && sha256sum --quiet --check SHA256SUMS)
mkdir "my programs"
tar -xf "$PACKAGES"/*-linux-*.tar.gz -C "my programs"
tree="$PWD/my programs/barnabas-$VERSION"
install -d -o 1000 home
user=(setpriv --reuid 1000 --regid 1000 --clear-groups env -i HOME="$PWD/home" PATH="$tree/bin")

prints "$VERSION" "${user[@]}" barnabas --version
"${user[@]}" kafka-server-start.sh "$tree/config/server.properties" --override log.dirs=home/data >node.log 2>&1 &
node=$!
eventually grep "is ready" node.log
write_records "${user[@]}"
prints home/bin "${user[@]}" barnabas links home/bin
read_records "${user[@]}" PATH="$PWD/home/bin"
"${user[@]}" kafka-server-stop.sh
wait $node

diff -r "$tests/../../monitoring" "$tree/share/barnabas/monitoring"
check_manual "$tree/share/doc/barnabas"
for script in "$tests"/../../bin/*.sh; do
    test -x "$tree/bin/${script##*/}" || fail "barnabas links does not create ${script##*/}"
done
for program in $(ls "$tree/bin" | grep -v '[.]sh$'); do
    test -s "$tree/share/man/man1/$program.1.gz" || fail "$program has no man page"
done
cp -RL "$tree/share/man/man1" man
gunzip man/*
mandoc -T lint -W error man/*
prints --override mandoc -T html man/barnabas-server.1
prints --unsafe mandoc -T html man/kafka-features.sh.1
prints barnabas bash -c 'source "$0" && complete -p kafka-topics.sh' \
    "$tree/share/bash-completion/completions/kafka-topics.sh"
