//! `cargo xtask interop installed`: builds Barnabas with the README's install command, and tests real clients against
//! that binary. It ignores `BARNABAS_BINARY`, because the build is what it tests.

use anyhow::Result;

use crate::support::shell::{self, cargo, root};

pub fn run() -> Result<()> {
    let folder = root().join("target/installed").display().to_string();
    cargo(&["install", "--locked", "--path", "crates/barnabas", "--root", &folder])?;
    let binary = format!("BARNABAS_BINARY={folder}/bin/barnabas");
    let xtask = std::env::current_exe()?.display().to_string();
    shell::run("env", &[&binary, &xtask, "interop", "clients"])
}
