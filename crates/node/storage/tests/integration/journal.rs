//! Logs that share a journal: what it has made durable survives a failure at any write or sync, and a replay brings back
//! nothing that was removed.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use platform::memory::{Fault, Operation};
use platform::{FileSystem, MemoryFileSystem, Random};
use storage::{
    AppendContext, DirectoryCheckpoints, DirectoryKind, FlushPlan, Journal, JournaledTo, Log, LogConfig,
    LogDirectory,
};
use testkit::fuzzing::{each_seed, mutate, pick};
use types::{Offset, TopicPartition, Uuid};

use crate::support::*;

/// Eight files of three frames each.
const JOURNAL_BYTES: u64 = 128 << 10;
const LOGS: usize = 3;
const STEPS: usize = 550;
/// Until this step the journal comes round by itself.
const ERASURES_FROM: usize = 400;

type Records = Vec<(i64, String)>;
type Result<T = ()> = anyhow::Result<T>;

struct Node {
    system: MemoryFileSystem,
    directory: LogDirectory,
    journal: Arc<Journal>,
    logs: Vec<Log>,
    random: Random,
}

fn journaled_config() -> Arc<LogConfig> {
    Arc::new(LogConfig { flush_messages: 1, segment_bytes: 3000, ..config() })
}

fn open_directory(system: &MemoryFileSystem) -> LogDirectory {
    LogDirectory::open(Arc::new(system.clone()), Path::new("/data")).unwrap()
}

fn create_log(directory: &LogDirectory, index: usize) -> storage::Result<Log> {
    let partition = TopicPartition { topic: "t".into(), partition: index as i32 };
    directory.create_log(&partition, Some(Uuid([7; 16])), journaled_config(), 0)
}

impl Node {
    /// Its logs are empty and linked to the journal.
    fn new(seed: u64) -> Node {
        let system = MemoryFileSystem::new(seed);
        let directory = open_directory(&system);
        system.sync_directory(Path::new("/")).unwrap();
        let mut random = Random::new(seed);
        let journal = Arc::clone(directory.journal(JOURNAL_BYTES, &mut random).unwrap());
        let logs = (0..LOGS).map(|index| create_log(&directory, index).unwrap()).collect();
        let mut node = Node { system, directory, journal, logs, random };
        (0..LOGS).for_each(|index| node.flush(index));
        // The journal takes entries once it has seen two logs.
        assert!(node.logs[LOGS - 1].add_to_journal(&node.journal).is_none());
        node
    }

    fn flush(&mut self, index: usize) {
        self.logs[index].link_to_journal(&mut self.random).unwrap();
        self.logs[index].flush(0).unwrap();
    }

    /// Appends a record to the first two logs. Returns whether one commit has made both durable.
    fn commit(&mut self, value: &str) -> bool {
        let mut entries = Vec::new();
        for log in &mut self.logs[..2] {
            append(log, &batch(&[value], 0));
            entries.push(log.add_to_journal(&self.journal));
        }
        self.journal.plan_commit(false).run().unwrap();
        for (log, to) in self.logs.iter_mut().zip(entries) {
            end_commit(log, to);
        }
        self.logs[..2].iter().all(|log| log.flushed_offset() == log.end_offset())
    }

    fn into_system(self) -> MemoryFileSystem {
        self.system
    }
}

fn end_commit(log: &mut Log, entry: Option<JournaledTo>) {
    if let Some(to) = entry {
        log.on_committed(&to);
    }
}

/// Starts after a crash. Returns the records of each log, and the warnings.
fn recover(system: &MemoryFileSystem) -> (Vec<Records>, Vec<String>) {
    let directory = open_directory(system);
    directory.take_clean_shutdown().unwrap();
    let warnings = directory.replay_journal().unwrap().warnings;
    assert_eq!(journal_files(system), [] as [PathBuf; 0]);
    (open_logs(&directory), warnings)
}

fn open_logs(directory: &LogDirectory) -> Vec<Records> {
    let mut all = vec![Records::new(); LOGS];
    let points = DirectoryCheckpoints { recovery_points: Some(Default::default()), ..Default::default() };
    for found in directory.partitions().unwrap().iter().filter(|found| found.kind == DirectoryKind::Current) {
        let (mut log, opened) = directory.open_log(found, journaled_config(), &points, false, 0).unwrap();
        assert_no_loss(&mut log, &opened, "");
        // The entries after a damaged one are replayed, and the records before them need a repair.
        if log.has_damage() {
            continue;
        }
        let start = log.start_offset();
        all[found.partition.partition as usize] = read_all(&mut log, start);
    }
    all
}

