//! Completes the segments from the journal after a crash, and removes the journal. It works on the files alone, before
//! any log is opened, so it depends neither on the number of shards nor on any setting.

use std::collections::{BTreeMap, BTreeSet, btree_map};
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};

use platform::{File, FileSystem, OpenMode};
use records::Batches;
use types::{Offset, TopicIdPartition, TopicPartition};

use super::LinkFile;
use super::frame::{self, Entry, Generation, UnknownVersion};
use super::writer::{file_paths, remove_files};

use crate::error::{AtPath, Error, Result, had_resources, is_disk_full, list_names, read_existing};
use crate::manifest::{self, Manifest};
use crate::names::{LOG, segment_file};

/// The name and the directory of each log that can have entries.
pub(crate) type Logs = BTreeMap<TopicIdPartition, (TopicPartition, PathBuf)>;

/// What a start has found in a journal.
#[derive(Debug, Default)]
pub struct Replayed {
    /// The bytes that were written to segments.
    pub bytes: u64,
    /// Why records may be lost.
    pub warnings: Vec<String>,
}

/// `list_logs` is called only if there is a journal. After an error the journal stays, and the next start replays it.
pub(crate) fn replay(
    file_system: &dyn FileSystem,
    directory: &Path,
    list_logs: impl FnOnce() -> Result<Logs>,
) -> Result<Replayed> {
    if !file_paths(directory).any(|path| file_system.exists(&path)) {
        return Ok(Replayed::default());
    }
    let mut replay = Replay::new(file_system, directory, list_logs()?);
    let mut files = Vec::new();
    for path in file_paths(directory) {
        files.push(replay.replay_file(path)?);
    }
    if replay.syncs_volume {
        let failed = |error| Error::DirectoryFailed { path: directory.to_owned(), error };
        file_system.sync_everything(directory).map_err(failed)?;
    }
    replay.note_synced_offsets()?;
    let mut warnings = Vec::new();
    for (file, next) in files.iter().zip(files.iter().cycle().skip(1)) {
        if let Some(file) = file.as_ref().filter(|file| file.has_lost_frames(next.as_ref())) {
            warnings.push(format!("{} is damaged. {LOSS} Check the disk", file.path.display()));
        }
    }
    if let Some(first) = replay.overtaken.first() {
        warnings.push(format!(
            "the journal in {} is not replayed for {}, such as {first}. Kafka or an older release has opened the \
             directory since the crash, or the files *.journal-*.deleted were removed. {LOSS} Stop the node cleanly \
             before another program takes over",
            directory.display(),
            text::plural(replay.overtaken.len(), "partition")
        ));
    }
    remove_files(file_system, directory)?;
    Ok(Replayed { bytes: replay.bytes, warnings })
}

struct ReplayedFile {
    path: PathBuf,
    generation: Option<Generation>,
    end: usize,
    is_damaged: bool,
}

impl ReplayedFile {
    /// Damage at the end of a file shows only if the next file has the next generation.
    fn has_lost_frames(&self, next: Option<&ReplayedFile>) -> bool {
        let is_short = |next: Generation| {
            let is_previous = self.generation.is_none_or(|own| own.id.wrapping_add(1) == next.id);
            is_previous && self.end < next.previous_end as usize
        };
        self.is_damaged || next.and_then(|next| next.generation).is_some_and(is_short)
    }
}

const LOSS: &str = "If the machine has lost power, this node may lack records that it had acknowledged.";

struct Listing {
    links: Vec<LinkFile>,
    manifest: Option<manifest::Name>,
    /// The end of the log's last entry. The records before it were durable when it was added.
    replayed_end: Offset,
}

struct Replay<'a> {
    file_system: &'a dyn FileSystem,
    logs: Logs,
    /// One sync at the end replaces those of the segments.
    syncs_volume: bool,
    overtaken: BTreeSet<TopicPartition>,
    /// The files of each log that has entries. A log can have an entry for each of its segments, so it is listed once.
    listings: BTreeMap<TopicIdPartition, Listing>,
    bytes: u64,
}

