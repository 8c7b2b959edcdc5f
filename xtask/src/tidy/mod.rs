//! `cargo xtask tidy`: enforces the style rules that can be checked automatically. They cover the dependencies between
//! crates, their features and test binaries, file headers, file sizes, markers of unfinished work, log targets, links,
//! and planted bugs.

mod crates;
mod features;
mod layers;
mod links;
mod modules;
mod planted;
pub mod python;

use std::fs;
use std::path::Path;

use anyhow::{Result, bail};

use crate::support::shell::root;
use crate::support::tree;

const LINES_MAX: usize = 800;
const MARKS: &[&str] = &["todo!(", "unimplemented!(", "dbg!(", "FIXME", "#[ignore"];
/// Crates whose `tracing` events must name a target, because log filters know them under another name.
const LOG_TARGETS: &[(&str, &str)] =
    &[("crates/barnabas-client/src", "client"), ("crates/streams/topology/src", "streams_topology")];
const EVENTS: &[&str] = &["trace!(", "debug!(", "info!(", "warn!(", "error!("];

pub fn run() -> Result<()> {
    let mut faults = Vec::new();
    crates::check(&root(), &mut faults)?;
    features::check(&mut faults)?;
    modules::check(&root(), &mut faults)?;
    for directory in ["crates", "xtask"] {
        for file in tree::files(&root(), directory)? {
            if file.extension().is_some_and(|extension| extension == "rs") {
                source(&root().join(file), &mut faults)?;
            }
        }
    }
    links::check(&root(), &mut faults)?;
    planted::check(&root(), &mut faults)?;
    if faults.is_empty() {
        println!("tidy: all files follow the rules");
        return Ok(());
    }
    for fault in &faults {
        eprintln!("tidy: {fault}");
    }
    bail!("tidy: {} violations", faults.len())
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
    for (_, name) in LOG_TARGETS.iter().filter(|(directory, _)| path.starts_with(root().join(directory))) {
        for line in events_without_target(&text) {
            faults.push(format!("{place}:{line} needs `target: \"{name}::...\"`, or log filters miss it"));
        }
    }
    if path.ends_with("tidy/mod.rs") {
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

/// The line numbers of the `tracing` events whose target is their module's path.
fn events_without_target(text: &str) -> Vec<usize> {
    let mut lines = Vec::new();
    for (offset, event) in EVENTS.iter().flat_map(|event| text.match_indices(event)) {
        let before = &text[..offset];
        let is_other_macro = before.ends_with('_');
        if !is_other_macro && !text[offset + event.len()..].trim_start().starts_with("target:") {
            lines.push(before.matches('\n').count() + 1);
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_without_a_target_is_found() {
        let text = "warn!(\n    target: \"client\",\n);\ntracing::debug!(\"a\");\ncompile_error!(\"b\");";
        assert_eq!(events_without_target(text), [4]);
    }
}
