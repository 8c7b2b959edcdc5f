//! Finds the files that match, keeps the active ones open, and reads them in turn.

use std::collections::{HashMap, HashSet, VecDeque};
use std::fs::{File, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use connect_api::{
    Config, Error, OffsetReader, Record, Regex, Result, SourceContext, SourceOffset, SourceRecord,
    SourceTask, Str,
};
use glob::Pattern;

use super::entries::Rules;
use super::followed::{self, Followed, HEAD};
use super::inventory::{self, Inventory, Listed};
use super::renamed::{self, Renamed, Search};
use crate::encoding::Decoder;
use crate::idle::Idle;

/// More files wait until an open one is read to its end.
const OPEN_FILES_MAX: usize = 256;
/// How long the offset of a closed file is kept after its last match. A scan can miss a file that is being renamed, and
/// the stored offset may be older.
const REMEMBERED: Duration = Duration::from_secs(900);
/// A scan that is later than this follows a pause or an outage.
const SCAN_DELAY_MAX: Duration = Duration::from_secs(5);
const MATCHES_MAX: usize = 100_000;

/// A device and an inode.
type FileId = (u64, u64);

/// A file that was read and is not open.
struct Closed {
    offset: SourceOffset,
    size: u64,
    at: SystemTime,
    matched_at: Instant,
    /// It has matched in the last scan.
    is_matching: bool,
}

impl Closed {
    fn has_unfinished_line(&self) -> bool {
        followed::position_of(&self.offset) < self.size
    }
}

pub struct TailTask {
    config: Config,
    topic: Arc<str>,
    host: Str,
    exclude: Vec<Pattern>,
    rules: Rules,
    offsets: OffsetReader,
    open: VecDeque<(FileId, Followed)>,
    closed: HashMap<FileId, Closed>,
    /// The warnings of the last scan. The status shows them.
    warnings: HashSet<String>,
    scan_at: Instant,
    has_scanned: bool,
    /// Files that no longer match, and wait to be read to their ends.
    renamed: Vec<Renamed>,
    /// As of the last scan, which may be that of an earlier task.
    inventory: Inventory,
    idle: Idle,
}

impl SourceTask for TailTask {
    async fn start(config: Config, context: SourceContext) -> Result<TailTask> {
        let exclude =
            config.list("exclude").iter().map(|pattern| Pattern::new(pattern).map_err(Error::config));
        let start = config.optional_string("multiline.start.pattern").filter(|pattern| !pattern.is_empty());
        let rules = Rules {
            start: start.map(Regex::new).transpose()?,
            timeout: duration(&config, "multiline.timeout.ms"),
            bytes_max: config.integer("record.max.bytes") as usize,
            decoder: Decoder::for_files(&config, context.health()),
            health: context.health().clone(),
        };
        let stored = context.offsets.get(&inventory::partition()).await?;
        Ok(TailTask {
            inventory: stored.as_ref().and_then(inventory::parse).unwrap_or_default(),
            topic: config.string("topic").into(),
            host: rustix::system::uname().nodename().to_string_lossy().into_owned().into(),
            exclude: exclude.collect::<Result<_>>()?,
            offsets: context.offsets,
            open: VecDeque::new(),
            closed: HashMap::new(),
            warnings: HashSet::new(),
            scan_at: Instant::now(),
            has_scanned: false,
            renamed: Vec::new(),
            idle: Idle::default(),
            rules,
            config,
        })
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        let now = Instant::now();
        let mut records = self.read(now)?;
        if now >= self.scan_at {
            records.extend(self.scan(now).await?);
            self.scan_at = Instant::now() + duration(&self.config, "scan.interval.ms");
        }
        let is_drained = self.open.iter().all(|(_, file)| file.is_at_end);
        self.idle.after_poll(records.is_empty() && is_drained).await;
        Ok(records)
    }
}

impl TailTask {
    /// Gives the files a turn each, until one has entries.
    fn read(&mut self, now: Instant) -> Result<Vec<SourceRecord>> {
        for _ in 0..self.open.len() {
            let Some((id, mut file)) = self.open.pop_front() else { break };
            let entries = file.read(&self.rules, now).map_err(|error| error.context(&file.path))?;
            let records = self.records(&file, entries);
            self.open.push_back((id, file));
            if !records.is_empty() {
                return Ok(records);
            }
        }
        Ok(Vec::new())
    }

    fn records(&self, file: &Followed, entries: Vec<(Str, SourceOffset)>) -> Vec<SourceRecord> {
        let record = |(text, offset)| {
            let record = Record::new(self.topic.clone(), text).with_key(file.path.clone());
            record.with_header("host", self.host.clone()).at(&file.partition, offset)
        };
        entries.into_iter().map(record).collect()
    }

    /// Closes quiet files, and opens new and changed ones. Returns the last entries of the closed files.
    async fn scan(&mut self, now: Instant) -> Result<Vec<SourceRecord>> {
        let mut warnings = HashSet::new();
        let found = self.matches(&mut warnings)?;
        let ids: HashSet<FileId> = found.iter().map(|(_, metadata)| id_of(metadata)).collect();
        if !self.has_scanned {
            let paths = found.iter().map(|(path, _)| path.as_path()).collect();
            self.renamed = renamed::while_down(self.config.list("paths"), &paths, &self.offsets).await?;
        }
        self.find_renamed(&ids);
        self.find_missing(&found, now).await?;
        let mut changed: Vec<_> = found.iter().filter(|(_, metadata)| self.needs_opening(metadata)).collect();
        changed.sort_by_key(|(_, metadata)| metadata.modified().ok());
        let is_crowded = self.open.len() + self.renamed.len() + changed.len() > OPEN_FILES_MAX;
        let mut records = self.close_quiet_files(&ids, is_crowded, now)?;
        while self.open.len() < OPEN_FILES_MAX
            && let Some(renamed) = self.renamed.pop()
        {
            self.open_renamed(&renamed)?;
        }
        for (path, _) in changed {
            if self.open.len() < OPEN_FILES_MAX {
                warnings.extend(self.open_file(path, &mut records).await?);
            }
        }
        let mut listed = self.list_matching(&found);
        for (id, file) in self.open.iter().filter(|(id, _)| !ids.contains(id)) {
            listed.insert(Listed {
                final_size: Some(file.size()?),
                path: file.path.to_string(),
                inode: id.1,
                has_offset: file.position > 0,
            });
        }
        if listed != self.inventory {
            records.push(SourceRecord::offset_only(&inventory::partition(), inventory::to_offset(&listed)));
            self.inventory = listed;
        }
        self.show(warnings);
        self.has_scanned = true;
        Ok(records)
    }

    /// Replaces the warnings of the last scan.
    fn show(&mut self, mut warnings: HashSet<String>) {
        for closed in self.closed.values().filter(|closed| closed.is_matching && closed.has_unfinished_line())
        {
            let path = followed::path_of(&closed.offset);
            warnings.insert(format!("The last line of {path} is not sent until it gets a line end."));
        }
        for warning in self.warnings.difference(&warnings) {
            self.rules.health.clear_warning(warning);
        }
        for warning in warnings.difference(&self.warnings) {
            self.rules.health.warn(warning, warning);
        }
        self.warnings = warnings;
    }

    /// The matching files that are still written, or not read to their ends.
    fn list_matching(&self, found: &[(PathBuf, Metadata)]) -> Inventory {
        let open: HashMap<_, _> = self.open.iter().map(|(id, file)| (*id, file)).collect();
        let mut listed = Inventory::new();
        for ((path, metadata), is_rotated) in found.iter().zip(inventory::find_rotated(found)) {
            let id = id_of(metadata);
            let (read, sent) = match (open.get(&id), self.closed.get(&id)) {
                (Some(file), _) => (file.read_position(), file.position),
                (None, Some(closed)) => (closed.size, followed::position_of(&closed.offset)),
                (None, None) => (0, 0),
            };
            if !is_rotated || read < metadata.len() {
                let final_size = is_rotated.then_some(metadata.len());
                let path = path.to_string_lossy().into_owned();
                listed.insert(Listed { final_size, path, inode: id.1, has_offset: sent > 0 });
            }
        }
        listed
    }

    /// Looks for the files of the inventory that have left their paths while they were not open.
    async fn find_missing(&mut self, found: &[(PathBuf, Metadata)], now: Instant) -> Result<()> {
        let matching: HashMap<u64, &PathBuf> =
            found.iter().map(|(path, metadata)| (metadata.ino(), path)).collect();
        let closed: HashMap<u64, &Closed> = self.closed.iter().map(|(id, closed)| (id.1, closed)).collect();
        let is_on_time = self.has_scanned && now < self.scan_at + SCAN_DELAY_MAX;
        let mut search = Search::default();
        let mut missing = Vec::new();
        for file in &self.inventory {
            let former = Path::new(&file.path);
            let present = matching.get(&file.inode).copied();
            let closed = closed.get(&file.inode);
            // A file that was idle a moment ago has hardly got new lines.
            let was_idle = is_on_time && closed.is_some();
            let is_open = || self.open.iter().any(|(id, _)| id.1 == file.inode);
            if present.is_some_and(|path| path == former) || was_idle || is_open() || !self.is_wanted(former)
            {
                continue;
            }
            let offset = match closed {
                Some(closed) => Some(closed.offset.clone()),
                None => self
                    .offsets
                    .get(&followed::partition(former, file.inode)?)
                    .await
                    .map_err(Error::failed)?,
            };
            let offset = offset.filter(|offset| HEAD.are_in(offset));
            let is_dismissed = file.has_offset && offset.is_none();
            let position = offset.as_ref().map_or(0, followed::position_of);
            if is_dismissed || file.final_size.is_some_and(|size| size <= position) {
                continue;
            }
            let path = present.cloned().or_else(|| search.find(former, file.inode));
            match path.filter(|path| file.is_at(path, offset.as_ref())) {
                Some(_) if present.is_some() => {}
                Some(path) => {
                    let offset = offset.unwrap_or_else(|| followed::identity(&file.path, &[]));
                    self.renamed.push(Renamed { path, offset });
                }
                None => missing.push(file.path.as_str()),
            }
        }
        if let Some(first) = missing.first() {
            let text = format!(
                "Files were deleted, compressed or moved away while the task was not reading them, so their last lines may \
                 be missing. Keep rotated files in their directory, and compress them later. The files: {}",
                missing.join(", ")
            );
            self.rules.health.report_gap(&format!("missing {first}"), text);
        }
        Ok(())
    }

    /// Whether the present configuration selects the path.
    fn is_wanted(&self, path: &Path) -> bool {
        // The paths that a search returns may lack the pattern's leading dot.
        let patterns = self.config.list("paths").iter().map(|pattern| pattern.trim_start_matches("./"));
        let plain = path.strip_prefix(".").unwrap_or(path);
        patterns.flat_map(Pattern::new).any(|pattern| pattern.matches_path(plain))
            && !self.exclude.iter().any(|pattern| pattern.matches_path(path))
    }

    fn matches(&self, warnings: &mut HashSet<String>) -> Result<Vec<(PathBuf, Metadata)>> {
        let mut found = Vec::new();
        for pattern in self.config.list("paths") {
            let before = found.len();
            for (count, path) in glob::glob(pattern).map_err(Error::config)?.enumerate() {
                if count >= MATCHES_MAX {
                    return Err(Error::config(format_args!("more than {MATCHES_MAX} paths match {pattern}")));
                }
                let Ok(path) = path.map_err(|error| warnings.insert(error.to_string())) else { continue };
                if !self.exclude.iter().any(|pattern| pattern.matches_path(&path))
                    && let Some(metadata) = path.metadata().ok().filter(Metadata::is_file)
                {
                    found.push((path, metadata));
                }
            }
            if found.len() == before {
                warnings.insert(format!("no file matches {pattern} yet"));
            }
        }
        Ok(found)
    }

    fn is_open(&self, id: FileId) -> bool {
        self.open.iter().any(|(open, _)| *open == id)
    }

    fn needs_opening(&self, metadata: &Metadata) -> bool {
        let is_unchanged = |closed: &Closed| {
            closed.size == metadata.len() && metadata.modified().is_ok_and(|at| at < closed.at)
        };
        !self.closed.get(&id_of(metadata)).is_some_and(is_unchanged) && !self.is_open(id_of(metadata))
    }

    /// A file that no longer matches stays open for the whole idle time, because its writer may not have moved on yet.
    fn close_quiet_files(
        &mut self,
        matching: &HashSet<FileId>,
        is_crowded: bool,
        now: Instant,
    ) -> Result<Vec<SourceRecord>> {
        let (mut records, idle) = (Vec::new(), duration(&self.config, "close.idle.ms"));
        for (id, mut file) in std::mem::take(&mut self.open) {
            let is_gone = !matching.contains(&id);
            if file.is_at_end && (now >= file.active_at + idle || is_crowded && !is_gone) {
                // The file may have grown since its last turn.
                let entries = file.read(&self.rules, now)?;
                records.extend(self.records(&file, entries));
                if file.is_at_end && (now > file.active_at || !is_gone) {
                    let entries = file.finish(is_gone, &self.rules, now)?;
                    records.extend(self.records(&file, entries));
                    let (offset, size) = (file.offset(), file.read_position());
                    let closed = Closed {
                        offset,
                        size,
                        at: SystemTime::now(),
                        matched_at: now,
                        is_matching: !is_gone,
                    };
                    self.closed.insert(id, closed);
                    continue;
                }
            }
            self.open.push_back((id, file));
        }
        self.closed.retain(|id, closed| {
            if matching.contains(id) {
                closed.matched_at = now;
            }
            now < closed.matched_at + REMEMBERED
        });
        Ok(records)
    }

    /// Looks for the closed files that have stopped matching since the last scan.
    fn find_renamed(&mut self, matching: &HashSet<FileId>) {
        let mut search = Search::default();
        for (id, closed) in &mut self.closed {
            let was_matching = std::mem::replace(&mut closed.is_matching, matching.contains(id));
            if !was_matching || closed.is_matching {
                continue;
            }
            let former = followed::path_of(&closed.offset);
            if let Some(path) = search.find(Path::new(&former), id.1) {
                self.renamed.push(Renamed { path, offset: closed.offset.clone() });
            } else if closed.has_unfinished_line() {
                let text = format!(
                    "{former} no longer exists, and its last line was not sent because it had no line end."
                );
                self.rules.health.report_gap("unfinished", text);
            }
        }
    }

    /// Opens the file if it has unread bytes. Its records keep the former path.
    fn open_renamed(&mut self, Renamed { path, offset }: &Renamed) -> Result<()> {
        let file = match File::open(path) {
            Ok(file) => file,
            Err(error) => {
                let text = format!("cannot read the last lines of {}: {error}", path.display());
                self.rules.health.count_incident("renamed", text);
                return Ok(());
            }
        };
        let metadata = file.metadata()?;
        let id = id_of(&metadata);
        let former = followed::path_of(offset);
        let partition = followed::partition(Path::new(&former), id.1)?;
        let file = Followed::new(former.into(), file, partition, Some(offset), &self.rules)?;
        // Otherwise another file has got the inode.
        if file.has_resumed && file.read_position() < metadata.len() && !self.is_open(id) {
            self.closed.remove(&id);
            self.open.push_back((id, file));
        }
        Ok(())
    }

    /// Returns a warning if the file cannot be read. One such file does not stop the others.
    async fn open_file(&mut self, path: &Path, records: &mut Vec<SourceRecord>) -> Result<Option<String>> {
        let open = || -> io::Result<_> {
            let file = File::open(path)?;
            let id = id_of(&file.metadata()?);
            Ok((id, followed::partition(path, id.1)?, file))
        };
        let (id, partition, file) = match open() {
            Ok((id, ..)) if self.is_open(id) => return Ok(None),
            Ok(opened) => opened,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Ok(Some(format!("cannot read {}: {error}", path.display()))),
        };
        // During a run, a stored offset without a closed file is that of an inode that the file system has used again.
        let was_followed = !self.has_scanned || self.closed.get(&id).is_some_and(|closed| closed.is_matching);
        // The same holds if the writer of this path had another file.
        let is_predecessor =
            |file: &Listed| file.final_size.is_none() && file.inode != id.1 && Path::new(&file.path) == path;
        let offset = match self.closed.remove(&id) {
            Some(closed) => Some(closed.offset),
            // A retriable error would lose the entries that this poll has read, so the task starts again instead.
            None => self.offsets.get(&partition).await.map_err(Error::failed)?,
        };
        let name = path.to_string_lossy().into_owned().into();
        let file = Followed::new(name, file, partition, offset.as_ref(), &self.rules)?;
        if !file.has_resumed
            && let Some(stale) = offset.filter(|offset| HEAD.are_in(offset))
        {
            if was_followed
                && followed::path_of(&stale) == *file.path
                && !self.inventory.iter().any(is_predecessor)
            {
                followed::warn_of_truncation(&file.path, &self.rules);
            }
            // If the file stays empty, the next start would take the stale offset for a truncation.
            records.push(SourceRecord::offset_only(&file.partition, followed::blank_offset(&file.path)));
        }
        self.open.push_back((id, file));
        Ok(None)
    }
}

fn id_of(metadata: &Metadata) -> FileId {
    (metadata.dev(), metadata.ino())
}

/// At most a year, so that adding it to a time cannot overflow.
fn duration(config: &Config, name: &str) -> Duration {
    Duration::from_millis(config.integer(name) as u64).min(Duration::from_secs(365 * 86_400))
}
