# Builds $CACHE/barnabas for arm64. As in the packages, it is static and has jemalloc. To save time, it is not optimized.
set -euo pipefail
cd "$(dirname "$0")/../.."
target=aarch64-unknown-linux-gnu

[ -d "$(rustc --print target-libdir --target $target)" ] || rustup target add $target
cargo rustc --locked --package barnabas --bin barnabas --target $target --target-dir "$CACHE/target" \
    --config "target.$target.linker='aarch64-linux-gnu-gcc'" --config profile.dev.debug-assertions=false \
    -- -Ctarget-feature=+crt-static
cp "$CACHE/target/$target/debug/barnabas" "$CACHE"
