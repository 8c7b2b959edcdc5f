//! Maps the names in `log.dirs` to directories on disk. Kafka reads its configuration file as Latin-1, so if a UTF-8
//! file says `/data/é`, Kafka stores its data in `/data/Ã©`. Barnabas reads the name as it was written, but must still
//! find Kafka's directory when it takes over the data. This module also refuses names that are clearly not meant as
//! paths, so that no directory is created for them.

use std::path::Path;

use platform::FileSystem;
use text::variables::HOW_TO_USE_THE_ENVIRONMENT;

/// The settings that contain names of log directories.
pub const SETTINGS: [&str; 4] = ["log.dirs", "log.dir", "metadata.log.dir", "cordoned.log.dirs"];

/// How strongly a directory's contents suggest that it is a log directory, from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum DirectoryState {
    Empty,
    Used,
    Formatted,
}

/// Resolves each directory name in a setting's comma-separated `value`. `java_value` is the same value as Java would
/// read it, if that differs.
pub fn resolve(
    value: &str,
    java_value: Option<&str>,
    file_system: &dyn FileSystem,
) -> Result<String, String> {
    let names: Vec<&str> = value.split(',').map(str::trim).collect();
    let java_names: Vec<&str> = java_value.unwrap_or(value).split(',').map(str::trim).collect();
    let mut directories = Vec::new();
    for (at, name) in names.iter().enumerate() {
        let java_name = java_names.get(at).copied().unwrap_or(name);
        directories.push(resolve_one(name, java_name, file_system)?);
    }
    Ok(directories.join(","))
}

fn resolve_one<'a>(
    name: &'a str,
    java_name: &'a str,
    file_system: &dyn FileSystem,
) -> Result<&'a str, String> {
    let state = directory_state(file_system, name);
    if state < DirectoryState::Formatted {
        refuse_strange_name(name)?;
    }
    if name == java_name {
        return Ok(name);
    }
    match (state, directory_state(file_system, java_name)) {
        (DirectoryState::Formatted, DirectoryState::Formatted) => Err(format!(
            "both {name} and {java_name}, which is how Kafka reads this name, are log directories. Move away the one that \
             should not be used"
        )),
        (state, java_state) if java_state > state => Ok(java_name),
        _ => Ok(name),
    }
}

/// Refuses a name that contains an unresolved variable, or starts or ends with a quote. Such a name would silently
/// create an unintended directory under the working directory.
fn refuse_strange_name(name: &str) -> Result<(), String> {
    if name.contains("${") {
        return Err(format!("{name} has a variable without a value. {HOW_TO_USE_THE_ENVIRONMENT}"));
    }
    match name.starts_with(['"', '\'']) || name.ends_with(['"', '\'']) {
        true => {
            Err(format!("{name} has quotes, which would become part of the directory's name: remove them"))
        }
        false => Ok(()),
    }
}

fn directory_state(file_system: &dyn FileSystem, name: &str) -> DirectoryState {
    let path = Path::new(name);
    match file_system.read_directory(path) {
        Ok(entries) if entries.iter().any(|entry| entry.name == "meta.properties") => {
            DirectoryState::Formatted
        }
        Ok(entries) if !entries.is_empty() => DirectoryState::Used,
        _ => DirectoryState::Empty,
    }
}

#[cfg(test)]
mod tests {
    use platform::MemoryFileSystem;

    use super::*;

    fn files(formatted: &[&str], used: &[&str]) -> MemoryFileSystem {
        let files = MemoryFileSystem::new(1);
        for (directories, file) in [(formatted, "meta.properties"), (used, "t-0")] {
            for directory in directories {
                files.create_directory_all(Path::new(directory)).expect("made");
                files.write_atomically(&Path::new(directory).join(file), b"x").expect("written");
            }
        }
        files
    }

    #[test]
    fn a_directory_made_by_kafka_is_found() {
        for (formatted, used, expected) in [
            (&[][..], &[][..], "/é"),
            (&["/Ã©"], &[], "/Ã©"),
            (&["/é"], &[], "/é"),
            (&["/Ã©"], &["/é"], "/Ã©"),
            (&[], &["/Ã©"], "/Ã©"),
            (&[], &["/é", "/Ã©"], "/é"),
        ] {
            let found = resolve("/é, /b", Some("/Ã©, /b"), &files(formatted, used));
            assert_eq!(found, Ok(format!("{expected},/b")), "{formatted:?} {used:?}");
        }
        let both = resolve("/é", Some("/Ã©"), &files(&["/é", "/Ã©"], &[])).unwrap_err();
        assert!(both.starts_with("both /é and /Ã©, which is how Kafka reads"), "{both}");
    }

    #[test]
    fn a_name_that_is_not_a_path_creates_no_directory() {
        for (name, words) in [
            ("${env:DATA}/kafka", "${env:DATA}/kafka has a variable without a value"),
            ("\"/data\"", "\"/data\" has quotes"),
        ] {
            let refused = resolve(name, None, &files(&[], &[])).unwrap_err();
            assert!(refused.starts_with(words), "{refused}");
            // The name is accepted if the directory is already in use, so that an existing node still starts.
            assert_eq!(resolve(name, None, &files(&[name], &[])), Ok(name.to_owned()));
        }
    }
}
