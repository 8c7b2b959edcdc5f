//! Lets another build use the C libraries that the workspace has compiled: the codecs and the cryptography, which take
//! minutes. Cargo skips the build script of a package with a `links` key if its configuration has the script's results.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::support::install::quietly;
use crate::support::shell::{build_as_tests, cargo_program, root};

/// The fields of a build script's results in Cargo's messages, and their keys in its configuration.
const KEYS: [(&str, &str); 3] =
    [("linked_libs", "rustc-link-lib"), ("linked_paths", "rustc-link-search"), ("cfgs", "rustc-cfg")];

pub fn host() -> Result<String> {
    Ok(quietly(Command::new("rustc").args(["--print", "host-tuple"]))?.trim().to_owned())
}

/// Returns the option that makes Cargo use the libraries for `target`. For another target than this machine, they are
/// only good for `cargo check`.
pub fn reuse(target: &str) -> Result<String> {
    let names = library_names()?;
    let mut tables = BTreeMap::new();
    for message in build_messages()?.iter().filter(|message| message["reason"] == "build-script-executed") {
        if let Some(name) = message["package_id"].as_str().and_then(|id| names.get(id)) {
            // A JSON array of strings is also one in TOML.
            let lines = KEYS.map(|(field, key)| format!("{key} = {}\n", message[field]));
            tables.insert(name, format!("[target.{target}.{name}]\n{}", lines.concat()));
        }
    }
    let path = root().join(format!("target/c-libraries-{target}.toml"));
    fs::write(&path, tables.into_values().collect::<String>())?;
    Ok(format!("--config={}", path.display()))
}

/// The `links` key of each package that has one, by package id.
fn library_names() -> Result<BTreeMap<String, String>> {
    let metadata: Value =
        serde_json::from_str(&output(&["metadata", "--format-version=1", "--filter-platform", &host()?])?)?;
    let packages = metadata["packages"].as_array().context("cargo metadata lists no packages")?;
    let name = |package: &Value| Some((package["id"].as_str()?.into(), package["links"].as_str()?.into()));
    Ok(packages.iter().filter_map(name).collect())
}

/// Builds an example of the client and one of the tools, which the tests have usually built. Cargo repeats the results
/// of the build scripts in that case too.
fn build_messages() -> Result<Vec<Value>> {
    let more = ["--example=tool", "--message-format=json-render-diagnostics"];
    let messages = output(&[&build_as_tests("produce")[..], &more].concat())?;
    Ok(messages.lines().map(serde_json::from_str).collect::<Result<_, _>>()?)
}

fn output(arguments: &[&str]) -> Result<String> {
    quietly(Command::new(cargo_program()).args(arguments).current_dir(root()))
}
