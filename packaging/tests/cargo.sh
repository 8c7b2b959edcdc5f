# Uses the binary that `cargo install --git` has built.
source "$(dirname "$0")/checks.sh"

cp -R "$PACKAGES/../package-work/cargo" installed
installed/bin/barnabas links installed/bin
user=(env -i HOME="$PWD" PATH="$PWD/installed/bin")
"${user[@]}" barnabas >node.log 2>&1 &
eventually grep "is ready" node.log
write_records "${user[@]}"
read_records_in_group "${user[@]}"
