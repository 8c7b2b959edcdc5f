//! `cargo xtask growth`: makes a longer build a decision. It compares the binary's dependencies and machine code with
//! committed values, and checks that `cargo test` can reuse what `cargo run` has built.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::Args;
use serde::{Deserialize, Serialize};

use crate::ci;
use crate::support::install::quietly;
use crate::support::shell::{cargo_program, root};

const EXPECTED: &str = "xtask/build-size.json";
const GROWTH_PERCENT_MAX: u64 = 5;

#[derive(Args)]
pub struct Growth {
    /// Make the current values the expected ones
    #[arg(long)]
    rewrite: bool,
}

#[derive(Deserialize, Serialize)]
struct Size {
    compiler: String,
    dependencies: u64,
    /// Of the unoptimized binary, in which no copy of a generic function is inlined or merged.
    code_bytes: u64,
}

impl Growth {
    pub fn run(self) -> Result<()> {
        let of_binary = packages(&["--package=barnabas", "--edges=no-dev"])?;
        let given = std::env::var_os("BARNABAS_BINARY").map(PathBuf::from);
        let size = Size {
            compiler: compiler()?,
            dependencies: third_party_count(&of_binary),
            code_bytes: code_bytes(&given.map_or_else(ci::build_binary, Ok)?)?,
        };
        println!("growth: {} dependencies, {} bytes of code", size.dependencies, size.code_bytes);
        let path = root().join(EXPECTED);
        if self.rewrite {
            fs::write(&path, serde_json::to_string_pretty(&size)? + "\n")?;
        }
        let expected = serde_json::from_slice(&fs::read(&path).context(EXPECTED)?).context(EXPECTED)?;
        let mut faults = growth_faults(&size, &expected);
        faults.extend(feature_faults(&of_binary, &packages(&[])?));
        ensure!(faults.is_empty(), "{}", faults.join("\n"));
        Ok(())
    }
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

/// A package that is compiled with two sets of features counts twice.
fn third_party_count(packages: &BTreeSet<Package>) -> u64 {
    packages.iter().filter(|package| !package.id.contains(" (/")).count() as u64
}

fn compiler() -> Result<String> {
    let version = quietly(Command::new("rustc").arg("--version"))?;
    let number = version.split_whitespace().nth(1).context("rustc prints no version")?;
    Ok(format!("rustc {number} on {}", std::env::consts::ARCH))
}

fn code_bytes(binary: &Path) -> Result<u64> {
    let sections = quietly(Command::new("size").arg("-A").arg(binary))?;
    let bytes = sections.lines().find_map(|line| line.strip_prefix(".text ")?.split_whitespace().next());
    Ok(bytes.context("the binary has no section .text")?.parse()?)
}

fn growth_faults(size: &Size, expected: &Size) -> Vec<String> {
    let mut rows = vec![("dependencies", size.dependencies, expected.dependencies)];
    if size.compiler == expected.compiler {
        rows.push(("bytes of code", size.code_bytes, expected.code_bytes));
    } else {
        println!("growth: the code is not compared, because its expected size is from {}", expected.compiler);
    }
    let mut faults = Vec::new();
    for (name, found, expected) in rows {
        if found * 100 >= expected * (100 + GROWTH_PERCENT_MAX) {
            faults.push(format!(
                "the {name} have grown from {expected} to {found}: reduce them, or accept that with \
                 `cargo xtask growth --rewrite`"
            ));
        }
    }
    faults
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
    fn growth_by_five_percent_is_a_fault() {
        let expected = Size { compiler: "a".into(), dependencies: 100, code_bytes: 1000 };
        for (compiler, dependencies, code_bytes, count) in [
            ("a", 104, 1049, 0),
            ("a", 105, 10, 1),
            ("a", 10, 1050, 1),
            ("b", 100, 2000, 0),
            ("b", 105, 1000, 1),
        ] {
            let size = Size { compiler: compiler.into(), dependencies, code_bytes };
            assert_eq!(
                growth_faults(&size, &expected).len(),
                count,
                "{compiler} {dependencies} {code_bytes}"
            );
        }
    }

    #[test]
    fn a_feature_that_only_tests_turn_on_is_a_fault() {
        let of_binary = parse_tree("own v1 (/own)|\ntokio v1|rt\nderive v1 (proc-macro)|\ntokio v1|rt (*)");
        assert_eq!(third_party_count(&of_binary), 2);
        let of_tests =
            parse_tree("own v1 (/own)|\ntokio v1|rt,test-util\nderive v1 (proc-macro)|\n\nproptest v1|");
        let faults = feature_faults(&of_binary, &of_tests);
        assert_eq!(faults.len(), 1);
        assert!(faults[0].contains("tokio v1 again, with the features [rt,test-util] instead of [rt]"));
    }
}
