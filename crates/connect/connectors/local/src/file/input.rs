//! The open input of the file source. It notices when its file is truncated, or when another file takes its name.
//!
//! Kafka's offset holds only a position. Ours also has a hash of the first bytes that were read, which shows that the
//! file was replaced while the task was down. The REST API hides those members because of their prefix.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::fd::AsFd;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::time::Duration;

use connect_api::{Health, Result, SourceOffset};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::OFlags;

use crate::encoding::Decoder;
use crate::head::{HeadMembers, read_head};
use crate::lines::{Line, Lines};

const LINE_BYTES_MAX: usize = 64 << 20;
pub const HEAD: HeadMembers = HeadMembers { bytes: "barnabas.head_bytes", hash: "barnabas.head_hash" };
/// A writer that has been silent for so long will hardly end its line.
const UNFINISHED_TIME_MAX: Duration = Duration::from_secs(10);
const ROTATION_ADVICE: &str = "LogTailSourceConnector follows files that are rotated";

pub struct Input {
    /// The path, or words for standard input.
    name: String,
    stream: Stream,
    head: Vec<u8>,
    lines: Lines,
    decoder: Decoder,
    health: Health,
}

/// A file, or a pipe or terminal whose reads must not block the task.
struct Stream {
    file: File,
    can_resume: bool,
}

impl Read for Stream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut readable = [PollFd::new(&self.file, PollFlags::IN)];
        if !self.can_resume && poll(&mut readable, Some(&Timespec::default()))? == 0 {
            return Ok(0);
        }
        self.file.read(buffer)
    }
}

/// `None` if the file does not exist.
fn open(path: &str) -> io::Result<Option<File>> {
    // Without this flag, opening a named pipe waits for its writer.
    match File::options().read(true).custom_flags(OFlags::NONBLOCK.bits() as i32).open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some),
    }
}

impl Input {
    /// Opens a file at the stored `offset`, or standard input. `None` if the file does not exist.
    pub fn open(
        path: Option<&str>,
        offset: u64,
        decoder: &Decoder,
        health: &Health,
    ) -> Result<Option<Input>> {
        let file = match path {
            Some(path) => open(path)?,
            None => Some(io::stdin().as_fd().try_clone_to_owned()?.into()),
        };
        let Some(file) = file else { return Ok(None) };
        let name = path.unwrap_or("standard input");
        let can_resume = path.is_some() && file.metadata()?.is_file();
        let mut input = Input {
            name: name.to_owned(),
            stream: Stream { file, can_resume },
            head: Vec::new(),
            lines: Lines::new(name, decoder, &[], 0, LINE_BYTES_MAX),
            decoder: decoder.clone(),
            health: health.clone(),
        };
        if can_resume {
            input.resume(offset)?;
        }
        Ok(Some(input))
    }

    /// Starts again if the stored offset is that of other content.
    pub fn check_head(&mut self, stored: &SourceOffset) -> io::Result<()> {
        if self.read_position() > 0 && HEAD.matches(stored, &self.head) == Some(false) {
            self.health.clear_warning("mid-line");
            self.report_restart("was replaced while the task was stopped");
            self.seek(0)?;
        }
        Ok(())
    }

    pub fn head(&self) -> &[u8] {
        &self.head
    }

    pub fn can_resume(&self) -> bool {
        self.stream.can_resume
    }

    pub fn read_position(&self) -> u64 {
        self.lines.read_position()
    }

    /// The next line. `None`: there is no whole line now.
    pub fn next(&mut self) -> Result<Option<Line>> {
        self.lines.next(&mut self.stream)
    }

