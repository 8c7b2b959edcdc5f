//! The rules for a crate as a whole: its description, its layer, how it declares the workspace's other crates, the lints
//! of the core, and its integration tests. Manifests are read line by line, so each dependency must be on one line.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::Result;

use super::layers;
use crate::support::tree;

const TABLES: &str = "xtask/src/tidy/layers.rs";
const CORE_LINTS: &str = "#![warn(clippy::disallowed_methods, clippy::disallowed_types)]";

pub fn check(root: &Path, faults: &mut Vec<String>) -> Result<()> {
    let workspace = fs::read_to_string(root.join("Cargo.toml"))?;
    let internal = internal_crates(&workspace);
    for file in tree::files(root, "crates")?.iter().filter(|file| file.ends_with("Cargo.toml")) {
        let name = file.strip_prefix("crates")?.with_file_name("");
        let name = name.to_string_lossy();
        let name = name.trim_end_matches('/');
        let folder = root.join("crates").join(name);
        let manifest = fs::read_to_string(root.join(file))?;
        let mut found = layer_faults(name, &manifest, &internal);
        found.extend(description_fault(&manifest));
        found.extend(map_fault(root, name)?);
        found.extend(path_faults(&manifest));
        found.extend(test_faults(&manifest, discovered_tests(&folder.join("tests"))?));
        let library = fs::read_to_string(folder.join("src/lib.rs")).unwrap_or_default();
        found.extend(core_fault(name, &library));
        faults.extend(found.iter().map(|fault| format!("crates/{name} {fault}")));
    }
    let xtask = fs::read_to_string(root.join("xtask/Cargo.toml"))?;
    faults.extend(path_faults(&xtask).iter().map(|fault| format!("xtask {fault}")));
    Ok(())
}

/// A `key = value` line of a manifest.
struct Entry<'a> {
    /// The header above the line, without brackets.
    section: &'a str,
    key: &'a str,
    value: &'a str,
}

/// A dependency in any of Cargo's notations.
struct Dependency<'a> {
    /// `dependencies`, `dev-dependencies` or `build-dependencies`.
    kind: &'a str,
    name: &'a str,
    has_path: bool,
}

fn entries(manifest: &str) -> Vec<Entry<'_>> {
    let mut section = "";
    let mut found = Vec::new();
    for line in manifest.lines().map(str::trim).filter(|line| !line.starts_with('#')) {
        if line.starts_with('[') {
            section = line.trim_matches(['[', ']']);
        } else if let Some((key, value)) = line.split_once('=') {
            found.push(Entry { section, key: key.trim(), value: value.trim() });
        }
    }
    found
}

