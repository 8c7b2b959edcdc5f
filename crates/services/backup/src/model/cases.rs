//! Random runs of the model, and cases in which an operator or a store does harm.

use std::path::Path;
use std::sync::Arc;

use platform::{FileSystem, MemoryFileSystem, Random};
use storage::LogDirectory;
use testkit::fuzzing::{each_seed, mutate};
use types::{Offset, Uuid};

use super::invariants::Checker;
use super::world::{COMPACTED, INTERVAL_MS, NAMED_OFFSETS, NODES, Task, World, advance, block_on};
use crate::manifest::{Manifest, PartitionId};
use crate::repository::{Repository, decode};
use crate::restore::{Directories, Found, Options, Plan};
use crate::snapshot::{GROUPS_TOPIC, SCHEMAS_TOPIC, SHARES_TOPIC, TRANSACTIONS_TOPIC};
use crate::{EncryptionKey, Error, keys};

const STEP_MS: i64 = 4;
const DAY_MS: i64 = 86_400_000;

pub struct Run {
    pub world: World,
    random: Random,
    /// The node, its writer, and the time until which that stalls. A node can have a former writer that still runs.
    writers: Vec<(i32, Task, i64)>,
    checker: Checker,
}

impl Run {
    fn new(random: &mut Random) -> Run {
        let world = World::new(random.fork());
        let writers = (0..NODES).map(|node| (node, world.writer(node), 0)).collect();
        Run { world, random: random.fork(), writers, checker: Checker::default() }
    }

    /// No backup expires in this run.
    pub fn with_long_retention(seed: u64) -> Run {
        let mut run = Run::new(&mut Random::new(seed));
        run.world.0.borrow_mut().retention_ms = 7 * DAY_MS;
        run.writers = (0..NODES).map(|node| (node, run.world.writer(node), 0)).collect();
        run
    }

    pub fn restart_writers(&mut self) {
        self.writers = (0..NODES).map(|node| (node, self.world.writer(node), 0)).collect();
    }

    pub fn repository(&self) -> Repository<World> {
        Repository { bucket: self.world.clone(), key: None }
    }

    pub fn pass(&mut self, ms: i64) -> Result<(), String> {
        for _ in 0..ms / STEP_MS {
            self.world.0.borrow_mut().now_ms += STEP_MS;
            self.change_logs();
            if self.world.0.borrow().has_faults {
                self.inject_fault();
            }
            let index = self.random.below(self.writers.len() as u64) as usize;
            let (_, task, stalled_until_ms) = &mut self.writers[index];
            if *stalled_until_ms <= self.world.0.borrow().now_ms {
                advance(task);
            }
            self.checker.check(&self.world)?;
        }
        Ok(())
    }

    fn change_logs(&mut self) {
        let random = &mut self.random;
        let state = &mut *self.world.0.borrow_mut();
        state.advance_commits(random);
        let index = random.below(state.topics.len() as u64) as usize;
        let (name, partitions) = state.topics.values_mut().nth(index).unwrap();
        let index = random.below(partitions.len() as u64) as usize;
        let partition = &mut partitions[index];
        match random.below(2000) {
            0..200 => partition.append(state.now_ms, random),
            200..212 if *name == COMPACTED => partition.compact(false),
            200..203 if *name != "damaged" => {
                partition.delete_before(random.below(partition.end_offset() as u64 + 1) as i64)
            }
            212..216 if state.has_faults => partition.elect(random.below(NODES as u64 + 1) as i32 - 1),
            216..218 if state.has_faults => partition.lose(random.below(12)),
            218..260 if partition.leader < 0 => partition.elect(0),
            _ => {}
        }
    }

    fn inject_fault(&mut self) {
        let index = self.random.below(self.writers.len() as u64) as usize;
        let node = self.writers[index].0;
        let now_ms = self.world.0.borrow().now_ms;
        match self.random.below(6000) {
            0..3 => self.writers[index] = (node, self.world.writer(node), 0),
            3..6 if self.writers.len() < 4 => {
                self.writers[index].2 = now_ms + self.random.below(20 * INTERVAL_MS as u64) as i64;
                self.writers.push((node, self.world.writer(node), 0));
            }
            6 => self.long_outage(),
            7 => {
                let state = &mut *self.world.0.borrow_mut();
                let plain = state.topics.extract_if(.., |_, (name, _)| *name == "plain");
                state.deleted_topics.extend(plain);
                state.create_topic("plain", 3);
            }
            8..20 => {
                let state = &mut *self.world.0.borrow_mut();
                if !state.late_writes.is_empty() {
                    let write = state
                        .late_writes
                        .swap_remove(self.random.below(state.late_writes.len() as u64) as usize);
                    state.write(write);
                }
            }
            _ => {}
        }
    }

