//! Reads the files of a run from paths, directories and standard input, with the secrets and schemas that they name.

use std::collections::BTreeSet;
use std::io::Read;
use std::path::{Path, PathBuf};

use super::file::{Files, Source};
use super::resource::Kind;
use super::variables::Variables;
use super::{prefixes, yaml};
use crate::ToolExit;

const FILE_BYTES_MAX: u64 = 32 << 20;
const STANDARD_INPUT: &str = "-";
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

/// A later file wins over an earlier one, and an argument wins over all files.
pub fn variables(paths: &[&str], arguments: &[&str]) -> Result<Variables, ToolExit> {
    let mut variables = Variables::default();
    for path in paths {
        let text = read_file(Path::new(path)).map_err(ToolExit::Error)?;
        variables.add_file(&text).map_err(|fault| ToolExit::error(format!("{path}: {fault}")))?;
    }
    for argument in arguments {
        variables.add_argument(argument).map_err(|reason| ToolExit::error(format!("--var: {reason}")))?;
    }
    Ok(variables)
}

pub fn load(paths: &[&str], variables: Variables, must_be_complete: bool) -> Result<Files, ToolExit> {
    let mut loader = Loader { files: Files::new(variables), must_be_complete, seen: BTreeSet::new() };
    for path in paths {
        let outcome = match *path {
            STANDARD_INPUT => read_text(std::io::stdin()).and_then(|text| loader.add(Path::new(path), &text)),
            _ if Path::new(path).is_dir() => loader.add_directory(Path::new(path)),
            _ => read_file(Path::new(path)).and_then(|text| loader.add(Path::new(path), &text)),
        };
        outcome.map_err(ToolExit::Error)?;
    }
    Ok(loader.files)
}

struct Loader {
    files: Files,
    must_be_complete: bool,
    /// Links and overlapping arguments can lead to a file twice.
    seen: BTreeSet<PathBuf>,
}

impl Loader {
    fn add_directory(&mut self, directory: &Path) -> Result<(), String> {
        let mut paths = Vec::new();
        find_files(directory, &mut BTreeSet::new(), &mut paths)?;
        let mut is_empty = true;
        for path in paths {
            let text = read_file(&path)?;
            if !is_schema_or_variables(&text) {
                self.add(&path, &text)?;
                is_empty = false;
            }
        }
        if is_empty {
            return Err(format!(
                "{}: the directory has no .yaml, .yml or .json file to apply",
                directory.display()
            ));
        }
        Ok(())
    }

    fn add(&mut self, path: &Path, text: &str) -> Result<(), String> {
        // A pipe has no such path.
        if !self.seen.insert(path.canonicalize().unwrap_or_else(|_| path.to_owned())) {
            return Ok(());
        }
        let directory = path.parent().unwrap_or(Path::new(""));
        let read = |source: Source<'_>| match source {
            Source::File(name) => read_file(&directory.join(name)),
            Source::Variable(name) => {
                std::env::var(name).map_err(|_| format!("the variable {name} is not set, or not UTF-8"))
            }
        };
        let path = path.display().to_string();
        self.files.add(&path, text, &read).map_err(|fault| format!("{path}: {fault}"))?;
        if self.must_be_complete && !yaml::is_complete(text) {
            return Err(format!(
                "{path}: with --delete, a YAML file must end with a line of three dots (...), which shows that it was \
                 not cut off. Nothing was changed."
            ));
        }
        Ok(())
    }
}

/// It includes subdirectories, or `--delete` would remove what they list.
fn find_files(
    directory: &Path,
    seen: &mut BTreeSet<PathBuf>,
    found: &mut Vec<PathBuf>,
) -> Result<(), String> {
    let failed = |error: std::io::Error| format!("{}: {error}", directory.display());
    if !seen.insert(directory.canonicalize().map_err(failed)?) {
        return Ok(());
    }
    let mut names = BTreeSet::new();
    for entry in std::fs::read_dir(directory).map_err(failed)? {
        names.insert(entry.map_err(failed)?.file_name());
    }
    // Git, editors and the volumes of Kubernetes keep their own files under hidden names.
    for name in names.iter().filter(|name| !name.as_encoded_bytes().starts_with(b".")) {
        let path = directory.join(name);
        let extension = path.extension().unwrap_or_default();
        if path.is_dir() {
            find_files(&path, seen, found)?;
        } else if EXTENSIONS.iter().any(|known| extension.eq_ignore_ascii_case(known)) {
            found.push(path);
        }
    }
    Ok(())
}

/// Only these may be skipped. Anything else may be a file with a mistake, whose resources `--delete` would remove.
fn is_schema_or_variables(text: &str) -> bool {
    // A schema may be nested more deeply than the YAML reader allows.
    if let Ok(serde_json::Value::Object(keys)) = text.parse::<serde_json::Value>()
        && ["$schema", "type", "$ref"].iter().any(|key| keys.contains_key(*key))
    {
        return !Kind::ALL.iter().any(|kind| keys.contains_key(kind.key()));
    }
    let Ok(root) = yaml::parse(text) else { return false };
    // The first keys are those of an item without its list.
    let mut own_keys =
        ["name", "subject", "principal", prefixes::KEY].into_iter().chain(Kind::ALL.map(Kind::key));
    own_keys.all(|key| root.get(key).is_none())
        && root.entries().is_ok_and(|entries| entries.values().all(|node| node.text().is_ok()))
}

fn read_file(path: &Path) -> Result<String, String> {
    let file = std::fs::File::open(path).map_err(|error| error.to_string());
    file.and_then(read_text).map_err(|reason| format!("{}: {reason}", path.display()))
}

fn read_text(input: impl Read) -> Result<String, String> {
    let mut bytes = Vec::new();
    input.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(format!("the file is larger than {} MiB", FILE_BYTES_MAX >> 20));
    }
    text::decode(&bytes).map_err(|fault| fault.to_string())
}
