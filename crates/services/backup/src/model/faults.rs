//! Faults and administration that must cost a backup no more than they touch.

use types::Uuid;

use super::cases::Run;
use super::world::{COMPACTED, INTERVAL_MS, NAMED_OFFSETS, block_on};
use crate::{Verified, keys, verify};

fn started() -> Run {
    let mut run = Run::with_long_retention(1);
    run.pass(3 * INTERVAL_MS).unwrap();
    run.complete_backup().unwrap();
    run
}

fn verify_newest(run: &Run) -> Verified {
    let newest = block_on(run.repository().backup(None)).unwrap();
    block_on(verify(&run.repository(), &newest, &|_| {})).unwrap()
}

/// Appends batches to partition 1, and returns the last value.
fn append(run: &Run, topic: &str, batches: usize) -> u64 {
    let state = &mut *run.world.0.borrow_mut();
    let partition = &mut state.topics.values_mut().find(|(name, _)| *name == topic).unwrap().1[1];
    for _ in 0..batches {
        partition.append(state.now_ms, &mut state.random);
    }
    if topic == COMPACTED {
        partition.compact(false);
    }
    partition.history.iter().rev().find_map(|(entry, _)| entry.2).unwrap()
}

#[test]
fn a_failed_upload_costs_only_its_partition() {
    let mut run = started();
    append(&run, COMPACTED, 5);
    let value = append(&run, "plain", 5);
    run.world.0.borrow_mut().refused_content = Some(value.to_be_bytes().into());
    run.pass_unchecked(8 * INTERVAL_MS);
    let problems: Vec<_> = block_on(run.repository().backup(None)).unwrap().problems().collect();
    assert!(
        matches!(&problems[..], [only] if only.starts_with("plain-1") && only.ends_with("slow down")),
        "{problems:?}"
    );
    run.world.0.borrow_mut().refused_content = None;
    run.complete_backup().unwrap();
}

#[test]
fn damage_is_repaired_on_request_and_by_the_scrub() {
    for is_requested in [true, false] {
        let mut run = started();
        for (_, bytes) in
            run.world.0.borrow_mut().objects.iter_mut().filter(|(key, _)| key.starts_with("data/0000000003"))
        {
            *bytes = vec![0; bytes.len()].into();
        }
        let damaged = verify_newest(&run).damaged_objects;
        assert!(!damaged.is_empty());
        if is_requested {
            run.world.0.borrow_mut().interval_ms = 20 * INTERVAL_MS;
            block_on(run.repository().request_backup(damaged, 1)).unwrap();
        } else {
            run.world.0.borrow_mut().retention_ms = 24 * INTERVAL_MS;
        }
        run.restart_writers();
        run.pass_unchecked(8 * INTERVAL_MS);
        assert!(verify_newest(&run).damages.is_empty());
        assert!(is_requested || run.failures()[0].contains("wrong checksum"));
        run.restart_checker();
        run.pass(INTERVAL_MS / 10).unwrap();
    }
}

#[test]
fn a_cleaning_does_not_begin_the_copy_again() {
    let mut run = Run::with_long_retention(2);
    let mut begun = Vec::new();
    for batches in [40, 6] {
        append(&run, COMPACTED, batches);
        run.pass_unchecked(INTERVAL_MS);
        let newest = block_on(run.repository().backup(None)).unwrap();
        let copy =
            &newest.partitions.iter().find(|(id, _)| newest.name_of(**id) == "compacted-1").unwrap().1.copy;
        assert_eq!(copy.consistent_from, copy.end_offset(), "the copy has met a gap");
        begun.push((copy.begun_ms, copy.end_offset()));
    }
    assert!(begun[0].0 == begun[1].0 && begun[0].1 < begun[1].1, "{begun:?}");
}

#[test]
fn a_topic_that_is_replaced_during_a_round_stays_in_its_backup() {
    let mut run = started();
    let base = block_on(run.repository().backup(None)).unwrap();
    let number = base.summary.number + 1;
    while !run.world.0.borrow().objects.contains_key(&(keys::round(number, base.summary.id) + "opening")) {
        run.pass_unchecked(4);
    }
    run.world.0.borrow_mut().topics.retain(|_, (name, _)| *name != "plain");
    run.world.0.borrow_mut().create_topic("plain", 1);
    run.pass_unchecked(2 * INTERVAL_MS);
    let manifest = block_on(run.repository().backup(Some(number))).unwrap();
    assert_eq!(manifest.metadata.image.topics.id("plain"), base.metadata.image.topics.id("plain"));
    assert_eq!(manifest.problems().filter(|problem| problem.contains("was deleted")).count(), 3);
}

#[test]
fn backups_go_on_with_a_new_identity_topic_also_after_a_restart() {
    let mut run = Run::with_long_retention(3);
    for (identity, incarnation) in [(1, 1), (2, 1), (2, 2)] {
        run.world.0.borrow_mut().identity = Uuid([identity; 16]);
        run.world.0.borrow_mut().incarnation_id = Uuid([incarnation; 16]);
        run.restart_writers();
        run.complete_backup().unwrap();
    }
}

#[test]
fn the_settings_order_and_exclude_topics() {
    let mut run = Run::with_long_retention(4);
    {
        let state = &mut *run.world.0.borrow_mut();
        for name in ["positions", "a-registry", NAMED_OFFSETS] {
            state.create_topic(name, 1);
        }
        state.special.source_offsets.insert("positions".to_owned());
        state.special.schemas.insert("a-registry".to_owned());
        state.special.excluded = vec!["comp*".to_owned(), "_*".to_owned()];
    }
    run.restart_writers();
    assert_eq!(run.complete_backup().unwrap().excluded_topics(), [COMPACTED]);
    let state = run.world.0.borrow();
    let first_fetch = |topic: &str| state.fetches.iter().position(|fetched| fetched == topic);
    assert_eq!(first_fetch(COMPACTED), None);
    assert!(
        ["positions", NAMED_OFFSETS, "plain", "a-registry"]
            .map(|topic| first_fetch(topic).unwrap())
            .is_sorted()
    );
}
