//! `cargo xtask tidy`: enforces the style rules that can be checked automatically. They cover the dependencies between
//! crates, file headers, file sizes, and markers of unfinished work.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};

use crate::shell::root;

/// The crates that each crate may use. Dependencies point down only.
const LAYERS: &[(&str, &[&str])] = &[
    ("types", &[]),
    ("text", &[]),
    ("settings", &[]),
    ("platform", &["types"]),
    ("tls", &["text"]),
    ("sasl", &["text", "tls"]),
    ("http", &["tls", "sasl"]),
    ("records", &["types"]),
    ("protocol", &["types", "platform", "records"]),
    ("internal-records", &["types"]),
    ("storage", &["types", "text", "platform", "records", "protocol"]),
    ("replication", &["types", "platform", "records", "protocol"]),
    ("raft", &["types", "platform", "records", "protocol"]),
    ("metadata", &["types", "settings", "platform", "records", "protocol", "quota"]),
    ("coordinator", &["types", "platform", "records", "protocol"]),
    ("share-partition", &["platform", "protocol"]),
    ("quota", &["platform", "protocol"]),
    ("telemetry", &["types", "platform", "records", "protocol"]),
    (
        "actor",
        &[
            "types",
            "platform",
            "protocol",
            "storage",
            "metadata",
            "quota",
            "telemetry",
            "sasl",
            "share-partition",
        ],
    ),
    (
        "quorum",
        &[
            "types", "platform", "records", "protocol", "storage", "raft", "metadata", "quota", "actor",
            "sasl",
        ],
    ),
    (
        "broker",
        &[
            "settings",
            "share-partition",
            "types",
            "platform",
            "records",
            "protocol",
            "storage",
            "replication",
            "metadata",
            "quota",
            "telemetry",
            "coordinator",
            "actor",
        ],
    ),
    (
        "server",
        &[
            "types",
            "text",
            "platform",
            "records",
            "protocol",
            "storage",
            "raft",
            "metadata",
            "quota",
            "telemetry",
            "actor",
            "quorum",
            "broker",
            "tls",
            "sasl",
            "barnabas-http",
            "client",
        ],
    ),
    (
        "simulator",
        &[
            "types",
            "platform",
            "records",
            "protocol",
            "storage",
            "raft",
            "metadata",
            "coordinator",
            "actor",
            "quorum",
            "broker",
            "streams-rules",
        ],
    ),
    ("client", &["types", "text", "settings", "records", "protocol", "tls", "sasl"]),
    ("barnabas-client", &["client"]),
    ("testkit", &["barnabas-http", "server", "client", "gateway"]),
    ("schemas", &[]),
    ("schema-client", &["tls", "sasl", "schemas"]),
    ("gateway", &["text", "settings", "tls", "sasl", "barnabas-http", "client", "barnabas-schema-client"]),
    (
        "rest",
        &[
            "text",
            "records",
            "protocol",
            "tls",
            "barnabas-http",
            "client",
            "gateway",
            "barnabas-schema-client",
        ],
    ),
    (
        "console",
        &[
            "text",
            "settings",
            "records",
            "protocol",
            "internal-records",
            "platform",
            "sasl",
            "metadata",
            "coordinator",
            "tls",
            "barnabas-http",
            "client",
            "streams-rules",
            "gateway",
            "rest",
            "barnabas-schema-client",
        ],
    ),
    (
        "schema-registry",
        &["types", "text", "records", "sasl", "barnabas-http", "client", "gateway", "schemas"],
    ),
    ("serdes", &["client", "schemas", "barnabas-schema-client", "streams-topology"]),
    ("streams-rules", &["types", "platform", "protocol"]),
    ("streams-state", &["client", "streams-rules"]),
    ("streams-topology", &["client", "streams-rules", "streams-state"]),
    ("streams-dsl", &["client", "streams-state", "streams-topology"]),
    (
        "streams",
        &[
            "settings",
            "records",
            "protocol",
            "tls",
            "sasl",
            "barnabas-http",
            "client",
            "streams-rules",
            "streams-state",
            "streams-topology",
            "streams-dsl",
        ],
    ),
    ("connect-api", &["client", "text", "settings"]),
    (
        "connect-converters",
        &["connect-api", "client", "schemas", "barnabas-schema-client", "barnabas-serdes"],
    ),
    ("connect-transforms", &["connect-api"]),
    ("connect-worker", &["connect-api", "client", "text", "settings"]),
    ("connect-cluster", &["connect-worker", "client", "settings"]),
    ("connect-local", &["connect-api", "platform", "text", "tls", "schemas"]),
    ("connect-db-connections", &["connect-api", "tls", "text"]),
    ("connect-cdc", &["connect-api", "client"]),
    ("connect-postgres", &["connect-api", "connect-cdc", "connect-db-connections"]),
    ("connect-mysql", &["client", "connect-api", "connect-cdc", "connect-db-connections"]),
    ("connect-jdbc", &["connect-api", "connect-db-connections"]),
    ("connect-objects", &["connect-api", "connect-converters", "text", "tls", "sasl"]),
    ("connect-web", &["barnabas-http", "client", "connect-api", "connect-converters", "text", "tls", "sasl"]),
    ("connect-messaging", &["connect-api", "text", "tls", "connect-converters"]),
    (
        "connect-mirror",
        &["connect-api", "client", "records", "protocol", "text", "settings", "connect-worker"],
    ),
    (
        "connect",
        &[
            "connect-api",
            "connect-converters",
            "connect-transforms",
            "connect-worker",
            "connect-cluster",
            "connect-local",
            "connect-mirror",
            "connect-postgres",
            "connect-mysql",
            "connect-jdbc",
            "connect-objects",
            "connect-web",
            "connect-messaging",
            "client",
            "gateway",
            "barnabas-http",
            "text",
            "settings",
            "tls",
            "sasl",
        ],
    ),
    (
        "tools",
        &[
            "types",
            "text",
            "settings",
            "platform",
            "records",
            "protocol",
            "internal-records",
            "client",
            "coordinator",
            "storage",
            "metadata",
            "raft",
            "sasl",
        ],
    ),
    (
        "barnabas",
        &[
            "types",
            "text",
            "platform",
            "records",
            "protocol",
            "storage",
            "metadata",
            "server",
            "tools",
            "client",
            "broker",
            "tls",
            "sasl",
            "barnabas-http",
            "barnabas-streams",
            "gateway",
            "console",
            "schema-registry",
            "connect",
            "barnabas-schema-client",
        ],
    ),
];

