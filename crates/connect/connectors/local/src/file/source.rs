//! Reads the lines of one file, or of standard input. The offset is the byte position in the file.

use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use connect_api::{
    Config, ConfigDef, Data, Error, Health, KAFKA_VERSION, Key, Record, Result, SourceConnector,
    SourceContext, SourceOffset, SourceOffsetChanges, SourcePartition, SourceRecord, SourceTask,
};

use super::file_name;
use super::input::{HEAD, Input};
use crate::encoding::{self, Decoder};
use crate::idle::Idle;
use crate::lines::Line;

const FILENAME: &str = "filename";
const POSITION: &str = "position";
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
            .embed("", &encoding::file_keys())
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
    stored: Option<SourceOffset>,
    /// The position in `stored`.
    start: u64,
    /// `None` until the file exists.
    input: Option<Input>,
    decoder: Decoder,
    health: Health,
    idle: Idle,
}

impl SourceTask for FileSourceTask {
    async fn start(config: Config, context: SourceContext) -> Result<FileSourceTask> {
        let partition = SourcePartition::new([(FILENAME, file_name(&config))]);
        let stored = context.offsets.get(&partition).await?;
        let start = stored.as_ref().map_or(Ok(0), position_of)?;
        let topic = config.string("topic").into();
        Ok(FileSourceTask {
            decoder: Decoder::for_files(&config, context.health()),
            health: context.health().clone(),
            config,
            topic,
            partition,
            stored,
            start,
            input: None,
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
            self.input = Input::open(file_name(&self.config), self.start, &self.decoder, &self.health)?;
            if let (Some(input), Some(stored)) = (&mut self.input, &self.stored) {
                input.check_head(stored)?;
            }
            if self.input.is_some() {
                self.health.clear_warning("missing");
            } else {
                let name = self.name();
                self.health
                    .warn("missing", format_args!("The file {name} does not exist. The task waits for it."));
            }
        }
        let Some(input) = &mut self.input else { return Ok(Vec::new()) };
        let lines = read_lines(input, self.config.integer("batch.size").max(1) as usize)?;
        let can_resume = input.can_resume();
        let identity_of = |head| HEAD.add(&SourceOffset::number(POSITION, 0), head).with_number(POSITION, 0);
        let identity = identity_of(input.head());
        let timestamp = SystemTime::now().duration_since(UNIX_EPOCH).ok().map(|time| time.as_millis() as i64);
        let record = |line: Line| {
            let record = Record { timestamp, ..Record::new(self.topic.clone(), Data::from(line.text)) };
            // The bytes after the offset may change without harm.
            let partial = input.head().get(..line.end as usize).map(identity_of);
            let offset = partial.as_ref().unwrap_or(&identity).with_number(POSITION, line.end as i64);
            if can_resume { record.at(&self.partition, offset) } else { record.into() }
        };
        Ok(lines.into_iter().map(record).collect())
    }
}

fn read_lines(input: &mut Input, count: usize) -> Result<Vec<Line>> {
    if let Some(line) = input.follow_truncation()? {
        return Ok(vec![line]);
    }
    let until = input.read_position() + POLL_BYTES_MAX;
    let mut lines = Vec::new();
    while lines.len() < count
        && (lines.is_empty() || input.read_position() < until)
        && let Some(line) = input.next()?
    {
        if line.is_cut {
            return Err(Error::failed(format_args!("the line at byte {} is longer than 64 MiB", line.end)));
        }
        lines.push(line);
    }
    if lines.is_empty() {
        lines.extend(input.follow_rename()?);
    }
    Ok(lines)
}