    /// The cleaner removes tombstones that no backup has seen.
    fn long_outage(&mut self) {
        self.writers = (0..NODES).map(|node| (node, self.world.writer(node), 0)).collect();
        let state = &mut *self.world.0.borrow_mut();
        for (_, partitions) in state.topics.values_mut().filter(|(name, _)| *name == COMPACTED) {
            for partition in partitions {
                for _ in 0..10 {
                    partition.append(state.now_ms, &mut self.random);
                }
                partition.pin = None;
                partition.compact(true);
            }
        }
        state.now_ms += 2 * DAY_MS;
    }

    /// Runs until a backup that begins from now on is complete.
    pub fn complete_backup(&mut self) -> Result<Arc<Manifest>, String> {
        let now_ms = self.world.0.borrow().now_ms;
        for _ in 0..1000 {
            self.pass(INTERVAL_MS / 10)?;
            let newest = self.checker.newest.clone();
            if let Some(newest) =
                newest.filter(|one| one.summary.is_complete() && one.summary.time_ms >= now_ms)
            {
                return Ok(newest);
            }
        }
        Err(format!("no complete backup: {:?}", self.failures().last()))
    }

    pub fn failures(&self) -> Vec<String> {
        self.world.0.borrow().statuses.iter().flat_map(|status| status.failures.clone()).collect()
    }

    /// Goes on after the bucket was changed from outside.
    pub fn restart_checker(&mut self) {
        self.checker = Checker::default();
    }

    pub fn pass_unchecked(&mut self, ms: i64) {
        for _ in 0..ms / STEP_MS {
            self.world.0.borrow_mut().now_ms += STEP_MS;
            for (_, task, _) in &mut self.writers {
                advance(task);
            }
        }
    }
}

fn run_with_faults(random: &mut Random) -> Result<(), String> {
    let mut run = Run::new(random);
    run.world.0.borrow_mut().create_topic(TRANSACTIONS_TOPIC, 2);
    run.world.0.borrow_mut().has_faults = true;
    run.pass(40 * INTERVAL_MS)?;
    run.world.0.borrow_mut().has_faults = false;
    // One node that shares its turns with former writers is too slow to copy all partitions.
    for (_, partitions) in run.world.0.borrow_mut().topics.values_mut() {
        for (index, partition) in (0..).zip(partitions) {
            partition.elect(index % NODES);
        }
    }
    let first = run.complete_backup()?.summary.number;
    while run.complete_backup()?.kept().any(|kept| kept.number <= first) {}
    if !(0..10).any(|_| run.complete_backup().unwrap().summary.is_consistent) {
        return Err("no backup is consistent".to_owned());
    }
    // Nothing stays forever, also not what failed rounds have left. The next round begins with a sweep.
    let named = run.checker.needed_keys();
    run.complete_backup()?;
    let state = run.world.0.borrow();
    match state
        .objects
        .keys()
        .find(|key| keys::number_of(key).is_some_and(|number| number < first) && !named.contains(*key))
    {
        Some(key) if run.writers.iter().all(|(.., until_ms)| *until_ms == 0) => {
            Err(format!("{key} is never deleted"))
        }
        _ => Ok(()),
    }
}

#[test]
fn fuzz_every_kept_backup_is_a_restorable_prefix() {
    each_seed(4, |random| run_with_faults(random).unwrap());
}

#[test]
fn another_cluster_with_the_same_id_changes_nothing() {
    let mut run = Run::new(&mut Random::new(1));
    run.complete_backup().unwrap();
    let before = run.world.0.borrow().objects.clone();
    run.world.0.borrow_mut().identity = Uuid([8; 16]);
    run.writers = vec![(0, run.world.writer(0), 0)];
    run.pass(10 * INTERVAL_MS).unwrap();
    assert_eq!(run.world.0.borrow().objects, before);
    assert!(run.failures().last().unwrap().contains("belong to an earlier cluster with the same id"));
    assert_eq!(run.world.0.borrow().statuses.last().unwrap().newest, None);
}

