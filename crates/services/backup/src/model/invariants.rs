//! What must hold of the bucket after every step.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::TryStreamExt;
use records::Batches;

use super::partition::{Entry, entries};
use super::world::{COMPACTED, World, block_on};
use crate::manifest::{Manifest, PartitionBackup, PartitionId};
use crate::repository::Repository;
use crate::{keys, verify};

#[derive(Default)]
pub struct Checker {
    pub newest: Option<Arc<Manifest>>,
    /// The keys that each kept backup needs.
    needed: BTreeMap<u64, BTreeSet<String>>,
    object_count: usize,
}

impl Checker {
    pub fn needed_keys(&self) -> BTreeSet<String> {
        self.needed.values().flatten().cloned().collect()
    }

    /// Every kept backup has its objects, and a new one is a prefix of each partition.
    pub fn check(&mut self, world: &World) -> Result<(), String> {
        let count = world.0.borrow().objects.len();
        if std::mem::replace(&mut self.object_count, count) == count {
            return Ok(());
        }
        let had_faults = std::mem::take(&mut world.0.borrow_mut().has_faults);
        let repository = Repository { bucket: world.clone(), key: None };
        let newest = block_on(repository.newest(self.newest.clone())).map_err(|error| error.to_string())?;
        if let Some(manifest) = newest.filter(|newest| !self.needed.contains_key(&newest.summary.number)) {
            let objects = manifest.partitions.values().flat_map(PartitionBackup::objects).map(keys::data);
            let number = manifest.summary.number;
            self.needed.insert(number, objects.chain([keys::manifest(number)]).collect());
            self.needed.retain(|number, _| manifest.kept().any(|kept| kept.number == *number));
            for (id, backup) in &manifest.partitions {
                let checked = check_partition(&repository, &manifest, *id, backup);
                checked
                    .map_err(|problem| format!("backup {number}, {}: {problem}", manifest.name_of(*id)))?;
            }
            if manifest.summary.is_consistent {
                world
                    .0
                    .borrow()
                    .check_commits(&manifest)
                    .map_err(|problem| format!("backup {number}: {problem}"))?;
            }
            self.newest = Some(manifest);
        }
        let mut state = world.0.borrow_mut();
        state.has_faults = had_faults;
        match self.needed.values().flatten().find(|key| !state.objects.contains_key(*key)) {
            Some(key) => Err(format!("a kept backup needs {key}")),
            None => Ok(()),
        }
    }
}

fn check_partition(
    repository: &Repository<World>,
    manifest: &Manifest,
    PartitionId(id): PartitionId,
    backup: &PartitionBackup,
) -> Result<(), String> {
    let copy = &backup.copy;
    if copy.lost().next().is_some() {
        return backup
            .problem
            .as_ref()
            .map(drop)
            .ok_or("the copy lacks records, but counts as complete".into());
    }
    let extents: Vec<_> =
        block_on(verify::read(repository, copy).try_collect()).map_err(|error| error.to_string())?;
    let batches = extents.iter().flat_map(|(_, bytes)| Batches::new(bytes).flatten());
    let found: Vec<Entry> =
        batches.flat_map(|batch| entries(&batch)).filter(|entry| entry.0 >= copy.start_offset).collect();
    let state = repository.bucket.0.borrow();
    let (name, partitions) =
        state.topics.get(&id.topic_id).or(state.deleted_topics.get(&id.topic_id)).unwrap();
    let partition = &partitions[id.partition as usize];
    if copy.start_offset > partition.start_offset {
        return Err("the copy lacks the start of the log".to_owned());
    }
    if backup.problem.is_none() && backup.as_of_ms != Some(manifest.summary.time_ms) {
        return Err("the copy is old, but counts as complete".to_owned());
    }
    let is_prefix = |history: &Vec<(Entry, i64)>| {
        let end = copy.end_offset() as usize;
        let Some(prefix) = history.get(copy.start_offset as usize..end) else { return false };
        let prefix: Vec<Entry> = prefix.iter().map(|(entry, _)| *entry).collect();
        let is_current = history.get(end).is_none_or(|(_, time_ms)| Some(*time_ms) >= backup.as_of_ms);
        let is_equal = match *name {
            COMPACTED => {
                found.iter().all(|entry| history[entry.0 as usize].0 == *entry)
                    && latest(&found) == latest(&prefix)
            }
            _ => found == prefix,
        };
        is_current && is_equal
    };
    match partition.lost_histories.iter().chain([&partition.history]).any(is_prefix) {
        true => Ok(()),
        false => Err(format!("the copy up to {} is no prefix of the log at its time", copy.end_offset())),
    }
}

fn latest(entries: &[Entry]) -> BTreeMap<u8, u64> {
    let all: BTreeMap<_, _> = entries.iter().map(|(_, key, value)| (*key, *value)).collect();
    all.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}
