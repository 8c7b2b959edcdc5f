//! Restores of the model's backups: what they report, and how they continue after a crash.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use platform::memory::Fault;
use platform::{MemoryFileSystem, Random};
use storage::LogDirectory;

use super::cases::Run;
use super::partition::Partition;
use super::world::{INTERVAL_MS, block_on};
use crate::manifest::Manifest;
use crate::restore::{Directories, Options, Plan};
use crate::{Error, Result};

fn plan(manifest: &Arc<Manifest>, topics: &[&str]) -> Plan {
    let topics = topics.iter().map(|topic| (*topic).to_owned()).collect();
    let options = Options { brokers: vec!["1".parse().unwrap()], topics, ..Options::default() };
    Plan::new(Arc::clone(manifest), options).unwrap()
}

fn directories(file_system: &Arc<MemoryFileSystem>, paths: &[&str]) -> Directories {
    let all: Vec<PathBuf> = paths.iter().map(PathBuf::from).collect();
    Directories {
        file_system: Arc::clone(file_system) as _,
        for_logs: all.clone(),
        all,
        node_id: 1,
        node_properties: Default::default(),
    }
}

/// Stops where the directories would be formatted.
fn restore(run: &Run, plan: &Plan, directories: &Directories) -> Result<()> {
    let stop = Error::Refused("not formatted".to_owned());
    match block_on(directories.restore(&run.repository(), plan, &|_| {}, || Err(stop.clone()))) {
        Err(error) if error == stop => Ok(()),
        outcome => outcome,
    }
}

/// The offsets and the segments of each log, as a node would find them.
fn logs(file_system: &Arc<MemoryFileSystem>) -> BTreeMap<String, (i64, i64, Vec<u8>)> {
    let directory = LogDirectory::open(Arc::clone(file_system) as _, "/a".as_ref()).unwrap();
    let checkpoints = directory.read_checkpoints().unwrap();
    let mut logs = BTreeMap::new();
    for one in directory.partitions().unwrap() {
        let log = directory.open_log(&one, Arc::default(), &checkpoints, true, 0).unwrap().0;
        let path = directory.path().join(one.partition.to_string());
        let segments = file_system.names(&path).into_iter().filter(|name| name.ends_with(".log"));
        let bytes = segments.flat_map(|name| file_system.peek(&path.join(name)).unwrap()).collect();
        logs.insert(one.partition.to_string(), (log.start_offset().0, log.end_offset().0, bytes));
    }
    logs
}

#[test]
fn a_restore_survives_a_power_failure_in_any_call() {
    let mut run = Run::with_long_retention(1);
    run.pass(10 * INTERVAL_MS).unwrap();
    let plan = plan(&run.complete_backup().unwrap(), &[]);
    let undisturbed = Arc::new(MemoryFileSystem::new(0));
    restore(&run, &plan, &directories(&undisturbed, &["/a"])).unwrap();
    let calls = undisturbed.changes();
    let expected = logs(&undisturbed);
    assert_eq!(expected.len(), plan.partitions.len());
    for call in 0..calls {
        let file_system = Arc::new(MemoryFileSystem::new(call));
        let directories = directories(&file_system, &["/a"]);
        file_system.plan_fault(call, Fault::Halt);
        let _ = restore(&run, &plan, &directories);
        file_system.crash();
        restore(&run, &plan, &directories).unwrap_or_else(|error| panic!("call {call}: {error}"));
        // Formatting syncs the parent of each directory.
        directories.file_system.sync_directory("/".as_ref()).unwrap();
        file_system.crash_keeping_nothing();
        assert!(logs(&file_system) == expected, "call {call}");
    }
}

#[test]
fn an_interrupted_restore_names_its_backup_and_keeps_the_order_of_its_directories() {
    let mut run = Run::with_long_retention(2);
    let first = plan(&run.complete_backup().unwrap(), &[]);
    let later = plan(&run.complete_backup().unwrap(), &[]);
    let file_system = Arc::new(MemoryFileSystem::new(0));
    restore(&run, &first, &directories(&file_system, &["/a", "/b"])).unwrap();
    let refusal = |plan, paths| directories(&file_system, paths).inspect(plan).unwrap_err().to_string();
    let advice = format!("--backup {} continues", first.manifest.summary.number);
    assert!(refusal(&later, &["/a", "/b"]).contains(&advice));
    assert!(refusal(&first, &["/b", "/a"]).contains("other options or log.dirs"));
}

#[test]
fn a_plan_names_its_topics() {
    let mut run = Run::with_long_retention(3);
    for name in ["a", "b", "c", "__consumer_offsets"] {
        run.world.0.borrow_mut().create_topic(name, 2);
    }
    let manifest = run.complete_backup().unwrap();
    let all = plan(&manifest, &[]);
    assert_eq!(all.topics(), ["a", "b", "c", "compacted", "plain", "__consumer_offsets", "_schemas"]);
    assert_eq!(all.topics_text(), "7 topics: a, b, c, compacted, plain and 2 more");
    assert_eq!(plan(&manifest, &["plain"]).topics_text(), "3 topics: plain, __consumer_offsets, _schemas");
    run.world.0.borrow_mut().topics.clear();
    run.pass_unchecked(3 * INTERVAL_MS);
    assert_eq!(plan(&block_on(run.repository().backup(None)).unwrap(), &[]).topics_text(), "0 topics");
}