#[test]
fn a_store_that_ignores_conditions_is_refused() {
    let mut run = Run::new(&mut Random::new(2));
    run.world.0.borrow_mut().ignores_conditions = true;
    run.pass(3 * INTERVAL_MS).unwrap();
    assert_eq!(run.world.0.borrow().objects.keys().collect::<Vec<_>>(), [keys::CONDITION_CHECK]);
    assert!(run.failures()[0].contains("ignores conditional writes"));
}

#[test]
fn lost_manifests_do_not_empty_the_bucket() {
    let mut run = Run::new(&mut Random::new(3));
    while run.complete_backup().unwrap().summary.number < 4 {}
    run.world.0.borrow_mut().objects.retain(|key, _| !key.starts_with(keys::BACKUPS));
    run.writers = vec![(0, run.world.writer(0), 0)];
    let before = run.world.0.borrow().objects.clone();
    run.pass_unchecked(20 * INTERVAL_MS);
    assert!(before.keys().all(|key| run.world.0.borrow().objects.contains_key(key)));
    assert!(run.failures().last().unwrap().contains("none of their manifests"));
    assert_eq!(run.world.0.borrow().statuses.last().unwrap().newest, None);
}

#[test]
fn objects_that_a_lifecycle_rule_has_deleted_are_copied_again() {
    let mut run = Run::new(&mut Random::new(4));
    while run.complete_backup().unwrap().summary.number < 3 {}
    run.world.0.borrow_mut().objects.retain(|key, _| !key.starts_with(keys::DATA));
    run.pass_unchecked(4 * INTERVAL_MS);
    assert!(run.failures().iter().any(|failure| failure.contains("lifecycle rule")));
    run.restart_checker();
    assert!(run.complete_backup().unwrap().summary.bytes > 0);
}

#[test]
fn a_partition_without_a_leader_holds_up_no_other() {
    let mut run = Run::new(&mut Random::new(5));
    let complete = run.complete_backup().unwrap().summary;
    run.world.0.borrow_mut().topics.values_mut().find(|(name, _)| *name == "plain").unwrap().1[0].elect(-1);
    run.pass_unchecked(20 * INTERVAL_MS);
    let newest = block_on(Repository { bucket: run.world.clone(), key: None }.backup(None)).unwrap();
    assert!(newest.summary.number > complete.number + 3);
    assert_eq!(newest.summary.partitions_behind, 1);
    assert!(newest.kept().any(|kept| *kept == complete), "the last complete backup does not expire");
    assert_eq!(
        run.world.0.borrow().statuses.last().unwrap().newest.as_ref().unwrap().complete_ms,
        Some(complete.time_ms)
    );
    assert!(run.failures().last().unwrap().contains("the partition has no leader"));
}

#[test]
fn a_restore_continues_after_failures_and_refuses_other_data() {
    let mut run = Run::new(&mut Random::new(6));
    run.pass(15 * INTERVAL_MS).unwrap();
    let manifest = run.complete_backup().unwrap();
    let options = |id: &str| Options { brokers: vec![id.parse().unwrap()], ..Options::default() };
    let plan = Plan::new(Arc::clone(&manifest), options("1")).unwrap();
    let file_system: Arc<dyn FileSystem> = Arc::new(MemoryFileSystem::new(0));
    let all = vec!["/a".into(), "/b".into()];
    let directories = Directories {
        file_system,
        for_logs: all.clone(),
        all,
        node_id: 1,
        node_properties: Default::default(),
    };
    let repository = Repository { bucket: run.world.clone(), key: None };
    let restore = |format| block_on(directories.restore(&repository, &plan, &|_| {}, || format));
    let last =
        plan.partitions.values().filter_map(|planned| planned.copy.extents.last()).next_back().unwrap();
    let key = keys::data(last.object);
    let hidden = run.world.0.borrow_mut().objects.remove(&key).unwrap();
    assert_eq!(restore(Ok(())), Err(Error::damaged(&key, "is missing")));
    assert_eq!(directories.inspect(&plan), Ok(Found::Interrupted));
    assert!(directories.inspect(&Plan::new(manifest, options("1:a")).unwrap()).is_err());
    run.world.0.borrow_mut().objects.insert(key, hidden);
    assert!(restore(Err(Error::Disk(String::new()))).is_err());
    // Finished logs are not downloaded again.
    run.world.0.borrow_mut().objects.clear();
    restore(Ok(())).unwrap();
    for (path, replicas) in ["/a", "/b"].into_iter().zip(directories.replicas(&plan)) {
        let directory = LogDirectory::open(Arc::clone(&directories.file_system), Path::new(path)).unwrap();
        let checkpoints = directory.read_checkpoints().unwrap();
        let found = directory.partitions().unwrap();
        assert_eq!(found.len(), replicas.len());
        for one in found {
            let log = directory.open_log(&one, Arc::default(), &checkpoints, false, 0).unwrap().0;
            let expected = plan.partitions[&one.partition].offsets();
            assert_eq!(log.start_offset().0..log.end_offset().0, expected);
            assert_eq!(checkpoints.high_watermarks[&one.partition], Offset(expected.end));
        }
    }
}

