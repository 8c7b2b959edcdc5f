//! `cargo test` can reuse what `cargo run` has built: the tests turn on no further feature of the binary's dependencies.

use std::collections::BTreeSet;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::support::install::quietly;
use crate::support::shell::{cargo_program, root};

pub fn check(faults: &mut Vec<String>) -> Result<()> {
    let of_binary = packages(&["--package=barnabas", "--edges=no-dev"])?;
    faults.extend(feature_faults(&of_binary, &packages(&[])?));
    Ok(())
}

/// A package as one build compiles it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Package {
    /// The name, the version, and for our own crates the path in parentheses.
    id: String,
    features: String,
}

fn packages(selection: &[&str]) -> Result<BTreeSet<Package>> {
    let mut cargo = Command::new(cargo_program());
    cargo.args(["tree", "--color=never", "--prefix=none", "--format={p}|{f}"]).args(selection);
    let packages = parse_tree(&quietly(cargo.current_dir(root()))?);
    ensure!(!packages.is_empty(), "cargo tree lists no packages");
    Ok(packages)
}

fn parse_tree(text: &str) -> BTreeSet<Package> {
    let lines = text.lines().filter_map(|line| line.trim_end_matches(" (*)").rsplit_once('|'));
    lines.map(|(id, features)| Package { id: id.to_owned(), features: features.to_owned() }).collect()
}

fn feature_faults(of_binary: &BTreeSet<Package>, of_tests: &BTreeSet<Package>) -> Vec<String> {
    let mut faults = Vec::new();
    for Package { id, features } in of_binary.difference(of_tests) {
        let in_tests = of_tests.iter().find(|other| other.id == *id).map_or("", |other| &other.features);
        faults.push(format!(
            "`cargo test` compiles {id} again, with the features [{in_tests}] instead of [{features}]: avoid the \
             added ones, or turn them on in crates/barnabas/Cargo.toml"
        ));
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_feature_that_only_tests_turn_on_is_a_fault() {
        let of_binary = parse_tree("own v1 (/own)|\ntokio v1|rt\nderive v1 (proc-macro)|\ntokio v1|rt (*)");
        let of_tests =
            parse_tree("own v1 (/own)|\ntokio v1|rt,test-util\nderive v1 (proc-macro)|\n\nproptest v1|");
        let faults = feature_faults(&of_binary, &of_tests);
        assert_eq!(faults.len(), 1);
        assert!(faults[0].contains("tokio v1 again, with the features [rt,test-util] instead of [rt]"));
    }
}
