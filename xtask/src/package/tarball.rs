//! The tarball. It has `bin/` and `config/` as Kafka's has, and its `bin/`, `lib/` and `share/` fit into `/usr/local`.

use std::env::consts::ARCH;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::{Build, VERSION, files, man_pages};
use crate::manual::export;
use crate::support::install::quietly;

/// Files of the repository, and their places in the tarball.
const COPIES: [(&str, &str); 11] = [
    ("config", "config"),
    ("packaging/service/server.properties", "config/service.properties"),
    ("packaging/service/barnabas.service", "lib/systemd/system/barnabas.service"),
    ("packaging/service/barnabas.conf", "lib/sysusers.d/barnabas.conf"),
    ("monitoring", "share/barnabas/monitoring"),
    ("docs", "share/doc/barnabas"),
    ("crates/barnabas-client/examples", "share/doc/barnabas/examples"),
    ("README.md", "share/doc/barnabas/overview.md"),
    ("README.zh-CN.md", "share/doc/barnabas/overview.zh-CN.md"),
    ("CHANGELOG.md", "share/doc/barnabas/CHANGELOG.md"),
    ("LICENSE", "share/doc/barnabas/copyright"),
];

pub fn make(build: &Build) -> Result<()> {
    let tree = build.tree();
    let binary = tree.join("bin/barnabas");
    files::copy(&build.binary, &binary)?;
    quietly(Command::new(&binary).arg("links").arg(tree.join("bin")))?;
    export::copy(&tree, &COPIES)?;
    write_completions(&tree)?;
    man_pages::write(&tree.join("bin"), &tree.join("share/man/man1"))?;
    let archive = build.output.join(format!("barnabas-{VERSION}-linux-{ARCH}.tar.gz"));
    let compression = format!("--use-compress-program={} -{}", build.gzip(), build.gzip_level);
    let folder = tree.strip_prefix(&build.work)?;
    quietly(files::tar(&archive, &build.work, 0).args(["--create", &compression]).arg(folder))?;
    Ok(())
}

fn write_completions(tree: &Path) -> Result<()> {
    let script = |shell: &str| quietly(Command::new(tree.join("bin/barnabas")).args(["completion", shell]));
    files::write(&tree.join("share/zsh/site-functions/_barnabas"), &script("zsh")?)?;
    let programs = files::names(&tree.join("bin"))?;
    for (shell, folder, suffix) in [
        ("bash", "share/bash-completion/completions", ""),
        ("fish", "share/fish/vendor_completions.d", ".fish"),
    ] {
        let (folder, file, text) = (tree.join(folder), format!("barnabas{suffix}"), script(shell)?);
        files::write(&folder.join(&file), &text)?;
        // These shells load the file that has the name of the command.
        for tool in programs.iter().filter(|name| name.starts_with("kafka-") && text.contains(*name)) {
            symlink(&file, folder.join(format!("{tool}{suffix}")))?;
        }
    }
    Ok(())
}
