//! Appends a line for each record to a file, or to standard output. Offsets are committed only after the file is synced.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;

use connect_api::{
    Config, ConfigDef, Error, Health, KAFKA_VERSION, Key, Result, SinkConnector, SinkContext,
    SinkOffsetChanges, SinkRecord, SinkTask, Value,
};
use connect_converters::times;

use super::file_name;

/// Appends the values of topics to a file.
#[derive(Default)]
pub struct FileSink;

impl SinkConnector for FileSink {
    const CLASS: &'static str = "org.apache.kafka.connect.file.FileStreamSinkConnector";
    const TASK_CLASS: &'static str = "org.apache.kafka.connect.file.FileStreamSinkTask";
    const VERSION: &'static str = KAFKA_VERSION;
    type Task = FileSinkTask;

    fn config_def() -> ConfigDef {
        let doc = "The file to append to. Without it, the lines go to standard output.";
        ConfigDef::new().key(Key::string("file").optional().high().doc(doc))
    }

    async fn alter_offsets(_: &Config, _: &SinkOffsetChanges) -> Result<bool> {
        Ok(true)
    }
}

pub struct FileSinkTask {
    config: Config,
    /// `None` stands for standard output.
    file: Option<File>,
    buffer: Vec<u8>,
    needs_sync: bool,
    /// A write or a sync has failed. A later sync could succeed without the data, so the task must start again.
    failure: Option<Error>,
    health: Health,
}

impl SinkTask for FileSinkTask {
    async fn start(config: Config, context: SinkContext) -> Result<FileSinkTask> {
        let file = file_name(&config).map(|name| {
            open(Path::new(name)).map_err(|error| {
                Error::failed(format_args!("Couldn't find or create file '{name}': {error}"))
            })
        });
        Ok(FileSinkTask {
            file: file.transpose()?,
            config,
            buffer: Vec::new(),
            needs_sync: false,
            failure: None,
            health: context.health().clone(),
        })
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        if !records.is_empty() {
            let followed = self.follow_name();
            self.check(followed)?;
        }
        self.buffer.clear();
        for record in records {
            match &record.record.value.value {
                Value::String(text) => self.buffer.extend_from_slice(text.as_bytes_ref()),
                other => self.buffer.extend(times::text(other, &self.health).bytes()),
            }
            self.buffer.push(b'\n');
        }
        self.needs_sync |= !records.is_empty();
        let written = match &self.file {
            Some(file) => while_locked(file, |mut file| file.write_all(&self.buffer)),
            None => io::stdout().lock().write_all(&self.buffer),
        };
        self.check(written)
    }

    async fn flush(&mut self) -> Result<()> {
        let synced = match &self.file {
            Some(file) if std::mem::take(&mut self.needs_sync) && file.metadata()?.is_file() => {
                file.sync_data()
            }
            Some(_) => Ok(()),
            None => io::stdout().flush(),
        };
        self.check(synced)
    }
}

impl FileSinkTask {
    /// Opens the name again if the file was renamed or deleted. Lines in a deleted file would be lost without an error.
    fn follow_name(&mut self) -> io::Result<()> {
        let (Some(file), Some(name)) = (&self.file, file_name(&self.config)) else { return Ok(()) };
        let own = file.metadata()?;
        let has_moved = match std::fs::metadata(name) {
            Ok(named) => (named.dev(), named.ino()) != (own.dev(), own.ino()),
            Err(error) => error.kind() == io::ErrorKind::NotFound,
        };
        if !has_moved || !own.is_file() {
            return Ok(());
        }
        if own.nlink() == 0 {
            let text = format!(
                "{name} was deleted or replaced. To write its lines again, reset the connector's offsets."
            );
            self.health.count_loss("deleted", 1, text);
        }
        file.sync_data()?;
        self.file = Some(open(Path::new(name))?);
        Ok(())
    }

    fn check(&mut self, result: io::Result<()>) -> Result<()> {
        if let Err(error) = result {
            let name = file_name(&self.config).unwrap_or("standard output");
            self.failure = Some(Error::failed(format_args!("cannot write to {name}: {error}")));
        }
        self.failure.clone().map_or(Ok(()), Err)
    }
}

/// Opens the file, and ends a last line that a crash has left unfinished.
fn open(path: &Path) -> io::Result<File> {
    let is_new = !path.exists();
    let file = File::options().append(true).create(true).open(path)?;
    if is_new {
        let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
        File::open(folder.unwrap_or(Path::new(".")))?.sync_all()?;
    }
    while_locked(&file, |mut file| {
        let mut last = *b"\n";
        // A file that may only be written stays as it is.
        if let Some(at) = file.metadata()?.len().checked_sub(1)
            && let Ok(reader) = File::open(path)
        {
            reader.read_at(&mut last, at)?;
        }
        if last == *b"\n" { Ok(()) } else { file.write_all(b"\n") }
    })?;
    Ok(file)
}

/// Keeps the lines of several tasks apart. A file system without locks still appends each write whole.
fn while_locked(file: &File, work: impl FnOnce(&File) -> io::Result<()>) -> io::Result<()> {
    let is_locked = file.lock().is_ok();
    let result = work(file);
    if is_locked {
        file.unlock()?;
    }
    result
}
