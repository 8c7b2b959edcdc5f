//! The formats, and the rules of alignment and promotion.

use protocol::records::metadata::MetadataRecord;
use testkit::fuzzing::{each_seed, mutate};
use types::Uuid;

use crate::command::Command;
use crate::state::{self, Change, Key, Phase, TopicEntry, Transition};
use crate::*;

fn at(end_offset: i64, epoch: i32) -> Position {
    Position { end_offset, epoch }
}

#[test]
fn a_copy_continues_only_while_it_is_a_prefix() {
    use Alignment::*;
    for (copy, offsets, epoch_end, expected) in [
        (at(0, -1), 0..9, None, From(0)),
        (at(0, -1), 500..900, None, From(500)),
        (at(100, 3), 0..200, Some(at(100, 3)), From(100)),
        (at(100, 3), 0..90, Some(at(120, 3)), From(100)),
        (at(100, 3), 150..200, Some(at(150, 3)), From(150)),
        (at(100, 3), 0..200, Some(at(99, 3)), Diverged),
        (at(100, 3), 0..200, Some(at(150, 2)), Diverged),
        (at(100, 3), 0..200, Some(at(-1, -1)), Diverged),
        (at(100, 0), 0..200, Some(at(-1, -1)), From(100)),
        (at(100, 0), 0..50, Some(at(-1, -1)), Diverged),
        (at(100, -1), 0..200, None, From(100)),
        (at(100, -1), 0..50, None, Diverged),
    ] {
        let source = SourceLog { offsets, epoch_end, has_other_record: false };
        assert_eq!(align(copy, &source), expected, "{copy:?} {source:?}");
    }
    let copy = Position { end_offset: 5, epoch: 1 };
    let restored = SourceLog { offsets: 0..5, epoch_end: Some(copy), has_other_record: true };
    assert_eq!(align(copy, &restored), Alignment::Diverged);
}

#[test]
fn a_copy_is_complete_when_it_has_committed_all_of_the_source() {
    use promotion::Completeness::*;
    for (copy, high_watermark, expected) in
        [(at(9, 1), 9, Complete), (at(9, 1), 8, Lagging), (at(5, 1), 5, Lagging), (at(9, 2), 9, Diverged)]
    {
        let source = SourceLog { offsets: 0..9, epoch_end: Some(at(9, 1)), has_other_record: false };
        assert_eq!(promotion::completeness(copy, high_watermark, &source), expected, "{copy:?}");
    }
}

#[test]
fn no_topic_takes_producers_without_stopping_first() {
    for from in Phase::ALL.map(Some).into_iter().chain([None]) {
        assert_eq!(Phase::Stopped.may_follow(from), from == Some(Phase::Stopping), "{from:?}");
    }
    assert!(!Phase::Mirroring.may_follow(Some(Phase::Stopping)));
    assert!(!Phase::Mirroring.may_follow(None));
}

#[test]
fn producer_ids_depend_on_the_cluster_and_fit_a_double() {
    let [one, other] = ["MkU3OEVBNTcwNTJENDM2Qg", "MkU3OEVBNTcwNTJENDM2Qw"].map(first_producer_id);
    assert!(one.abs_diff(other) > 1 << 24);
    assert!([one, other].iter().all(|id| (PRODUCER_IDS_MIN..1 << 53).contains(id)));
}