fn journal_files(system: &MemoryFileSystem) -> Vec<PathBuf> {
    let names = system.names(Path::new("/data")).into_iter();
    names.filter(|name| name.contains("journal")).map(|name| Path::new("/data").join(name)).collect()
}

fn values(records: &Records) -> Vec<&str> {
    records.iter().map(|(_, value)| value.as_str()).collect()
}

#[test]
fn one_sync_makes_several_logs_durable() {
    let mut node = Node::new(1);
    assert!(node.commit("a"));
    node.system.start_trace();
    assert!(node.commit("b"));
    let syncs = node.system.take_trace().into_iter().filter(|call| call.operation == Operation::Sync);
    assert_eq!(Vec::from_iter(syncs.map(|call| call.path)), [Path::new("/data/barnabas-journal-0")]);
    assert_eq!((node.logs[0].synced_offset(), node.logs[0].recovery_point()), (Offset(0), Offset(0)));

    let system = node.into_system();
    system.crash_keeping_nothing();
    let (logs, warnings) = recover(&system);
    assert_eq!((values(&logs[0]), values(&logs[1]), warnings), (vec!["a", "b"], vec!["a", "b"], vec![]));
    system.crash_keeping_nothing();
    assert_eq!(recover(&system).0, logs, "the replay has synced the segments");
}

#[test]
fn a_commit_that_another_has_covered_does_not_wait_for_later_entries() {
    let mut node = Node::new(1);
    assert!(node.commit("a"));
    let mut add = |index: usize| {
        append(&mut node.logs[index], &batch(&["b"], 0));
        node.logs[index].add_to_journal(&node.journal).unwrap();
        node.journal.plan_commit(false)
    };
    let [first, second] = [add(0), add(1)];
    first.run().unwrap();
    add(2);
    let changes = node.system.changes();
    second.run().unwrap();
    assert_eq!(node.system.changes(), changes);
}

#[test]
fn a_single_log_and_a_large_batch_are_synced_directly() {
    let mut node = Node::new(1);
    let log = &mut node.logs[LOGS - 1];
    append(log, &batch(&["a"], 0));
    assert!(log.add_to_journal(&node.journal).is_none());

    let log = &mut node.logs[0];
    log.set_config(Arc::new(LogConfig { segment_bytes: 1 << 20, ..LogConfig::clone(log.config()) }));
    append(log, &batch(&[&"v".repeat(200_000)], 0));
    assert!(log.add_to_journal(&node.journal).is_none());
    node.flush(0);
    assert!(node.commit("small"));
}

#[test]
fn a_full_journal_takes_entries_again_when_the_logs_are_flushed() {
    let mut node = Node::new(1);
    let accepted = (0..).take_while(|_| node.commit("a")).count();
    let size = |path: &PathBuf| node.system.file_size(path).unwrap();
    assert_eq!((accepted, journal_files(&node.system).iter().map(size).sum()), (24, JOURNAL_BYTES));
    let is_accepted = (0..200).any(|_| {
        (0..2).for_each(|index| node.flush(index));
        node.commit("b")
    });
    assert!(is_accepted);
    let end = node.logs[0].end_offset().0 as usize;
    let system = node.into_system();
    system.crash_keeping_nothing();
    assert_eq!(recover(&system).0[0].len(), end);
}

#[test]
fn an_erasure_waits_for_the_flushes_and_keeps_later_entries() {
    let has = |node: &Node, value: &str| {
        let contents = journal_files(&node.system).into_iter().filter_map(|path| node.system.peek(&path));
        contents.into_iter().any(|bytes| String::from_utf8_lossy(&bytes).contains(value))
    };
    // The journal comes round in the longer runs, so its next file is a used one.
    for commits in 1..40 {
        let mut node = Node::new(1);
        for _ in 0..commits {
            (0..2).for_each(|index| node.flush(index));
            assert!(node.commit("secret"));
        }
        let due = node.journal.flush_position(&mut node.random);
        node.journal.on_records_deleted();
        node.journal.plan_commit(true).run().unwrap();
        assert!(has(&node, "secret") && node.journal.needs_erasure() && node.journal.position() >= due);

        (0..2).for_each(|index| node.flush(index));
        assert!(node.commit("later"));
        node.journal.plan_commit(true).run().unwrap();
        assert!(!has(&node, "secret") && !node.journal.needs_erasure(), "{commits} commits");
        let system = node.into_system();
        system.crash_keeping_nothing();
        let (logs, warnings) = recover(&system);
        assert_eq!((values(&logs[0]).last(), logs[0].len(), warnings), (Some(&"later"), commits + 1, vec![]));
    }
}