const LINES_MAX: usize = 800;
const MARKS: &[&str] = &["todo!(", "unimplemented!(", "dbg!(", "FIXME", "#[ignore"];

pub fn run() -> Result<()> {
    let mut faults = Vec::new();
    let crates = root().join("crates");
    for (name, manifest) in manifests(&crates)? {
        layers(&name, &manifest, &mut faults)?;
    }
    for file in sources(&[crates, root().join("xtask")])? {
        source(&file, &mut faults)?;
    }
    if faults.is_empty() {
        println!("tidy: all files follow the rules");
        return Ok(());
    }
    for fault in &faults {
        eprintln!("tidy: {fault}");
    }
    bail!("tidy: {} violations", faults.len())
}

fn manifests(crates: &Path) -> Result<BTreeMap<String, String>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(crates)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if let Ok(text) = fs::read_to_string(path.join("Cargo.toml")) {
            found.insert(name, text);
        }
    }
    Ok(found)
}

fn layers(name: &str, manifest: &str, faults: &mut Vec<String>) -> Result<()> {
    let Some((_, allowed)) = LAYERS.iter().find(|(of, _)| *of == name) else {
        faults
            .push(format!("crates/{name} is missing in the table of layers: add a row in xtask/src/tidy.rs"));
        return Ok(());
    };
    let allowed: BTreeSet<&str> = allowed.iter().copied().collect();
    let mut section = "";
    for line in manifest.lines() {
        if let Some(header) = line.strip_prefix('[') {
            section = header.trim_end_matches(']');
        }
        let Some((dependency, rest)) = line.split_once('=') else { continue };
        let dependency = dependency.trim();
        // only `[dependencies]` count: tests may use more crates
        if section == "dependencies" && rest.contains("path =") && !allowed.contains(dependency) {
            faults.push(format!(
                "crates/{name} may not depend on {dependency}: see LAYERS in xtask/src/tidy.rs"
            ));
        }
    }
    Ok(())
}

fn sources(folders: &[PathBuf]) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    let mut waiting = folders.to_vec();
    while let Some(folder) = waiting.pop() {
        for entry in fs::read_dir(&folder)? {
            let path = entry?.path();
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if path.is_dir() && !matches!(name.as_str(), "target" | "generated" | "node_modules") {
                waiting.push(path);
            } else if name.ends_with(".rs") {
                found.push(path);
            }
        }
    }
    found.sort();
    Ok(found)
}

fn source(path: &Path, faults: &mut Vec<String>) -> Result<()> {
    let text = fs::read_to_string(path)?;
    let place = path.strip_prefix(root()).unwrap_or(path).display();
    if !text.starts_with("//!") {
        faults.push(format!("{place} does not begin with a //! header"));
    }
    let lines = text.lines().count();
    if lines > LINES_MAX {
        faults.push(format!("{place} has {lines} lines; the limit is {LINES_MAX}: split the file"));
    }
    if path.ends_with("tidy.rs") {
        return Ok(());
    }
    for (index, line) in text.lines().enumerate() {
        if let Some(mark) = MARKS.iter().find(|mark| line.contains(**mark)) {
            let line = index + 1;
            faults.push(format!("{place}:{line} has {mark}: finish the work or remove the mark"));
        }
    }
    Ok(())
}
