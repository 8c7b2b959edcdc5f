//! `cargo xtask tidy`: enforces the style rules that can be checked automatically. They cover the dependencies between
//! crates, their test binaries, file headers, file sizes, and markers of unfinished work.

mod crates;
mod layers;
pub mod python;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};

use crate::support::shell::root;

const LINES_MAX: usize = 800;
const MARKS: &[&str] = &["todo!(", "unimplemented!(", "dbg!(", "FIXME", "#[ignore"];

pub fn run() -> Result<()> {
    let mut faults = Vec::new();
    crates::check(&root(), &mut faults)?;
    for file in sources(&[root().join("crates"), root().join("xtask")])? {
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