fn dependencies(manifest: &str) -> impl Iterator<Item = Dependency<'_>> {
    entries(manifest).into_iter().filter_map(|entry| {
        // `[dependencies.name]` with `path = ..` is the same as `[dependencies]` with `name.path = ..`.
        let mut keys = entry.section.split('.').chain(entry.key.split('.'));
        let kind = keys.find(|key| key.ends_with("dependencies"))?;
        let name = keys.next()?;
        let value = entry.value.replace(' ', "");
        // A crate may depend on itself, to turn a feature on for its tests.
        let is_itself = value.contains(r#"path=".""#);
        // Cargo cannot turn off the default features of a dependency that comes from the workspace.
        let drops_defaults = value.contains(r#"path="../"#) && value.contains("default-features=false");
        let has_path =
            !is_itself && !drops_defaults && (keys.next() == Some("path") || value.contains("path="));
        Some(Dependency { kind, name, has_path })
    })
}

/// The directory below `crates/` of each of the workspace's own dependencies.
fn internal_crates(workspace: &str) -> BTreeMap<&str, &str> {
    let directories = entries(workspace).into_iter().filter_map(|entry| {
        let (_, path) = entry.value.split_once("path = \"crates/")?;
        Some((entry.key, path.split('"').next()?))
    });
    directories.collect()
}

/// Each crate has a row in the README of its folder, except those at the top and the parts of Streams.
fn map_fault(root: &Path, name: &str) -> Result<Option<String>> {
    let (map, row) = match name.split_once('/') {
        Some((folder, row)) if folder != "streams" => (format!("crates/{folder}/README.md"), row),
        _ => ("crates/README.md".to_owned(), name),
    };
    let is_mapped = mapped_crates(&fs::read_to_string(root.join(&map))?).contains(row);
    Ok((!is_mapped).then(|| format!("is missing in the map of the crates: add a row in {map}")))
}

/// The names in the first column of the map's tables.
fn mapped_crates(map: &str) -> BTreeSet<&str> {
    let first_cells = map.lines().filter_map(|line| line.strip_prefix('|')?.split('|').next());
    first_cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect()
}

fn description_fault(manifest: &str) -> Option<String> {
    let is_described =
        entries(manifest).iter().any(|entry| (entry.section, entry.key) == ("package", "description"));
    (!is_described).then(|| "has no description in its Cargo.toml".to_owned())
}

fn layer_faults(name: &str, manifest: &str, internal: &BTreeMap<&str, &str>) -> Vec<String> {
    // Tests may use more crates.
    dependencies(manifest)
        .filter(|dependency| dependency.kind != "dev-dependencies")
        .filter(|dependency| internal.get(dependency.name).is_some_and(|used| !layers::may_use(name, used)))
        .map(|dependency| format!("may not depend on {}: see LAYERS in {TABLES}", dependency.name))
        .collect()
}

fn path_faults(manifest: &str) -> Vec<String> {
    let by_path = dependencies(manifest).filter(|dependency| dependency.has_path);
    by_path
        .map(|Dependency { name, .. }| format!("declares {name} by path: write `{name}.workspace = true`"))
        .collect()
}

fn core_fault(name: &str, library: &str) -> Option<String> {
    match (layers::is_core(name), library.lines().any(|line| line == CORE_LINTS)) {
        (true, false) => Some(format!("is in the core, so its lib.rs needs the line {CORE_LINTS}")),
        (false, true) => Some(format!("has the lints of the core: add it to CORE in {TABLES}")),
        _ => None,
    }
}

/// The integration tests that Cargo finds by itself: `tests/NAME.rs` and `tests/NAME/main.rs`.
fn discovered_tests(folder: &Path) -> Result<BTreeSet<String>> {
    let mut found = BTreeSet::new();
    if !folder.exists() {
        return Ok(found);
    }
    for name in names(folder)? {
        if let Some(stem) = name.strip_suffix(".rs") {
            found.insert(stem.to_owned());
        } else if folder.join(&name).join("main.rs").exists() {
            found.insert(name);
        }
    }
    Ok(found)
}

/// Each test binary links the whole crate again, so `cargo test` may build only one.
fn test_faults(manifest: &str, mut tests: BTreeSet<String>) -> Option<String> {
    for table in manifest.split("[[test]]").skip(1) {
        let settings = entries(table);
        let value = |key| settings.iter().find(|entry| entry.section.is_empty() && entry.key == key);
        let Some(name) = value("name").map(|entry| entry.value.trim_matches('"')) else { continue };
        if value("test").is_some_and(|entry| entry.value == "false") {
            tests.remove(name);
        } else {
            tests.insert(name.to_owned());
        }
    }
    (tests.len() > 1)
        .then(|| format!("has the integration test binaries {tests:?}: make them modules of one"))
}

fn names(folder: &Path) -> Result<BTreeSet<String>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORKSPACE: &str = r#"
        [workspace.dependencies]
        broker = { path = "crates/node/broker" }
        types = { path = "crates/wire/types" }
        bytes = "1"
    "#;

    #[test]
    fn a_dependency_on_a_higher_layer_is_found_in_every_notation() {
        for (manifest, count) in [
            ("[dependencies]\ntypes.workspace = true\nbytes.workspace = true", 0),
            ("[dev-dependencies]\nbroker.workspace = true", 0),
            ("[dependencies]\n# broker.workspace = true", 0),
            ("[dependencies]\nbroker.workspace = true", 1),
            ("[dependencies]\nbroker = { workspace = true, optional = true }", 1),
            ("[dependencies.broker]\nworkspace = true", 1),
            ("[build-dependencies]\nbroker.workspace = true", 1),
            ("[target.'cfg(unix)'.dependencies]\nbroker.workspace = true", 1),
        ] {
            assert_eq!(
                layer_faults("wire/records", manifest, &internal_crates(WORKSPACE)).len(),
                count,
                "{manifest}"
            );
        }
    }

    #[test]
    fn only_the_first_column_of_the_map_names_crates() {
        let map = "`text`\n| Crate | Contains |\n|---|---|\n| `raft` | not `quorum` |\n| `a`, `b` | both |";
        assert_eq!(Vec::from_iter(mapped_crates(map)), ["a", "b", "raft"]);
    }

    #[test]
    fn a_package_needs_a_description() {
        assert!(description_fault("[package]\ndescription = \"Raft\"").is_none());
        assert!(description_fault("[package]\nname = \"raft\"").is_some());
    }

    #[test]
    fn a_dependency_by_path_is_found() {
        for (manifest, count) in [
            ("[dev-dependencies]\ntypes = { path = \"../types\" }", 1),
            ("[dev-dependencies]\nown = { path = \".\", features = [\"http\"] }", 0),
            ("[dependencies]\ntls = { path = \"../tls\", default-features = false }", 0),
            ("[dependencies]\ntypes.path = \"../types\"", 1),
            ("[dependencies]\ntypes.workspace = true\n[lib]\npath = \"src/lib.rs\"", 0),
        ] {
            assert_eq!(path_faults(manifest).len(), count, "{manifest}");
        }
    }

    #[test]
    fn exactly_the_core_has_its_lints() {
        assert!(core_fault("node/rules/raft", CORE_LINTS).is_none());
        assert!(core_fault("node/rules/raft", "").is_some());
        assert!(core_fault("node/server", CORE_LINTS).is_some());
    }

    #[test]
    fn only_default_test_binaries_count() {
        let tests = || BTreeSet::from(["integration", "java"].map(str::to_owned));
        assert!(test_faults("", tests()).is_some());
        assert!(test_faults("[[test]]\nname = \"java\"\ntest = false", tests()).is_none());
        assert!(test_faults("[[test]]\nname = \"java\"\n[lib]\ntest = false", tests()).is_some());
    }
}
