//! Damaged records and messages never panic or take much memory, and what is read can be written and read again.

use super::config_record::ConfigRecord;
use super::config_state::ConfigState;
use super::fixtures::{config_topic, generations, status_topic};
use super::job::Jobs;
use super::status::{StatusRecord, StatusState};
use super::wire::{Assignment, Claim, Protocol};
use testkit::fuzzing::{each_seed, mutate, peak_of, pick};

#[test]
fn damaged_records() {
    let mut records = [config_topic(), status_topic()].concat();
    let warnings = br#"{"config_version":"7","warnings":[{"key":"k","text":"t","kind":"loss","count":2,"origin":"this_run"}]}"#;
    records.push((0, "warnings-task-a-0", Some(warnings)));
    records.push((0, "acknowledgement-0a:connector-a", Some(br#"{"counts":{"a-0":2},"is_ongoing":false}"#)));
    each_seed(20, |random| {
        let (mut configs, mut statuses) = (ConfigState::default(), StatusState::default());
        for offset in 0..200 {
            let (_, key, value) = pick(&records, random);
            let key = if random.one_in(4) { mutate(key.as_bytes(), random) } else { key.as_bytes().to_vec() };
            let value = if random.one_in(8) { pick(&records, random).2 } else { *value };
            let value =
                value.map(|value| if random.one_in(2) { mutate(value, random) } else { value.to_vec() });
            if let Ok(record) = ConfigRecord::decode(&key, value.as_deref()) {
                let (key, value) = record.encode();
                assert!(
                    ConfigRecord::decode(key.as_bytes(), value.as_deref()) == Ok(record.clone()),
                    "{key}"
                );
                configs.replay(offset, record);
            }
            if let Ok(record) = StatusRecord::decode(&key, value.as_deref()) {
                let (key, value) = record.encode();
                assert_eq!(StatusRecord::decode(key.as_bytes(), value.as_deref()), Ok(record.clone()));
                statuses.replay(record);
            }
        }
        assert!(configs.jobs(&Jobs::new()).iter().all(|job| configs.config_of(job).is_some()));
    });
}

#[test]
fn damaged_group_messages() {
    let generations = generations();
    each_seed(20, |random| {
        for (claim, assignment) in &generations {
            let (claim, assignment) = (mutate(claim, random), mutate(assignment, random));
            let ((claim, assignment), bytes) =
                peak_of(|| (Claim::decode(&claim), Assignment::decode(&assignment)));
            assert!(bytes < 1 << 20, "{bytes}");
            if let Some(claim) = claim {
                assert_eq!(Claim::decode(&claim.encode(Protocol::Compatible)), Some(claim));
            }
            if let Some(assignment) = assignment {
                assert_eq!(Assignment::decode(&assignment.encode(Protocol::Sessioned)), Some(assignment));
            }
        }
    });
}