#[test]
fn fuzz_a_damaged_manifest_is_an_error() {
    let manifest = Run::new(&mut Random::new(7)).complete_backup().unwrap();
    let json = serde_json::to_vec(&*manifest).unwrap();
    each_seed(50, |random| {
        let compressed = zstd::bulk::compress(&mutate(&json, random), 1).unwrap();
        if let Ok(manifest) = decode::<Manifest>("key", &compressed) {
            let _ = Plan::new(
                Arc::new(manifest),
                Options { brokers: vec!["1".parse().unwrap()], ..Options::default() },
            );
        }
        let _ = decode::<Manifest>("key", &mutate(&compressed, random));
    });
}

#[test]
fn a_clock_that_jumps_ahead_expires_no_backup_and_is_reported() {
    let mut run = Run::with_long_retention(8);
    while run.complete_backup().unwrap().summary.number < 4 {}
    run.world.0.borrow_mut().clock_error_ms = 365 * DAY_MS;
    run.pass_unchecked(5 * INTERVAL_MS);
    run.world.0.borrow_mut().clock_error_ms = 0;
    run.writers = (0..NODES).map(|node| (node, run.world.writer(node), 0)).collect();
    run.pass_unchecked(5 * INTERVAL_MS);
    let newest = block_on(run.repository().backup(None)).unwrap();
    assert_eq!(newest.earlier[0].number, 1);
    assert!(run.failures().iter().any(|failure| failure.contains("Synchronize the clocks")));
    let now_ms = run.world.0.borrow().now_ms;
    let mut compacted =
        newest.partitions.iter().filter(|(id, _)| newest.name_of(**id).starts_with(COMPACTED));
    assert!(compacted.all(|(_, backup)| backup.copy.begun_ms <= now_ms), "old values would stay for a year");
}

#[test]
fn a_clock_that_is_ahead_by_more_than_the_retention_expires_no_backup() {
    let mut run = Run::with_long_retention(8);
    while run.complete_backup().unwrap().summary.number < 4 {}
    run.world.0.borrow_mut().retention_ms = 1000 * INTERVAL_MS;
    run.world.0.borrow_mut().clock_error_ms = DAY_MS;
    run.writers = (0..NODES).map(|node| (node, run.world.writer(node), 0)).collect();
    run.pass_unchecked(5 * INTERVAL_MS);
    let newest = block_on(run.repository().backup(None)).unwrap();
    assert!(newest.summary.number > 4);
    assert_eq!(newest.earlier[0].number, 1);
}

#[test]
fn a_throttled_fetch_does_not_hide_an_unclean_election() {
    let mut run = Run::with_long_retention(9);
    run.pass(10 * INTERVAL_MS).unwrap();
    run.pass_unchecked(3 * INTERVAL_MS);
    run.writers = (0..NODES).map(|node| (node, run.world.writer(node), 0)).collect();
    let (id, end_offset, lost_ms) = {
        let state = &mut *run.world.0.borrow_mut();
        let (topic_id, (_, partitions)) =
            state.topics.iter_mut().find(|(_, (name, _))| *name == "plain").unwrap();
        let before = partitions[0].end_offset();
        partitions[0].lose(1);
        assert!(partitions[0].end_offset() < before);
        let id = PartitionId::new(*topic_id, 0);
        // A round that has begun would use the throttled fetch up.
        state.objects.retain(|key, _| !key.starts_with(keys::ROUNDS));
        state.throttled.insert(id);
        (id, partitions[0].end_offset(), state.now_ms)
    };
    run.pass_unchecked(3 * INTERVAL_MS);
    let newest = block_on(run.repository().backup(None)).unwrap();
    let first = newest.kept().find(|summary| summary.time_ms > lost_ms).unwrap();
    assert!(first.is_complete());
    let manifest = block_on(run.repository().manifest(first)).unwrap();
    assert_eq!(manifest.partitions[&id].copy.end_offset(), end_offset);
}

