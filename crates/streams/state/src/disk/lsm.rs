//! The storage engine fjall: one database for the process, and one keyspace for each store of each task.
//!
//! Writes reach the operating system before they return, but are not synced. A power failure loses the last writes
//! together with their checkpoint, and the changelog has them.

use std::fs;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use fjall::config::{PartitioningPolicy, PinningPolicy};
use fjall::{CompressionType, Database, Keyspace, KeyspaceCreateOptions, KvSeparationOptions, PersistMode};

use super::{Change, Disk, Engine, Span};
use crate::budget::{Budget, Share};
use crate::{Blob, Error, Result};

/// When the memtables together come near this size, those with more than an equal part of it are flushed.
const MEMTABLES_BYTES: usize = 16 << 20;
const FLUSH_BYTES_MIN: usize = 256 << 10;
/// What a row costs in a memtable beside its bytes.
const ROW_BYTES: usize = 64;
/// The least that fjall accepts. It bounds the work after a restart.
const JOURNAL_BYTES: u64 = 64 << 20;
/// A write of this size goes straight into a table file, past the journal and the memtable.
const INGESTION_BYTES: usize = 2 << 20;
/// A value of this size is kept apart from its key, so that compactions do not write it again and again.
const SEPARATE_VALUE_BYTES: u32 = 512;

#[derive(Clone)]
pub(crate) struct Lsm(Arc<Shared>);

struct Shared {
    path: PathBuf,
    block_cache_bytes: u64,
    memtables: Arc<Budget>,
    /// None until the first write, so that an application without stores on disk starts no threads.
    database: Mutex<Option<Database>>,
}

impl Lsm {
    pub fn open(path: PathBuf, block_cache_bytes: u64) -> Result<Lsm> {
        let memtables = Budget::new(MEMTABLES_BYTES);
        let lsm = Lsm(Arc::new(Shared { path, block_cache_bytes, memtables, database: Mutex::new(None) }));
        if lsm.marker().try_exists().map_err(|error| lsm.error(error))? {
            *lsm.database() = Some(lsm.open_database()?);
        }
        Ok(lsm)
    }