#[test]
fn the_plan_of_an_incomplete_backup_names_the_last_complete_one() {
    let mut run = Run::with_long_retention(4);
    let complete = run.complete_backup().unwrap();
    assert!(!plan(&complete, &[]).warnings.iter().any(|warning| warning.contains("incomplete")));
    run.world.0.borrow_mut().topics.values_mut().next().unwrap().1[0].elect(-1);
    run.pass_unchecked(10 * INTERVAL_MS);
    let newest = plan(&block_on(run.repository().backup(None)).unwrap(), &[]);
    let warnings = &newest.warnings;
    let advice = format!("The last complete one before it is --backup {}", complete.summary.number);
    assert!(warnings.last().unwrap().ends_with(&advice), "{warnings:?}");
    assert!(newest.flaw().unwrap().ends_with(&advice));
}

#[test]
fn a_restore_skips_only_the_damaged_offsets() {
    let mut run = Run::with_long_retention(5);
    run.pass(6 * INTERVAL_MS).unwrap();
    let mut plan = plan(&run.complete_backup().unwrap(), &["plain"]);
    let intact_id = plan.cluster_id.clone();
    let extents = plan.partition("plain", 1).unwrap().copy.extents.clone();
    let [.., before, last] = &extents[..] else { panic!("too few extents") };
    run.world.0.borrow_mut().objects.remove(&crate::keys::data(last.object));
    block_on(plan.skip_damage(&run.repository(), &|_| {})).unwrap();
    let loss = format!("plain-1 lacks the offsets {} to {},", before.end_offset, last.end_offset - 1);
    assert_eq!(plan.losses().map(|text| text.starts_with(&loss)).collect::<Vec<_>>(), [true]);
    assert_ne!(plan.cluster_id, intact_id);
    let file_system = Arc::new(MemoryFileSystem::new(0));
    restore(&run, &plan, &directories(&file_system, &["/a"])).unwrap();
    assert_eq!(logs(&file_system)["plain-1"].1, last.end_offset);
}

#[test]
fn a_backup_goes_on_after_records_that_no_replica_can_read() {
    let mut run = Run::with_long_retention(5);
    run.world.0.borrow_mut().create_topic("damaged", 1);
    let change = |run: &Run, change: &dyn Fn(&mut Partition)| {
        let state = &mut *run.world.0.borrow_mut();
        change(&mut state.topics.values_mut().find(|(name, _)| *name == "damaged").unwrap().1[0]);
    };
    let append = append_now(&run);
    change(&run, &|partition| {
        append(partition);
        let start = partition.end_offset();
        append(partition);
        partition.damaged = start..partition.end_offset();
        append(partition);
    });
    run.pass(6 * INTERVAL_MS).unwrap();
    let manifest = block_on(run.repository().newest(None)).unwrap().unwrap();
    assert!(manifest.problems().any(|problem| problem.contains("damaged on all replicas")));
    let mut plan = plan(&manifest, &["damaged"]);
    let file_system = Arc::new(MemoryFileSystem::new(0));
    let refused = restore(&run, &plan, &directories(&file_system, &["/refused"]));
    assert!(matches!(refused, Err(Error::Damaged { .. })), "{refused:?}");
    block_on(plan.skip_damage(&run.repository(), &|_| {})).unwrap();
    restore(&run, &plan, &directories(&file_system, &["/a"])).unwrap();
    let lost = plan.partition("damaged", 0).unwrap().missing.clone();
    assert!(lost.len() == 1 && logs(&file_system)["damaged-0"].1 > lost[0].end);

    change(&run, &|partition| partition.damaged = 0..0);
    run.complete_backup().unwrap();
    // The backup now has records that the cluster loses, and keeps them also when it merges its extents.
    change(&run, &|partition| partition.damaged = lost[0].clone());
    for _ in 0..20 {
        change(&run, &append_now(&run));
        run.complete_backup().unwrap();
    }
}

fn append_now(run: &Run) -> impl Fn(&mut Partition) + use<> {
    let now_ms = run.world.0.borrow().now_ms;
    move |partition| partition.append(now_ms, &mut Random::new(1))
}

#[test]
fn a_young_topic_is_found_after_a_producer_has_created_it_again() {
    let mut run = Run::with_long_retention(7);
    let mut numbers = Vec::new();
    for _ in 0..2 {
        run.pass_unchecked(4 * INTERVAL_MS);
        numbers.push(block_on(run.repository().backup(None)).unwrap().summary.number);
        run.world.0.borrow_mut().topics.retain(|_, (name, _)| *name != "young");
        run.world.0.borrow_mut().create_topic("young", 1);
    }
    run.pass_unchecked(12 * INTERVAL_MS);
    let newest = block_on(run.repository().backup(None)).unwrap();
    let found = block_on(run.repository().last_backup_with(&newest, "young")).unwrap().unwrap();
    // The next round may have begun before the deletion.
    assert!((numbers[1]..=numbers[1] + 1).contains(&found));
}

#[test]
fn stricter_defaults_of_the_new_node_get_a_warning() {
    let mut run = Run::with_long_retention(6);
    run.pass(INTERVAL_MS).unwrap();
    let plan = plan(&run.complete_backup().unwrap(), &[]);
    for (key, value, without_retention, count) in [
        ("log.retention.hours", "1", false, 1),
        ("log.retention.hours", "1", true, 0),
        ("log.retention.hours", "8760", false, 0),
        ("log.retention.bytes", "1", false, 1),
        ("log.cleanup.policy", "compact", true, 1),
    ] {
        let node = [(key.to_owned(), value.to_owned())].into();
        assert_eq!(plan.retention_warnings(0, &node, without_retention).len(), count, "{key}={value}");
    }
}