#[test]
fn a_full_disk_refuses_a_commit_and_loses_nothing() {
    let mut node = Node::new(1);
    node.system.set_capacity(node.system.used() + 1000);
    assert!(!node.commit("a"));
    node.system.set_capacity(u64::MAX);
    assert!(node.logs[0].add_to_journal(&node.journal).is_none(), "a later entry would leave a hole");
    node.flush(0);
    assert_eq!(node.logs[0].flushed_offset(), Offset(1));
}

#[test]
fn a_node_starts_on_a_full_copy_on_write_disk() {
    let mut node = Node::new(1);
    assert!(node.commit("a"));
    let system = node.into_system();
    system.kill();
    system.set_copy_on_write(true);
    system.set_capacity(system.used());
    assert_eq!(values(&recover(&system).0[0]), ["a"]);
}

#[test]
fn a_failed_sync_that_a_worker_has_seen_keeps_a_log_from_closing() {
    let mut node = Node::new(1);
    assert!(node.commit("a"));
    let plan = node.logs[0].flush_plan(0).unwrap();
    node.system.plan_fault(0, Fault::Error);
    plan.run(&node.system).unwrap_err();
    node.logs[0].close(0).unwrap_err();
}

#[test]
fn a_replay_leaves_a_compacted_segment_alone() {
    let mut node = Node::new(1);
    assert!(["a", "b", "c"].into_iter().all(|value| node.commit(value)));
    let log = &mut node.logs[0];
    log.set_config(Arc::new(LogConfig { compact: true, ..LogConfig::clone(log.config()) }));
    log.roll(0).unwrap();
    clean(log, &cleaning_options(0)).unwrap().unwrap();
    let system = node.into_system();
    system.kill();
    let (logs, warnings) = recover(&system);
    assert_eq!((values(&logs[0]), warnings), (vec!["c"], vec![]));
}

#[test]
fn a_journal_that_another_program_has_overtaken_is_reported_and_not_replayed() {
    let mut node = Node::new(1);
    assert!(node.commit("lost"));
    let system = node.into_system();
    system.crash_keeping_nothing();
    let (mut log, _) = reopen(&system, &config(), Offset(0), false);
    append(&mut log, &batch(&["kept"], 0));
    drop(log);
    system.kill();
    let (logs, warnings) = recover(&system);
    assert_eq!((values(&logs[0]), values(&logs[1])), (vec!["kept"], vec!["lost"]));
    assert!(matches!(&warnings[..], [only] if only.contains("for 1 partition, such as t-0")), "{warnings:?}");
}

#[test]
fn damage_to_the_journal_is_reported() {
    let mut node = Node::new(1);
    assert!(node.commit("a") && node.commit("b"));
    let system = node.into_system();
    system.crash_keeping_nothing();
    system.rot(Path::new("/data/barnabas-journal-0"), 4096 + 80, b"rot").unwrap();
    let (logs, warnings) = recover(&system);
    assert_eq!(logs[0], []);
    assert!(matches!(&warnings[..], [only] if only.contains("journal-0 is damaged")), "{warnings:?}");
}

#[test]
fn records_that_only_the_journal_had_made_durable_count_as_synced() {
    let mut node = Node::new(1);
    assert!(node.commit("a") && node.commit("b"));
    let system = node.into_system();
    system.crash_keeping_nothing();
    open_directory(&system).replay_journal().unwrap();
    system.rot(Path::new("/data/t-0/00000000000000000000.log"), 66, b"rot").unwrap();
    let (mut log, _) = reopen(&system, &journaled_config(), Offset(0), false);
    assert!(log.has_damage());
    assert_eq!(values(&read_all(&mut log, Offset(1))), ["b"]);
}