impl<'a> Replay<'a> {
    fn new(file_system: &'a dyn FileSystem, directory: &Path, logs: Logs) -> Replay<'a> {
        let syncs_volume = file_system.can_sync_volume(directory);
        Replay {
            file_system,
            logs,
            syncs_volume,
            overtaken: BTreeSet::new(),
            listings: BTreeMap::new(),
            bytes: 0,
        }
    }

    /// `None` if the file does not exist.
    fn replay_file(&mut self, path: PathBuf) -> Result<Option<ReplayedFile>> {
        let Some(bytes) = read_existing(self.file_system, &path)? else { return Ok(None) };
        let content = frame::parse(&bytes).map_err(|UnknownVersion(version)| {
            let reason = format!(
                "a later release has left a journal of version {version}. Start that release, and stop it cleanly"
            );
            Error::unreadable(&path, reason)
        })?;
        let frame::Content { generation, entries, end, is_damaged } = content;
        self.write_entries(entries)?;
        Ok(Some(ReplayedFile { path, generation, end, is_damaged }))
    }

    fn write_entries(&mut self, mut entries: Vec<Entry<'_>>) -> Result<()> {
        entries.sort_by_key(|entry| (entry.partition, entry.link_id, entry.position));
        for of_link in entries.chunk_by(|entry, next| entry.link_id == next.link_id) {
            // The log may have been deleted, or moved to another directory.
            let Some((name, directory)) = self.logs.get(&of_link[0].partition) else { continue };
            let listing = match self.listings.entry(of_link[0].partition) {
                btree_map::Entry::Occupied(known) => known.into_mut(),
                btree_map::Entry::Vacant(place) => {
                    let names = list_names(self.file_system, directory)?;
                    let links = names.iter().filter_map(|name| LinkFile::parse(name)).collect();
                    place.insert(Listing {
                        links,
                        manifest: manifest::Name::among(&names),
                        replayed_end: Offset::ZERO,
                    })
                }
            };
            if listing.links.is_empty() {
                self.overtaken.insert(name.clone());
            }
            if let Some(&link) = listing.links.iter().find(|link| link.id == of_link[0].link_id) {
                let last = of_link
                    .iter()
                    .rfind(|entry| entry.position as usize + entry.bytes.len() <= link.limit as usize);
                let last_batch =
                    last.and_then(|entry| Batches::new(entry.bytes).map_while(|batch| batch.ok()).last());
                listing.replayed_end =
                    listing.replayed_end.max(last_batch.map_or(Offset::ZERO, |batch| batch.next_offset()));
                let path = directory.join(segment_file(link.base, LOG));
                self.bytes += self.write_segment(&path, link.limit, of_link).at_path(|| path)?;
            }
        }
        Ok(())
    }

    /// Tells each log's manifest what is synced now, because the journal is about to be removed.
    fn note_synced_offsets(&self) -> Result<()> {
        for (id, listing) in &self.listings {
            let directory = &self.logs[id].1;
            if let Some(found) = Manifest::read(self.file_system, directory, listing.manifest)?
                && found.synced_offset < listing.replayed_end
            {
                let written = manifest::write_synced_offset(
                    self.file_system,
                    directory,
                    found.name,
                    listing.replayed_end,
                );
                had_resources(written.at_path(|| directory.clone()))?;
            }
        }
        Ok(())
    }

    /// Returns the number of bytes written.
    fn write_segment(&self, path: &Path, limit: u32, entries: &[Entry<'_>]) -> io::Result<u64> {
        let file = match self.file_system.open(path, OpenMode::ReadWrite) {
            // Retention has deleted the segment.
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
            opened => opened?,
        };
        let end = |entry: &Entry<'_>| u64::from(entry.position) + entry.bytes.len() as u64;
        let mut written = 0;
        for adjacent in entries.chunk_by(|entry, next| end(entry) == u64::from(next.position)) {
            let position = adjacent[0].position;
            let mut bytes = Vec::from_iter(adjacent.iter().map(|entry| entry.bytes)).concat();
            bytes.truncate(limit.saturating_sub(position) as usize);
            overwrite(&*file, &bytes, position.into())?;
            written += bytes.len() as u64;
        }
        if !self.syncs_volume {
            file.sync()?;
        }
        Ok(written)
    }
}

/// Bytes that the file already shows are written too, because after a failed sync they may be only in the page cache.
/// A full copy-on-write file system refuses that, and the node must still start.
fn overwrite(file: &dyn File, bytes: &[u8], position: u64) -> io::Result<()> {
    if bytes.is_empty() {
        return Ok(());
    }
    match file.write_at(&mut [IoSlice::new(bytes)], position) {
        Err(error) if is_disk_full(&error) => {
            let mut found = vec![0; bytes.len()];
            let size = file.read_at(&mut found, position)?;
            if size == bytes.len() && found == bytes {
                return Ok(());
            }
            Err(io::Error::other(
                "the disk has no space to restore acknowledged records from the journal. Enlarge the volume by the size of \
                 barnabas-journal-*, or remove other programs' files from it. Do not delete the node's files",
            ))
        }
        written => written,
    }
}
