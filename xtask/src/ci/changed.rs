//! Asks git which files have changed, and finds the packages that they belong to.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use crate::support::install::quietly;
use crate::support::shell::root;

#[derive(Debug, Default, PartialEq)]
pub struct Changes {
    pub packages: BTreeSet<String>,
    /// Changed files that belong to no package.
    pub others: Vec<String>,
}

/// The differences between the work tree, with its new files, and the commit where it branched from `revision`.
pub fn since(revision: &str) -> Result<Changes> {
    let git = |arguments: &[&str]| {
        quietly(Command::new("git").args(arguments).current_dir(root()))
            .context("git cannot list the changes: name the packages, as in `cargo xtask check broker`")
    };
    let changed = git(&["diff", "--name-only", "--no-renames", "-z", "--merge-base", revision, "--"])?;
    let new = git(&["ls-files", "--others", "--exclude-standard", "-z"])?;
    Ok(by_package(changed.split_terminator('\0').chain(new.split_terminator('\0'))))
}

fn by_package<'a>(files: impl Iterator<Item = &'a str>) -> Changes {
    let mut changes = Changes::default();
    for file in files {
        match package_of(file) {
            Some(package) => drop(changes.packages.insert(package)),
            None => changes.others.push(file.to_owned()),
        }
    }
    changes
}

fn package_of(file: &str) -> Option<String> {
    let top = Path::new(if file.starts_with("crates/") { "crates" } else { "xtask" });
    let mut directories = Path::new(file).ancestors().take_while(|directory| directory.starts_with(top));
    let manifest = directories
        .find_map(|directory| fs::read_to_string(root().join(directory).join("Cargo.toml")).ok())?;
    let name = manifest.lines().find_map(|line| line.strip_prefix("name = "))?;
    Some(name.trim_matches('"').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_belong_to_the_package_of_their_directory() {
        let files = [
            "crates/node/broker/src/lib.rs",
            "crates/node/broker/testdata/a b.txt",
            "crates/base/http-server/Cargo.toml",
            "xtask/src/main.rs",
            "crates/deleted/src/lib.rs",
            "compat/rust/Cargo.toml",
            "Cargo.toml",
        ];
        let changes = by_package(files.into_iter());
        assert_eq!(Vec::from_iter(changes.packages), ["barnabas-http", "broker", "xtask"]);
        assert_eq!(changes.others, files[4..]);
    }
}
