//! No file and no record of an internal topic causes a panic.

use client::{TopicPartition, parse_properties};

use crate::formats::{Checkpoint, OffsetPair, OffsetSync};
use crate::{flow, keys, plan_mirroring};
use testkit::fuzzing::{STRANGE, each_seed, mutate, mutate_text};

#[test]
fn damaged_files() {
    let keys = keys::of_all();
    each_seed(40, |random| {
        let Ok(file) = parse_properties(&mutate_text(super::java::FILE, STRANGE, random)) else { return };
        let first =
            plan_mirroring(&file, &[]).ok().and_then(|plan| keys.parse(&plan.flows[0].connectors[0].1).ok());
        if let Some(policy) = first.as_ref().map(flow::policy) {
            for topic in STRANGE {
                let _ = (
                    policy.is_cycle(&policy.remote_topic(topic)),
                    policy.is_internal(topic),
                    policy.checkpointed_topic(topic),
                );
            }
        }
    });
}

#[test]
fn what_is_read_of_a_damaged_record_can_be_written_again() {
    let (partition, offsets) =
        (TopicPartition { topic: "t".into(), partition: 1 }, OffsetPair { upstream: 2, downstream: 3 });
    let (key, value) =
        Checkpoint { group: "g".into(), partition, offsets, metadata: "m".into() }.encode().unwrap();
    each_seed(2000, |random| {
        let (key, value) = (Some(mutate(&key, random).into()), Some(mutate(&value, random).into()));
        assert!(OffsetSync::decode(key.clone(), value.clone()).is_none_or(|sync| sync.encode().is_ok()));
        assert!(Checkpoint::decode(key, value).is_none_or(|checkpoint| checkpoint.encode().is_ok()));
    });
}
