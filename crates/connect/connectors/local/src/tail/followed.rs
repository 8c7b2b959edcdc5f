//! One open log file. Its source partition is its folder and inode, so a rename changes nothing. Its offset holds a hash
//! of its first bytes, which tells a truncated file, or a new one with a reused inode, from the old one.

use std::fs::File;
use std::io::{self, Seek, SeekFrom};
use std::path::Path;
use std::time::Instant;

use connect_api::{Result, SourceOffset, SourcePartition, Str};

use super::entries::{Entries, Rules};
use crate::head::{HeadMembers, read_head};
use crate::lines::{Line, Lines};

pub const HEAD: HeadMembers = HeadMembers { bytes: "head_bytes", hash: "head_hash" };
const POSITION: &str = "position";
const FILE: &str = "file";
/// The most lines, and about the most bytes, of one turn. Then the next file is read.
const TURN_LINES_MAX: usize = 2000;
const TURN_BYTES_MAX: u64 = 1 << 20;

pub fn partition(path: &Path, inode: u64) -> io::Result<SourcePartition> {
    let path = std::path::absolute(path)?;
    let folder = path.parent().unwrap_or(&path).to_string_lossy().into_owned();
    Ok(SourcePartition::new([("folder", folder), ("inode", inode.to_string())]))
}

/// The path under which the file of an offset was opened.
pub fn path_of(offset: &SourceOffset) -> String {
    offset.get(FILE).and_then(|path| path.as_str().map(str::to_owned)).unwrap_or_default()
}

pub fn position_of(offset: &SourceOffset) -> u64 {
    offset.get_i64(POSITION).and_then(|position| position.try_into().ok()).unwrap_or(0)
}

pub struct Followed {
    /// The path at the time of opening.
    pub path: Str,
    pub partition: SourcePartition,
    /// When the file last had new bytes.
    pub active_at: Instant,
    /// The last turn has reached the end of the file.
    pub is_at_end: bool,
    /// The stored offset belonged to the file's content.
    pub has_resumed: bool,
    file: File,
    head: Vec<u8>,
    /// The members of an offset that describe `head`.
    identity: SourceOffset,
    /// The position after the last entry that was given out.
    pub position: u64,
    lines: Lines,
    entries: Entries,
}

impl Followed {
    /// Resumes at `stored` if that offset belongs to the file's content, and else reads the file from its start.
    pub fn new(
        path: Str,
        mut file: File,
        partition: SourcePartition,
        stored: Option<&SourceOffset>,
        rules: &Rules,
    ) -> io::Result<Followed> {
        let (head, size) = (read_head(&file)?, file.metadata()?.len());
        let resumed = stored.and_then(|offset| {
            let position = u64::try_from(offset.get_i64(POSITION)?).ok()?;
            (HEAD.matches(offset, &head)? && position <= size).then_some(position)
        });
        let position = file.seek(SeekFrom::Start(resumed.unwrap_or(0)))?;
        Ok(Followed {
            identity: identity(&path, &head),
            lines: Lines::new(&path, &rules.decoder, &head, position, rules.bytes_max),
            entries: Entries::default(),
            active_at: Instant::now(),
            is_at_end: false,
            has_resumed: resumed.is_some(),
            path,
            partition,
            file,
            head,
            position,
        })
    }

    /// Where to resume after the entries that were given out.
    pub fn offset(&self) -> SourceOffset {
        self.identity.with_number(POSITION, self.position as i64)
    }

    /// The size of the file, as far as it has been read.
    pub fn read_position(&self) -> u64 {
        self.lines.read_position()
    }

    pub fn size(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    /// Reads for one turn. Returns the whole entries, each with its offset.
    pub fn read(&mut self, rules: &Rules, now: Instant) -> Result<Vec<(Str, SourceOffset)>> {
        if self.was_rewritten()? {
            warn_of_truncation(&self.path, rules);
            let rest = self.finish(true, rules, now)?;
            *self = Followed::new(
                self.path.clone(),
                self.file.try_clone()?,
                self.partition.clone(),
                None,
                rules,
            )?;
            return Ok(rest);
        }
        let (mut whole, before) = (Vec::new(), self.read_position());
        self.is_at_end = false;
        while whole.len() < TURN_LINES_MAX && self.read_position() < before + TURN_BYTES_MAX {
            let Some(line) = self.lines.next(&mut self.file)? else {
                self.is_at_end = true;
                whole.extend(self.entries.expire(rules, now));
                break;
            };
            whole.extend(self.entries.push(line, rules, now)?);
        }
        if self.read_position() > before {
            self.active_at = now;
        }
        Ok(self.with_offsets(whole))
    }

    /// Gives out the unfinished entry. If the content `is_gone`, a last line without a line end belongs to it.
    pub fn finish(&mut self, is_gone: bool, rules: &Rules, now: Instant) -> Result<Vec<(Str, SourceOffset)>> {
        let mut whole = Vec::new();
        while is_gone && let Some(line) = self.lines.next_of_ended_text()? {
            whole.extend(self.entries.push(line, rules, now)?);
        }
        whole.extend(self.entries.finish());
        Ok(self.with_offsets(whole))
    }

    fn with_offsets(&mut self, entries: Vec<Line>) -> Vec<(Str, SourceOffset)> {
        let with_offset = |entry: Line| {
            self.position = entry.end;
            (entry.text, self.offset())
        };
        entries.into_iter().map(with_offset).collect()
    }

    /// Whether the file has lost bytes that were read. It also lets `head` grow with the file.
    fn was_rewritten(&mut self) -> io::Result<bool> {
        let head = read_head(&self.file)?;
        if self.size()? < self.read_position() || !head.starts_with(&self.head) {
            return Ok(true);
        }
        if head.len() > self.head.len() {
            (self.identity, self.head) = (identity(&self.path, &head), head);
        }
        Ok(false)
    }
}

pub fn warn_of_truncation(path: &str, rules: &Rules) {
    let text = format!(
        "{path} was truncated or replaced, and is read from its start. The last lines of its former content may be missing. Rotate it by renaming."
    );
    rules.health.report_gap("truncated", text);
}

/// The offset at the start of a file.
pub fn identity(path: &str, head: &[u8]) -> SourceOffset {
    HEAD.add(&blank_offset(path), head).with_number(POSITION, 0)
}

/// An offset that belongs to no content. It stands for a deleted one, because a task cannot delete offsets.
pub fn blank_offset(path: &str) -> SourceOffset {
    SourceOffset::new([(FILE, path)]).with_number(POSITION, 0)
}
