//! One place with offsets of sources: the file of a standalone worker, or a topic.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use client::{Bytes, ConsumerRecord};
use tokio::sync::OnceCell;

use super::table::OffsetTable;
use super::{ConnectorOffset, java_file};
use crate::metrics::now_ms;
use crate::topic_log::LogClients;
use crate::worker::Shared;
use crate::worker_settings::OffsetStorage;
use crate::{Error, InternalTopic, TopicLog, WorkerSettings, lock};

#[derive(Clone)]
pub struct Store {
    pub table: Arc<Mutex<OffsetTable>>,
    place: Place,
}

#[derive(Clone)]
enum Place {
    File(Arc<Path>),
    Topic(TopicLog),
}

/// The worker's own store. A topic is opened at its first use, on the worker's thread.
pub struct WorkerOffsets(OnceCell<Store>);

impl WorkerOffsets {
    pub fn new(settings: &WorkerSettings) -> Result<WorkerOffsets, Error> {
        let file = match &settings.offset_storage {
            OffsetStorage::File(path) => Some(Store::open_file(path)?),
            OffsetStorage::Topic(_) => None,
        };
        Ok(WorkerOffsets(OnceCell::new_with(file)))
    }

    pub async fn store(&self, shared: &Shared) -> Result<&Store, Error> {
        let open = || async {
            let settings = shared.settings.clone();
            let opening = shared.background.runtime.spawn(async move {
                crate::clients::hide_in_warnings(&settings.secrets);
                match &settings.offset_storage {
                    OffsetStorage::File(path) => Store::open_file(path),
                    OffsetStorage::Topic(topic) => {
                        Store::open_topic(LogClients::of_worker(&settings, topic), topic).await
                    }
                }
            });
            opening.await.map_err(|error| Error::Failed(error.to_string()))?
        };
        self.0.get_or_try_init(open).await.map_err(|error| shared.settings.secrets.scrub_error(error))
    }
}

impl Store {
    /// Writes the file once, so that a folder that is missing or read-only is found before a task has sent records.
    fn open_file(path: &Path) -> Result<Store, Error> {
        let refused = |why: &dyn std::fmt::Display| {
            Error::Invalid(format!("Could not use {} as offset.storage.file.filename: {why}", path.display()))
        };
        let bytes = match fs::metadata(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Ok(found) if !found.is_file() => return Err(refused(&"it is not a regular file")),
            _ => fs::read(path).map_err(|error| refused(&error))?,
        };
        let damaged =
            "it is damaged, or is no offsets file. If you remove it, all sources start from their beginning.";
        let mut table = OffsetTable::default();
        for (key, value) in java_file::decode(&bytes).ok_or_else(|| refused(&damaged))? {
            table.apply(&key, Some(&value), 0);
        }
        // A rename would replace a link instead of its target.
        let path =
            fs::canonicalize(path).or_else(|_| std::path::absolute(path)).map_err(|error| refused(&error))?;
        let written = replace(&path, &java_file::encode(&table.entries()));
        written.map_err(|error| {
            refused(&format_args!("{error}. The worker must be able to create files in its directory."))
        })?;
        Ok(Store { table: Arc::new(Mutex::new(table)), place: Place::File(path.into()) })
    }

    pub async fn open_topic(clients: LogClients, topic: &InternalTopic) -> Result<Store, Error> {
        let table: Arc<Mutex<OffsetTable>> = Arc::default();
        let filled = Arc::clone(&table);
        let on_record = move |record: ConsumerRecord| {
            lock(&filled).apply(&record.key.unwrap_or_default(), record.value.as_deref(), record.timestamp);
        };
        Ok(Store {
            table,
            place: Place::Topic(TopicLog::open_with(clients, topic, Box::new(on_record)).await?),
        })
    }

    /// Afterwards the table has everything that was written before.
    pub async fn refresh(&self) -> Result<(), Error> {
        match &self.place {
            Place::File(_) => Ok(()),
            Place::Topic(log) => log.read_to_end().await,
        }
    }

    pub fn records(&self, connector: &str, changes: &[ConnectorOffset]) -> Vec<(Bytes, Option<Bytes>)> {
        let table = lock(&self.table);
        changes
            .iter()
            .flat_map(|one| table.records(connector, one.partition.as_ref(), one.offset.as_ref()))
            .collect()
    }

    /// The write begins with the call. The future ends when the offsets are durable.
    pub fn write(
        &self,
        connector: &str,
        changes: &[ConnectorOffset],
    ) -> impl Future<Output = Result<(), Error>> + use<> {
        let records = self.records(connector, changes);
        let queued = match &self.place {
            Place::Topic(log) => Ok(records.into_iter().map(|(key, value)| log.write(key, value)).collect()),
            Place::File(_) if records.is_empty() => Ok(Vec::new()),
            Place::File(path) => {
                let mut table = lock(&self.table);
                records.iter().for_each(|(key, value)| table.apply(key, value.as_deref(), now_ms()));
                let written = replace(path, &java_file::encode(&table.entries())).map(|()| Vec::new());
                written.map_err(|error| Error::Failed(format!("Could not write {}: {error}", path.display())))
            }
        };
        async {
            for write in queued? {
                write.await?;
            }
            Ok(())
        }
    }
}

/// After a crash the file has its old content or its new one.
fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    replace_with_mode(path, bytes, 0o666)
}

/// Replaces a file so that a crash leaves its old content or its new one. Only its owner may read a new file.
pub fn replace_private_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    replace_with_mode(&std::path::absolute(path)?, bytes, 0o600)
}

fn replace_with_mode(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    let mut temporary = PathBuf::from(path).into_os_string();
    temporary.push(".new");
    // `create_new` follows no link that another user has put into a shared folder such as `/tmp`.
    let _ = fs::remove_file(&temporary);
    let mut file = File::options().write(true).create_new(true).mode(mode).open(&temporary)?;
    if let Ok(old) = fs::metadata(path) {
        file.set_permissions(old.permissions())?;
    }
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    path.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
}