#[test]
fn the_lost_end_of_a_full_file_is_reported() {
    for size in [0, 3 * 4096] {
        let mut node = Node::new(1);
        assert!((0..4).all(|_| node.commit("a")));
        let system = node.into_system();
        system.kill();
        let path = Path::new("/data/barnabas-journal-0");
        system.write_atomically(path, &system.read(path).unwrap()[..size]).unwrap();
        let (_, warnings) = recover(&system);
        assert!(matches!(&warnings[..], [only] if only.contains("journal-0 is damaged")), "{warnings:?}");
    }
}

#[test]
fn a_flush_restores_a_link_file_that_was_removed() {
    let mut node = Node::new(1);
    assert!(node.commit("a"));
    let link = names(&node.system).into_iter().find(|name| name.ends_with(".deleted")).unwrap();
    node.system.remove_file(&Path::new("/data/t-0").join(link)).unwrap();
    node.flush(0);
    assert!(node.commit("b"));
    let system = node.into_system();
    system.crash_keeping_nothing();
    assert_eq!(values(&recover(&system).0[0]), ["a", "b"]);
}

#[test]
fn a_replay_without_space_keeps_the_journal() {
    let mut node = Node::new(1);
    assert!(node.commit("a"));
    let system = node.into_system();
    system.crash_keeping_nothing();
    system.set_capacity(system.used());
    let error = open_directory(&system).replay_journal().unwrap_err();
    assert!(error.to_string().contains("Enlarge the volume"), "{error}");
    system.set_capacity(u64::MAX);
    assert_eq!(values(&recover(&system).0[0]), ["a"]);
}

#[test]
fn a_closed_journal_has_no_files_and_a_late_commit_makes_none() {
    let mut node = Node::new(1);
    assert!(node.commit("a"));
    append(&mut node.logs[0], &batch(&["b"], 0));
    node.logs[0].add_to_journal(&node.journal).unwrap();
    node.logs.iter_mut().for_each(|log| log.close(0).unwrap());
    node.directory.close_journal().unwrap();
    node.journal.plan_commit(false).run().unwrap();
    assert_eq!(journal_files(&node.system), [] as [PathBuf; 0]);
}

/// What is known of a log, and its work in progress.
#[derive(Default)]
struct Model {
    records: Records,
    /// The records at the start of the running step.
    records_before: Records,
    /// How many of `records` must survive a power loss.
    durable: usize,
    /// The records before each removal that a power loss may still undo.
    earlier: Vec<Records>,
    entry: Option<JournaledTo>,
    plan: Option<(FlushPlan, usize)>,
}

impl Model {
    fn remove_from(&mut self, index: usize) {
        self.earlier.push(self.records.clone());
        self.records.truncate(index);
        self.durable = self.durable.min(index);
    }

    fn check(&self, found: &Records, has_lost_power: bool, context: &str) {
        let is_prefix = |records: &Records| records.starts_with(found);
        let is_right = if has_lost_power {
            found.starts_with(&self.records[..self.durable])
                && (is_prefix(&self.records) || self.earlier.iter().any(is_prefix))
        } else {
            let mut versions = [&self.records, &self.records_before];
            versions.sort_by_key(|records| records.len());
            found.starts_with(versions[0]) && is_prefix(versions[1])
        };
        let [found, records] =
            [found, &self.records].map(|records| values(records).join(",").replace(' ', ""));
        assert!(is_right, "{context}: found {found}, but {} of {records} are durable", self.durable);
    }
}

