# Builds $CACHE/barnabas for arm64 with Debian's Rust. As in the packages, it is static and has jemalloc. To save time, it
# is not optimized.
set -euo pipefail
checkout=$(realpath "$(dirname "$0")/../..")
target=aarch64-unknown-linux-gnu
cd "$CACHE"

# The packages are only unpacked, with lists of their own, so this machine gets no second Rust or architecture.
if [ ! -d rust/usr/lib/rustlib/$target ]; then
    mkdir -p lists/partial
    options=(-o Dir::State::Lists="$PWD/lists" -o Dir::Cache="$PWD" -o APT::Architectures=amd64,arm64)
    apt-get "${options[@]}" update -qq
    runtime=$(apt-cache "${options[@]}" depends libstd-rust-web-dev | grep -oP 'Depends: \Klibstd-rust.*')
    llvm=$(apt-cache "${options[@]}" depends "$runtime" | grep -oP 'Depends: \Klibllvm.*')
    apt-get "${options[@]}" download -qq rustc-web "$runtime"{,:arm64} "$llvm" libedit2 libxml2 libz3-4 libstd-rust-web-dev{,:arm64}
    for package in *.deb; do
        dpkg-deb --extract "$package" rust
        rm "$package"
    done
fi
install /dev/stdin rustc <<END
#!/bin/sh
LD_LIBRARY_PATH='$PWD/rust/usr/lib/x86_64-linux-gnu' exec '$PWD/rust/usr/bin/rustc' --sysroot '$PWD/rust/usr' "\$@"
END

cd "$checkout"
RUSTC=$CACHE/rustc cargo rustc --locked --package barnabas --bin barnabas --target $target --target-dir "$CACHE/target" \
    --config "target.$target.linker='aarch64-linux-gnu-gcc'" --config profile.dev.debug-assertions=false \
    -- -Ctarget-feature=+crt-static
cp "$CACHE/target/$target/debug/barnabas" "$CACHE"
