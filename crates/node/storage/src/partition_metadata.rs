//! The `partition.metadata` file: the id of the topic that a partition directory belongs to.

use std::io::IoSlice;
use std::path::Path;
use std::sync::Arc;

use platform::{File, FileSystem, OpenMode};
use types::Uuid;

use crate::error::{AtPath, Error, Result, list_names, read_existing};
use crate::manifest::{Manifest, Name};
use crate::names::LOG;

pub const FILE: &str = "partition.metadata";

/// Reads the topic id. `None` if there is no file, or if a crash left it empty or incomplete.
pub fn read(file_system: &dyn FileSystem, directory: &Path) -> Result<Option<Uuid>> {
    let path = directory.join(FILE);
    let Some(bytes) = read_existing(file_system, &path)? else { return Ok(None) };
    let text = String::from_utf8_lossy(&bytes);
    match parse(&text) {
        None if !is_torn(&text) => Err(Error::unreadable(&path, "expected version 0 and a topic id")),
        topic_id => Ok(topic_id),
    }
}

/// The topic id of a log that is not open. The manifest's counts first, because it has a checksum.
pub(crate) fn topic_id(file_system: &dyn FileSystem, directory: &Path) -> Result<Option<Uuid>> {
    let names = list_names(file_system, directory)?;
    if let Some(id) = Manifest::read(file_system, directory, Name::among(&names))?.and_then(|it| it.topic_id)
    {
        return Ok(Some(id));
    }
    match read(file_system, directory) {
        // One damaged file of an empty log must not take the whole log directory offline.
        Err(Error::Unreadable { .. }) if !has_records(file_system, directory)? => Ok(None),
        read => read,
    }
}

pub(crate) fn has_records(file_system: &dyn FileSystem, directory: &Path) -> Result<bool> {
    for name in list_names(file_system, directory)?.iter().filter(|name| name.ends_with(LOG)) {
        let file = directory.join(name);
        if file_system.file_size(&file).at_path(|| file.clone())? > 0 {
            return Ok(true);
        }
    }
    Ok(false)
}

/// True if only a part of the text reached the disk before a crash: the end is missing, or zeros are in its place.
fn is_torn(text: &str) -> bool {
    let written = text.trim_end_matches('\0');
    let whole = "version: 0\ntopic_id: ";
    whole.starts_with(written) || (written.starts_with(whole) && written.len() < whole.len() + 22)
}

/// Writes the file and returns it. The next flush of the log must sync it.
pub(crate) fn write(file_system: &dyn FileSystem, directory: &Path, topic_id: Uuid) -> Result<Arc<dyn File>> {
    let path = directory.join(FILE);
    let text = format!("version: 0\ntopic_id: {topic_id}");
    let written = file_system.open(&path, OpenMode::CreateOrOpen).and_then(|file| {
        file.write_at(&mut [IoSlice::new(text.as_bytes())], 0)?;
        file.set_size(text.len() as u64)?;
        Ok(file)
    });
    written.at_path(|| path)
}

fn parse(text: &str) -> Option<Uuid> {
    let mut lines = text.lines();
    let version = lines.next()?.split_once(':')?;
    let topic_id = lines.next()?.split_once(':')?;
    let named = version.0.trim() == "version" && topic_id.0.trim() == "topic_id";
    (named && version.1.trim() == "0").then(|| topic_id.1.trim().parse().ok()).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;
    use platform::MemoryFileSystem;

    #[test]
    fn topic_id_is_written_and_read_back() {
        let (system, root) = (MemoryFileSystem::new(0), Path::new("/"));
        assert_eq!(read(&system, root).unwrap(), None);
        write(&system, root, Uuid::METADATA_TOPIC).unwrap();
        assert_eq!(
            system.read(Path::new("/partition.metadata")).unwrap(),
            b"version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ"
        );
        assert_eq!(read(&system, root).unwrap(), Some(Uuid::METADATA_TOPIC));
    }

    #[test]
    fn malformed_and_torn_files() {
        for (text, expected) in [
            ("version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ\n", Some(Uuid::METADATA_TOPIC)),
            ("version: 1\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ", None),
            ("topic_id: AAAAAAAAAAAAAAAAAAAAAQ\nversion: 0", None),
            ("version: 0", None),
            ("version: 0\ntopic_id: x", None),
        ] {
            assert_eq!(parse(text), expected, "{text}");
        }
        for (text, torn) in [
            ("", true),
            ("\0\0", true),
            ("versi", true),
            ("version: 0\ntopic_id: x", true),
            ("version: 1", false),
        ] {
            assert_eq!(is_torn(text), torn, "{text}");
        }
    }
}