#[test]
fn groups_are_copied_before_any_topic_that_may_be_their_output() {
    for seed in 0..8 {
        let mut run = Run::new(&mut Random::new(seed));
        for name in [NAMED_OFFSETS, SHARES_TOPIC, GROUPS_TOPIC] {
            run.world.0.borrow_mut().create_topic(name, 2);
        }
        run.complete_backup().unwrap();
        let state = run.world.0.borrow();
        let first_fetch = |topic: &str| state.fetches.iter().position(|fetched| fetched == topic).unwrap();
        let order = [GROUPS_TOPIC, SHARES_TOPIC, NAMED_OFFSETS, "plain", SCHEMAS_TOPIC].map(first_fetch);
        assert!(order.is_sorted(), "{:?}", state.fetches);
    }
}

#[test]
fn a_damaged_newest_manifest_costs_only_its_own_backup() {
    let mut run = Run::with_long_retention(10);
    while run.complete_backup().unwrap().summary.number < 3 {}
    let number = block_on(run.repository().backup(None)).unwrap().summary.number;
    let key = keys::manifest(number);
    run.world.0.borrow_mut().objects.insert(key.clone(), "damaged".into());
    for wanted in [None, Some(number)] {
        let error = block_on(run.repository().backup(wanted)).unwrap_err().to_string();
        assert!(
            error.ends_with(&format!("wrong checksum. The one before it is --backup {}", number - 1)),
            "{error}"
        );
    }
    assert_eq!(block_on(run.repository().backup(Some(number - 1))).unwrap().summary.number, number - 1);
    // The writers go on when it is removed.
    run.world.0.borrow_mut().objects.remove(&key);
    run.restart_checker();
    run.complete_backup().unwrap();
}

#[test]
fn backups_can_be_read_without_the_owner() {
    let mut run = Run::new(&mut Random::new(11));
    let open = |run: &Run, key| block_on(Repository::open(run.world.clone(), key));
    assert!(open(&run, None).err().unwrap().to_string().contains("has no backup"));
    let summary = run.complete_backup().unwrap().summary;
    run.world.0.borrow_mut().objects.remove(keys::OWNER);
    assert_eq!(block_on(open(&run, None).unwrap().backup(None)).unwrap().summary, summary);
    let key = EncryptionKey::parse(&format!("{}=", "A".repeat(43)));
    assert!(open(&run, key).err().unwrap().to_string().contains("encryption.key cannot be checked"));
}

#[test]
fn the_last_backup_of_a_deleted_topic_is_found() {
    let mut run = Run::with_long_retention(12);
    let replace = |run: &mut Run, deleted: &str, created: Option<&'static str>| {
        run.pass(4 * INTERVAL_MS).unwrap();
        let number = run.complete_backup().unwrap().summary.number;
        let state = &mut *run.world.0.borrow_mut();
        state.deleted_topics.extend(state.topics.extract_if(.., |_, (name, _)| *name == deleted));
        if let Some(name) = created {
            state.create_topic(name, 1);
        }
        Some(number)
    };
    let of_compacted = replace(&mut run, COMPACTED, None);
    let of_plain = replace(&mut run, "plain", Some("other"));
    let of_schemas = replace(&mut run, SCHEMAS_TOPIC, Some(SCHEMAS_TOPIC));
    run.pass(4 * INTERVAL_MS).unwrap();
    let newest = run.complete_backup().unwrap();
    for (topic, expected) in [
        (COMPACTED, of_compacted),
        ("plain", of_plain),
        (SCHEMAS_TOPIC, of_schemas),
        ("other", None),
        ("never", None),
    ] {
        assert_eq!(block_on(run.repository().last_backup_with(&newest, topic)), Ok(expected), "{topic}");
    }
}

#[test]
fn verify_does_not_count_deleted_records() {
    let mut run = Run::with_long_retention(13);
    run.world.0.borrow_mut().topics.retain(|_, (name, _)| *name == "plain");
    run.pass(3 * INTERVAL_MS).unwrap();
    run.pass_unchecked(3 * INTERVAL_MS);
    for partition in &mut run.world.0.borrow_mut().topics.values_mut().next().unwrap().1 {
        partition.delete_before(partition.end_offset() - 1);
    }
    run.pass_unchecked(3 * INTERVAL_MS);
    let newest = block_on(run.repository().backup(None)).unwrap();
    assert_eq!(block_on(crate::verify(&run.repository(), &newest, &|_| {})).unwrap().records, 3);
}