    /// Starts again if the file has other content than was read. Returns the last line of the former content, if it had no
    /// line end. Call it before each series of `next`.
    pub fn follow_truncation(&mut self) -> Result<Option<Line>> {
        if !self.can_resume() {
            return Ok(None);
        }
        let head = read_head(&self.stream.file)?;
        if self.is_same_text(&head) {
            // It may be written again with the same lines and further ones. Then the task goes on where it was.
            if !head.is_empty() && self.stream.file.metadata()?.len() < self.read_position() {
                let text = format!(
                    "{} became shorter than the offset {}, and still starts as before. Nothing before that offset is read again. If it has new lines there, reset the connector's offsets.",
                    self.name,
                    self.read_position()
                );
                self.health.report_open_gap("rewritten", text);
            }
            if head.len() > self.head.len() {
                self.head = head;
            }
            return Ok(None);
        }
        // Whole lines of the former content may still wait in the buffer.
        if let Some(line) = self.lines.next_of_ended_text()? {
            return Ok(Some(line));
        }
        self.report_restart("was truncated or written again");
        self.seek(0)?;
        Ok(None)
    }

    /// Moves on to a file that has taken the name, once its writer has done so. Returns the lines that the former file still
    /// has, one for each call. Call it when `next` has no line.
    pub fn follow_rename(&mut self) -> Result<Option<Line>> {
        if !self.can_resume() {
            return Ok(None);
        }
        let own = self.stream.file.metadata()?;
        let has_successor = std::fs::metadata(&self.name).is_ok_and(|named| {
            named.is_file() && named.len() > 0 && (named.dev(), named.ino()) != (own.dev(), own.ino())
        });
        let successor = if has_successor { open(&self.name)? } else { None };
        let Some(successor) = successor else {
            self.report_waiting(&own);
            return Ok(None);
        };
        // An editor saves a file by replacing it. The lines that were read are then still there.
        let position = self.lines.position();
        if read_head(&successor)?.starts_with(&self.head) && successor.metadata()?.len() >= position {
            self.stream.file = successor;
            self.resume(position)?;
            return Ok(None);
        }
        if let Some(line) = self.next()? {
            return Ok(Some(line));
        }
        if let Some(line) = self.lines.next_of_ended_text()? {
            return Ok(Some(line));
        }
        // The former file was read to its end, so no gap is known.
        self.health.report_incident("renamed", self.restart_text("was replaced by another file"));
        self.stream.file = successor;
        self.seek(0)?;
        Ok(None)
    }

    /// Whether one of the two heads continues the other.
    fn is_same_text(&self, head: &[u8]) -> bool {
        head.starts_with(&self.head) || self.head.starts_with(head)
    }

    fn report_waiting(&self, metadata: &std::fs::Metadata) {
        let silence = metadata.modified().ok().and_then(|time| time.elapsed().ok()).unwrap_or_default();
        if self.lines.position() < self.read_position() && silence > UNFINISHED_TIME_MAX {
            let name = &self.name;
            self.health.warn(
                "unfinished",
                format_args!("The last line of {name} is not sent until it gets a line end."),
            );
        } else {
            self.health.clear_warning("unfinished");
        }
    }

    fn resume(&mut self, offset: u64) -> io::Result<()> {
        if self.stream.file.metadata()?.len() < offset {
            self.report_restart("is shorter than the stored offset");
            return self.seek(0);
        }
        self.seek(offset)?;
        let mut before = [0; 2];
        let before = &mut before[..offset.min(2) as usize];
        self.stream.file.read_exact_at(before, offset - before.len() as u64)?;
        if !self.lines.can_start_after(before) {
            let text = format!(
                "No line of {} ends at the stored offset {offset}, where the task continues. If the file was replaced, reset the connector's offsets to read its start. {ROTATION_ADVICE}.",
                self.name
            );
            // An operator may have chosen the offset, so no gap is known.
            self.health.report_incident("mid-line", text);
        }
        Ok(())
    }

    fn seek(&mut self, position: u64) -> io::Result<()> {
        self.head = read_head(&self.stream.file)?;
        self.stream.file.seek(SeekFrom::Start(position))?;
        self.lines = Lines::new(&self.name, &self.decoder, &self.head, position, LINE_BYTES_MAX);
        Ok(())
    }

    fn report_restart(&self, event: &str) {
        self.health.report_gap("rewritten", self.restart_text(event));
    }

    fn restart_text(&self, event: &str) -> String {
        let name = &self.name;
        format!(
            "{name} {event}, and is read from its start. The last lines of its former content may be missing. {ROTATION_ADVICE}."
        )
    }
}