#[test]
fn the_released_state_stays() {
    let id = Uuid([1; 16]);
    let spelled = |text: &str| text.replace("ID", "AQEBAQEBAQEBAQEBAQEBAQ");
    let entry = |phase| TopicEntry { phase, mirror: "a".to_owned(), source_id: id, uncopied: None };
    let phase = |from, to| Change::phase(id, &Transition { from, to: entry(to) });
    for (change, name, value) in [
        (Change::setting("a", "b.c", Some("d")), "mirror.a.b.c", Some("d")),
        (Change::acl("a", "[1]", true), "acl.a.[1]", Some("")),
        (Change::diverged(id, 7, true), "diverged.ID.7", Some("true")),
        (Change::diverged(id, 7, false), "diverged.ID.7", None),
        (Change::epoch(id, 7, 12), "epoch.ID.7", Some("12")),
        (phase(None, Phase::Paused), "topic.ID", Some(">paused a ID")),
        (phase(Some(Phase::Paused), Phase::Mirroring), "topic.ID", Some("paused>mirroring a ID")),
        (phase(Some(Phase::Promoting), Phase::Stopping), "topic.ID", Some("promoting>stopping a ID")),
    ] {
        let resource = state::alter_request(&[change]).resources.remove(0);
        assert_eq!((resource.resource_type, resource.resource_name.as_str()), (4, "2147483646"));
        let config = &resource.configs[0];
        assert_eq!(config.name.as_str(), spelled(name));
        assert_eq!(config.value.as_deref(), value.map(spelled).as_deref());
        assert_eq!(config.config_operation, i8::from(value.is_none()));
    }
    let stopped = TopicEntry { uncopied: Some(5), ..entry(Phase::Stopped) };
    let MetadataRecord::Config(record) = stopped.to_record(id) else { panic!("not a config") };
    assert_eq!((record.resource_type, record.resource_name.as_str()), (4, "2147483646"));
    assert_eq!(format!("{}={}", record.name, record.value.unwrap()), spelled("topic.ID=stopped a ID 5"));
}

#[test]
fn fuzz_commands_and_state() {
    each_seed(500, |random| {
        let position = at(random.below(1 << 40) as i64, random.below(100) as i32 - 1);
        let offset = random.below(1 << 40) as i64;
        for (command, batches) in [
            (Command::Describe, &b""[..]),
            (Command::Append { at: position, log_start_offset: offset }, b"batches"),
            (Command::Truncate { at: position, offset }, b""),
            (Command::Finish, b""),
            (Command::DescribeCopied, b""),
        ] {
            let bytes = command.encode(batches);
            assert_eq!(Command::decode(&bytes), Some((command, batches)));
            if let Some((decoded, batches)) = Command::decode(&mutate(&bytes, random)) {
                assert_eq!(Command::decode(&decoded.encode(batches)), Some((decoded, batches)));
            }
        }
        let topic = random.uuid();
        let to = TopicEntry {
            phase: Phase::ALL[random.below(5) as usize],
            mirror: "old-site".to_owned(),
            source_id: if random.one_in(4) { Uuid::ZERO } else { topic },
            uncopied: random.one_in(2).then_some(offset),
        };
        let transition = Transition { from: Phase::ALL.get(random.below(6) as usize).copied(), to };
        let text = transition.to_string();
        assert_eq!(Transition::parse(&text), Some(transition));
        if let Some(parsed) = Transition::parse(&String::from_utf8_lossy(&mutate(text.as_bytes(), random))) {
            assert_eq!(Transition::parse(&parsed.to_string()), Some(parsed));
        }
        for key in [
            Key::Setting { mirror: "a", key: "sasl.jaas.config" },
            Key::Topic(topic),
            Key::Acl { mirror: "a", acl: "[2,\"a.b\"]" },
            Key::Epoch { topic, partition: 7 },
            Key::Diverged { topic, partition: 7 },
        ] {
            let text = key.to_string();
            assert_eq!(Key::parse(&text), Some(key));
            if let Some(parsed) = Key::parse(&String::from_utf8_lossy(&mutate(text.as_bytes(), random))) {
                assert_eq!(Key::parse(&parsed.to_string()), Some(parsed));
            }
        }
    });
}

#[test]
fn the_epochs_of_a_drill_are_refused_until_its_segments_are_below_the_log_start() {
    let missed = state::Missed {
        discarded_end: 9,
        discarded_epoch_min: 500,
        discarded_epoch_max: 1010,
        ..Default::default()
    };
    for (epoch, log_start_offset, expected) in
        [(3, 0, false), (1010, 0, true), (1010, 9, false), (1011, 0, false)]
    {
        let options = records::BatchOptions { leader_epoch: types::LeaderEpoch(epoch), ..Default::default() };
        let mut batch = records::BatchBuilder::new(options);
        batch.append(0, None, None, &[]).unwrap();
        let fetched =
            copying::Fetched { batches: batch.build().unwrap(), log_start_offset, high_watermark: 20 };
        assert_eq!(missed.revives_discarded(&fetched), expected, "{epoch} {log_start_offset}");
    }
}