    /// Removes the database at the path. The marker goes first, so that a crash cannot leave half a database in use.
    pub fn destroy(path: PathBuf) -> Result<()> {
        for removed in [fs::remove_file(path.with_extension("ready")), fs::remove_dir_all(&path)] {
            match removed {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    return Err(Error::disk(path, error));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// This file says that the database is complete. fjall cannot open one whose creation was interrupted.
    fn marker(&self) -> PathBuf {
        self.0.path.with_extension("ready")
    }

    fn database(&self) -> MutexGuard<'_, Option<Database>> {
        self.0.database.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn open_database(&self) -> Result<Database> {
        // With several workers, fjall's first one spins on a whole core for as long as compactions wait.
        Database::builder(&self.0.path)
            .cache_size(self.0.block_cache_bytes)
            .max_journaling_size(JOURNAL_BYTES)
            .worker_threads(1)
            .open()
            .map_err(|error| self.error(error))
    }

    fn create_database(&self) -> Result<Database> {
        let mut slot = self.database();
        if let Some(database) = &*slot {
            return Ok(database.clone());
        }
        Lsm::destroy(self.0.path.clone())?;
        let database = self.open_database()?;
        fs::File::create(self.marker())
            .and_then(|file| file.sync_all())
            .map_err(|error| self.error(error))?;
        Ok(slot.insert(database).clone())
    }

    fn keyspace(&self, database: Database, name: &str) -> Result<(Database, Keyspace)> {
        // Filters and indexes are read in parts through the block cache, so memory does not grow with the data.
        // `Tree::write` decides when a memtable is flushed. fjall would ask again at each write, and a single worker
        // blocks for ever if these requests fill its queue.
        let options = || {
            let separation = KvSeparationOptions::default().separation_threshold(SEPARATE_VALUE_BYTES);
            KeyspaceCreateOptions::default()
                .with_kv_separation(Some(separation.compression(CompressionType::None)))
                .max_memtable_size(u64::MAX)
                .filter_block_partitioning_policy(PartitioningPolicy::new([false, true]))
                .index_block_partitioning_policy(PartitioningPolicy::new([false, true]))
                .index_block_pinning_policy(PinningPolicy::new([true, false]))
        };
        let keyspace = database.keyspace(name, options).map_err(|error| self.error(error))?;
        Ok((database, keyspace))
    }

    fn existing(&self, name: &str) -> Result<Option<(Database, Keyspace)>> {
        let database = self.database().clone().filter(|database| database.keyspace_exists(name));
        database.map(|database| self.keyspace(database, name)).transpose()
    }

    fn error(&self, error: impl ToString) -> Error {
        Error::disk(&self.0.path, error)
    }
}

impl Engine for Lsm {
    fn open(&self, name: &str) -> Result<Box<dyn Disk>> {
        if name.len() > usize::from(u8::MAX) {
            return Err(self.error(format!("the store name in {name} is too long for a store on disk")));
        }
        let memtable = Share::new(&self.0.memtables);
        Ok(Box::new(Tree { opened: self.existing(name)?, memtable, name: name.into(), lsm: self.clone() }))
    }

    fn names(&self) -> Vec<String> {
        self.database().iter().flat_map(Database::list_keyspace_names).map(|name| name.to_string()).collect()
    }

    fn remove(&self, name: &str) -> Result<()> {
        let Some((database, keyspace)) = self.existing(name)? else { return Ok(()) };
        database.delete_keyspace(keyspace).map_err(|error| self.error(error))
    }
}

struct Tree {
    opened: Option<(Database, Keyspace)>,
    /// The rows that went through the journal since the last flush.
    memtable: Share,
    name: String,
    lsm: Lsm,
}

impl Disk for Tree {
    fn get(&self, key: &[u8]) -> Result<Option<Blob>> {
        let Some((_, keyspace)) = &self.opened else { return Ok(None) };
        keyspace.get(key).map_err(|error| self.lsm.error(error))
    }

    fn scan(&self, span: &Span, rows_max: usize) -> Result<Vec<(Blob, Blob)>> {
        let Some((_, keyspace)) = &self.opened else { return Ok(Vec::new()) };
        let mut rows = keyspace.range(span.start.as_slice()..span.end.as_slice());
        std::iter::from_fn(|| if span.is_backward { rows.next_back() } else { rows.next() })
            .take(rows_max)
            .map(|row| row.into_inner().map_err(|error| self.lsm.error(error)))
            .collect()
    }

    fn write(&mut self, rows: &[Change]) -> Result<()> {
        let (database, keyspace) = match &self.opened {
            Some(opened) => opened,
            None => self.opened.insert(self.lsm.keyspace(self.lsm.create_database()?, &self.name)?),
        };
        let bytes: usize =
            rows.iter().map(|(key, value)| key.len() + value.map_or(0, |value| value.len())).sum();
        if bytes >= INGESTION_BYTES {
            self.memtable.clear();
            return ingest(keyspace, rows).map_err(|error| self.lsm.error(error));
        }
        self.memtable.exchange(0, bytes + rows.len() * ROW_BYTES);
        journal(database, keyspace, rows).map_err(|error| self.lsm.error(error))?;
        if self.memtable.bytes() >= FLUSH_BYTES_MIN && self.memtable.crowds_others() {
            self.memtable.clear();
            keyspace.rotate_memtable().map_err(|error| self.lsm.error(error))?;
        }
        Ok(())
    }

    fn bytes(&self) -> u64 {
        self.opened.as_ref().map_or(0, |(_, keyspace)| keyspace.disk_space())
    }
}

fn journal(database: &Database, keyspace: &Keyspace, rows: &[Change]) -> fjall::Result<()> {
    let mut batch = database.batch().durability(Some(PersistMode::Buffer));
    for &(key, value) in rows {
        match value {
            Some(value) => batch.insert(keyspace, key.clone(), value.clone()),
            None => batch.remove(keyspace, key.clone()),
        }
    }
    batch.commit()
}

/// This also flushes the memtable.
fn ingest(keyspace: &Keyspace, rows: &[Change]) -> fjall::Result<()> {
    let mut ingestion = keyspace.start_ingestion()?;
    // A clone counts a reference in the value's memory. Made here, it loads that memory just before it is copied.
    for (key, value) in sorted(rows) {
        match value {
            Some(value) => ingestion.write(key.clone(), value.clone())?,
            None => ingestion.write_tombstone(key.clone())?,
        }
    }
    ingestion.finish()
}

/// Compares the first bytes of the keys as numbers, so that most comparisons follow no pointer.
fn sorted<'a>(rows: &[Change<'a>]) -> impl Iterator<Item = Change<'a>> + use<'a> {
    let prefix = |key: &[u8]| {
        let mut bytes = [0; 16];
        let length = key.len().min(bytes.len());
        bytes[..length].copy_from_slice(&key[..length]);
        u128::from_be_bytes(bytes)
    };
    let mut rows = Vec::from_iter(rows.iter().map(|&(key, value)| (prefix(key), key, value)));
    rows.sort_unstable_by_key(|&(prefix, key, _)| (prefix, key));
    rows.into_iter().map(|(_, key, value)| (key, value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_sorted_as_bytes() {
        let mut random = platform::Random::new(1);
        // Zeros, because they also fill the prefix of a short key.
        let mut key = || (0..random.below(24)).map(|_| u8::from(random.one_in(12)) * 255).collect::<Blob>();
        let mut keys = Vec::from_iter((0..2000).map(|_| key()));
        let rows = Vec::from_iter(keys.iter().map(|key| (key, None)));
        let found = Vec::from_iter(sorted(&rows).map(|(key, _)| key.clone()));
        keys.sort_by_key(|key| key.to_vec());
        assert_eq!(found, keys);
    }
}
