//! The audit log as a file. The file only ever gets whole lines. A full file is renamed to `NAME.1`, the older ones to
//! `NAME.2` and so on. If another program moves or deletes the file, the next write creates a new one.

use std::collections::VecDeque;
use std::fmt;
use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use metadata::configs::StaticConfig;

use super::writer::Destination;

/// The most bytes of one system call. A full disk then still takes the lines that fit.
const WRITE_BYTES_MAX: u64 = 64 << 10;

pub fn path(config: &StaticConfig) -> Option<&Path> {
    config.str("barnabas.audit.file").filter(|path| !path.is_empty()).map(Path::new)
}

#[derive(Clone, Copy)]
pub struct Rotation {
    bytes_max: u64,
    backups: u32,
}

impl Rotation {
    pub fn of(config: &StaticConfig) -> Rotation {
        Rotation {
            bytes_max: config.i64("barnabas.audit.file.max.bytes") as u64,
            backups: config.i32("barnabas.audit.file.backups") as u32,
        }
    }
}

pub struct AuditFile {
    path: PathBuf,
    rotation: Rotation,
    file: File,
}

impl AuditFile {
    pub fn open(path: &Path, rotation: Rotation) -> io::Result<AuditFile> {
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        Ok(AuditFile { path: path.to_owned(), rotation, file: open(path)? })
    }

    /// Makes sure that the open file is the one at the path, and returns its metadata.
    fn follow_path(&mut self) -> io::Result<Metadata> {
        let held = self.file.metadata()?;
        if fs::metadata(&self.path).is_ok_and(|named| (named.dev(), named.ino()) == (held.dev(), held.ino()))
        {
            return Ok(held);
        }
        self.file = open(&self.path)?;
        self.file.metadata()
    }

    fn rotate(&mut self) -> io::Result<()> {
        self.file.sync_data()?;
        let numbered = |number: u32| self.path.with_added_extension(number.to_string());
        // Only the files below the first gap move, so a rotation that is repeated after a failure deletes no backup.
        let backups = self.rotation.backups;
        let last = (1..backups).find(|number| !numbered(*number).exists()).unwrap_or(backups);
        for number in (1..last).rev() {
            fs::rename(numbered(number), numbered(number + 1))?;
        }
        fs::rename(&self.path, numbered(1))
    }

    /// Writes the first lines with one system call, or rotates the file if the first line does not fit.
    fn write_some(&mut self, lines: &mut VecDeque<String>) -> io::Result<()> {
        let length = self.follow_path()?.len();
        // A link, such as /dev/stdout, a pipe or a device belongs to someone else, so it is never renamed.
        let is_rotated = fs::symlink_metadata(&self.path)?.is_file();
        let free_space = if is_rotated { self.rotation.bytes_max.saturating_sub(length) } else { u64::MAX };
        if length > 0 && lines.front().is_some_and(|line| line.len() as u64 >= free_space) {
            return self.rotate();
        }
        let (mut text, mut count) = (String::new(), 0);
        for line in lines.iter() {
            if count > 0 && (text.len() + line.len()) as u64 >= free_space.min(WRITE_BYTES_MAX) {
                break;
            }
            text.extend([line, "\n"]);
            count += 1;
        }
        if let Err(error) = self.file.write_all(text.as_bytes()) {
            // Remove what a full disk has taken of these lines, because they are written again.
            if is_rotated {
                let _ = self.file.set_len(length);
            }
            return Err(error);
        }
        lines.drain(..count);
        Ok(())
    }
}

/// Opens a file for appending. Only its owner can read a new file.
fn open(path: &Path) -> io::Result<File> {
    let mut file = OpenOptions::new().append(true).create(true).mode(0o600).open(path)?;
    // A loss of power can leave half a line, which must not swallow the next entry.
    if let Some(last_position) = file.metadata()?.len().checked_sub(1) {
        let mut last = *b"\n";
        let _ = File::open(path).and_then(|reader| reader.read_exact_at(&mut last, last_position));
        if last != *b"\n" {
            file.write_all(b"\n")?;
        }
    }
    Ok(file)
}

impl fmt::Display for AuditFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.path.display())
    }
}

impl Destination for AuditFile {
    fn write(&mut self, lines: &mut VecDeque<String>) -> anyhow::Result<()> {
        while !lines.is_empty() {
            self.write_some(lines)?;
        }
        if self.file.metadata()?.is_file() {
            self.file.sync_data()?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SMALL: Rotation = Rotation { bytes_max: 8, backups: 2 };

    fn write(file: &mut AuditFile, lines: &[&str]) {
        file.write(&mut lines.iter().map(|line| line.to_string()).collect()).unwrap();
    }

    /// The name and the content of each file in the folder.
    fn contents(folder: &Path) -> Vec<String> {
        let show = |path: PathBuf| {
            format!("{}: {}", path.file_name().unwrap().display(), fs::read_to_string(&path).unwrap())
        };
        let mut all: Vec<_> =
            fs::read_dir(folder).unwrap().map(|entry| show(entry.unwrap().path())).collect();
        all.sort();
        all
    }

    #[test]
    fn a_full_file_is_rotated_and_the_oldest_is_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let mut file = AuditFile::open(&folder.path().join("a.log"), SMALL).unwrap();
        write(&mut file, &["one", "two", "longer than a file", "3", "4", "555"]);
        write(&mut file, &["6"]);
        assert_eq!(
            contents(folder.path()),
            ["a.log.1: 3\n4\n555\n", "a.log.2: longer than a file\n", "a.log: 6\n"]
        );
        for entry in fs::read_dir(folder.path()).unwrap() {
            assert_eq!(entry.unwrap().metadata().unwrap().mode() & 0o777, 0o600);
        }
    }

    #[test]
    fn a_moved_or_emptied_file_is_followed() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a");
        fs::write(&path, "half").unwrap();
        let mut file = AuditFile::open(&path, SMALL).unwrap();
        write(&mut file, &["1"]);
        fs::rename(&path, folder.path().join("moved")).unwrap();
        write(&mut file, &["2222222"]);
        fs::write(&path, "").unwrap();
        write(&mut file, &["3"]);
        assert_eq!(contents(folder.path()), ["a: 3\n", "moved: half\n1\n"]);
    }

    #[test]
    fn lines_stay_queued_while_the_file_cannot_be_written() {
        let folder = tempfile::tempdir().unwrap();
        let inner = folder.path().join("inner");
        fs::create_dir(&inner).unwrap();
        let mut file = AuditFile::open(&inner.join("a"), SMALL).unwrap();
        fs::remove_dir_all(&inner).unwrap();
        let mut lines = VecDeque::from(["1".to_owned()]);
        file.write(&mut lines).unwrap_err();
        fs::create_dir(&inner).unwrap();
        file.write(&mut lines).unwrap();
        assert_eq!(contents(&inner), ["a: 1\n"]);
    }

    #[test]
    fn a_link_is_not_rotated() {
        let folder = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink("target", folder.path().join("link")).unwrap();
        let mut file = AuditFile::open(&folder.path().join("link"), SMALL).unwrap();
        write(&mut file, &["11111", "22222"]);
        assert_eq!(contents(folder.path()), ["link: 11111\n22222\n", "target: 11111\n22222\n"]);
    }
}
