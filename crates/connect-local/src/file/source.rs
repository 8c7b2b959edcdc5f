//! Reads the lines of one file that only grows, or of standard input. The offset is the byte position in the file.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::fd::AsFd;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use connect_api::{
    Config, ConfigDef, Data, Error, KAFKA_VERSION, Key, Record, Result, SourceConnector, SourceContext,
    SourceOffset, SourceOffsetChanges, SourcePartition, SourceRecord, SourceTask,
};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::OFlags;

use super::file_name;
use crate::idle::Idle;
use crate::lines::Lines;

const FILENAME: &str = "filename";
const POSITION: &str = "position";
const LINE_BYTES_MAX: usize = 64 << 20;
/// A poll ends when it has read this much, so that long lines do not fill the memory.
const POLL_BYTES_MAX: u64 = 4 << 20;

/// Writes each line of a file to a topic.
#[derive(Default)]
pub struct FileSource;

impl SourceConnector for FileSource {
    const CLASS: &'static str = "org.apache.kafka.connect.file.FileStreamSourceConnector";
    const TASK_CLASS: &'static str = "org.apache.kafka.connect.file.FileStreamSourceTask";
    const VERSION: &'static str = KAFKA_VERSION;
    type Task = FileSourceTask;

    fn config_def() -> ConfigDef {
        ConfigDef::new()
            .key(
                Key::string("file")
                    .optional()
                    .high()
                    .doc("The file to read. Without it, standard input is read."),
            )
            .key(Key::string("topic").non_empty().high().doc("The topic for the lines."))
            .key(Key::int("batch.size").default(2000).low().doc("The most lines in one poll."))
    }

    fn supports_exactly_once(config: &Config) -> Option<bool> {
        // A pipe has no offsets.
        Some(
            file_name(config)
                .is_some_and(|name| std::fs::metadata(name).ok().is_none_or(|file| file.is_file())),
        )
    }

    async fn alter_offsets(config: &Config, offsets: &SourceOffsetChanges) -> Result<bool> {
        if file_name(config).is_none() {
            return Err(Error::failed(
                "Offsets cannot be modified if the 'file' configuration is unspecified. This is because stdin is used \
                 for input and offsets are not tracked.",
            ));
        }
        for (partition, offset) in offsets {
            let Some(offset) = offset else { continue };
            position_of(offset)?;
            if partition.get(FILENAME).is_none() {
                return Err(Error::failed("Partition objects should contain the key 'filename'"));
            }
        }
        Ok(true)
    }
}

/// The errors are Kafka's.
fn position_of(offset: &SourceOffset) -> Result<u64> {
    let wrong = |why| Error::failed(format_args!("The value for the 'position' key in the offset {why}"));
    let Some(position) = offset.get(POSITION) else {
        return Err(Error::failed("Offset objects should either be null or contain the key 'position'"));
    };
    let position = position.as_i64().ok_or_else(|| wrong("is expected to be a Long value"))?;
    position.try_into().map_err(|_| wrong("should be a non-negative value"))
}

pub struct FileSourceTask {
    config: Config,
    topic: Arc<str>,
    partition: SourcePartition,
    /// The stored offset.
    start: u64,
    /// `None` until the file exists.
    input: Option<(Input, Lines)>,
    has_warned: bool,
    idle: Idle,
}

impl SourceTask for FileSourceTask {
    async fn start(config: Config, context: SourceContext) -> Result<FileSourceTask> {
        let partition = SourcePartition::new([(FILENAME, file_name(&config))]);
        let start = context.offsets.get(&partition).await?.as_ref().map_or(Ok(0), position_of)?;
        let topic = config.string("topic").into();
        Ok(FileSourceTask {
            config,
            topic,
            partition,
            start,
            input: None,
            has_warned: false,
            idle: Idle::default(),
        })
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        let records =
            self.read().map_err(|error| error.context(format_args!("cannot read {}", self.name())))?;
        self.idle.after_poll(records.is_empty()).await;
        Ok(records)
    }
}

impl FileSourceTask {
    fn name(&self) -> &str {
        file_name(&self.config).unwrap_or("standard input")
    }

    fn read(&mut self) -> Result<Vec<SourceRecord>> {
        if self.input.is_none() {
            self.input = self.open()?;
        }
        let Some((input, lines)) = &mut self.input else { return Ok(Vec::new()) };
        let timestamp = SystemTime::now().duration_since(UNIX_EPOCH).ok().map(|time| time.as_millis() as i64);
        let (count, until) =
            (self.config.integer("batch.size").max(1) as usize, lines.read_position() + POLL_BYTES_MAX);
        let mut records = Vec::new();
        while records.len() < count
            && (records.is_empty() || lines.read_position() < until)
            && let Some(line) = lines.next(input)?
        {
            if line.is_cut {
                return Err(Error::failed(format_args!(
                    "the line at byte {} is longer than 64 MiB",
                    line.end
                )));
            }
            let record = Record { timestamp, ..Record::new(self.topic.clone(), Data::from(line.text)) };
            let offset = SourceOffset::number(POSITION, line.end as i64);
            records.push(if input.can_resume { record.at(&self.partition, offset) } else { record.into() });
        }
        if records.is_empty() && input.can_resume && input.file.metadata()?.len() < lines.read_position() {
            self.warn("is shorter than the offset. Reset the connector's offsets to read it from its start");
        }
        Ok(records)
    }

    fn open(&mut self) -> io::Result<Option<(Input, Lines)>> {
        let name = file_name(&self.config);
        let opened = match name {
            // Without this flag, opening a named pipe waits for its writer.
            Some(name) => File::options().read(true).custom_flags(OFlags::NONBLOCK.bits() as i32).open(name),
            None => io::stdin().as_fd().try_clone_to_owned().map(File::from),
        };
        if opened.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
            self.warn("does not exist. The task waits for it");
            return Ok(None);
        }
        let mut file = opened?;
        let can_resume = name.is_some() && file.metadata()?.is_file();
        let (mut head, start) = ([0; 3], if can_resume { self.start } else { 0 });
        if start > 0 {
            file.read_at(&mut head, 0)?;
            file.seek(SeekFrom::Start(start))?;
        }
        self.has_warned = false;
        Ok(Some((Input { file, can_resume }, Lines::new(&head, start, LINE_BYTES_MAX))))
    }

    fn warn(&mut self, what: &str) {
        if !std::mem::replace(&mut self.has_warned, true) {
            tracing::warn!("the file {} {what}", self.name());
        }
    }
}

/// A file, or a pipe or terminal whose reads must not block the task.
struct Input {
    file: File,
    can_resume: bool,
}

impl Read for Input {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut readable = [PollFd::new(&self.file, PollFlags::IN)];
        if !self.can_resume && poll(&mut readable, Some(&Timespec::default()))? == 0 {
            return Ok(0);
        }
        self.file.read(buffer)
    }
}