fn random_step(node: &mut Node, models: &mut [Model], step: usize) -> Result {
    models.iter_mut().for_each(|model| model.records_before = model.records.clone());
    let index = node.random.below(LOGS as u64) as usize;
    let log = &mut node.logs[index];
    let model = &mut models[index];
    match node.random.below(60) {
        0..24 => {
            // All batches have one size, so that bytes of different times would line up.
            let value = format!("{step:200}");
            model.records.push((log.end_offset().0, value.clone()));
            log.append_as_leader(&batch(&[&value], 0), EPOCH, &AppendContext { now_ms: 0, api_version: 13 })?;
            if model.entry.is_none() {
                model.entry = log.add_to_journal(&node.journal);
            }
        }
        24..44 => {
            if step >= ERASURES_FROM && step.is_multiple_of(8) {
                node.journal.on_records_deleted();
            }
            node.journal.plan_commit(step.is_multiple_of(2) && node.journal.needs_erasure()).run()?;
            for (log, model) in node.logs.iter_mut().zip(&mut *models) {
                end_commit(log, model.entry.take());
            }
        }
        44..56 => match model.plan.take() {
            Some((plan, removals)) => {
                plan.run(&node.system)?;
                log.flushed(plan.to);
                model.earlier.drain(..removals);
            }
            None => {
                log.link_to_journal(&mut node.random)?;
                model.plan = Some((log.flush_plan(0)?, model.earlier.len()));
            }
        },
        56 => drop(log.roll(0)?),
        57 => {
            let kept = model.records.len().saturating_sub(1 + node.random.below(4) as usize);
            model.remove_from(kept);
            log.truncate_to(Offset(kept as i64), 0)?;
        }
        58 if step.is_multiple_of(2) => {
            model.remove_from(0);
            log.truncate_fully_and_start_at(Offset(0), 0)?;
        }
        59 if step.is_multiple_of(2) => {
            model.remove_from(0);
            model.plan = None;
            let unique = node.random.uuid();
            node.directory.rename_partition(node.logs.remove(index), DirectoryKind::Delete, unique)?;
            node.logs.insert(index, create_log(&node.directory, index)?);
        }
        _ => {}
    }
    for (log, model) in node.logs.iter().zip(models) {
        model.durable = log.flushed_offset().0 as usize;
    }
    Ok(())
}

/// Returns false if the run has ended before the call that was to fail.
fn run_until_fault(seed: u64, call: u64, fault: Fault) -> bool {
    let context = format!("seed {seed}, {fault:?} at call {call}");
    let mut node = Node::new(seed);
    let mut models: [Model; LOGS] = Default::default();
    node.system.plan_fault(call, fault);
    if (0..STEPS).all(|step| random_step(&mut node, &mut models, step).is_ok()) {
        return false;
    }
    let system = node.into_system();
    let has_lost_power = !call.is_multiple_of(3);
    system.kill();
    if call % 3 == 1 {
        // The next start is interrupted too.
        system.plan_fault(call % 23, Fault::Halt);
        if let Ok(directory) = LogDirectory::open(Arc::new(system.clone()), Path::new("/data")) {
            let _ = directory.replay_journal();
        }
        system.heal();
    }
    if has_lost_power {
        system.crash();
    }
    let (logs, warnings) = recover(&system);
    assert_eq!(warnings, [] as [String; 0], "{context}");
    models.iter().zip(&logs).for_each(|(model, found)| model.check(found, has_lost_power, &context));
    true
}

#[test]
fn a_failure_at_any_write_or_sync_loses_no_durable_record_and_brings_back_no_removed_one() {
    for (seed, fault) in [(0, Fault::Halt), (1, Fault::Error)] {
        // A log goes on after a failure to note its synced offset, which takes two calls.
        let goes_on =
            |call: &u64| run_until_fault(seed, *call, fault) || run_until_fault(seed, *call + 2, fault);
        let calls = (0..).take_while(goes_on).count();
        assert!(calls > 300, "{calls}");
        let mut node = Node::new(seed);
        let mut models: [Model; LOGS] = Default::default();
        (0..ERASURES_FROM).for_each(|step| random_step(&mut node, &mut models, step).unwrap());
        assert!(node.journal.position() > JOURNAL_BYTES, "the journal's files were reused");
    }
}

#[test]
fn fuzz_failures() {
    each_seed(300, |random| {
        let fault = *pick(&[Fault::Halt, Fault::Error, Fault::Torn], random);
        run_until_fault(random.next_u64(), random.below(800), fault);
    });
}

#[test]
fn fuzz_damaged_files() {
    each_seed(100, |random| {
        let mut node = Node::new(random.next_u64());
        assert!(["a", "b", "c"].into_iter().all(|value| node.commit(value)));
        let system = node.into_system();
        system.crash();
        let path = Path::new("/data/barnabas-journal-0");
        system.write_atomically(path, &mutate(&system.read(path).unwrap(), random)).unwrap();
        let (logs, _) = recover(&system);
        assert!(logs.iter().all(|records| ["a", "b", "c"].starts_with(&values(records))), "{logs:?}");
    });
}
