//! The keys and values of the state, as they are stored, and damaged.

use std::collections::BTreeMap;

use balancer::Reason;
use balancer::state::{Change, Handover, Intent, Key, Mode, OwnMove, Progress, State, Trigger};
use platform::Random;
use protocol::records::metadata::MetadataRecord;
use types::{TopicIdPartition, Uuid};

const ID: Uuid = Uuid([1; 16]);
const PARTITION: TopicIdPartition = TopicIdPartition { topic_id: ID, partition: 7 };

const STORED: [(&str, &str); 18] = [
    ("balance", "requested"),
    ("broker.1", "draining"),
    ("broker.2", "restart 40"),
    ("broker.3", "removed AQEBAQEBAQEBAQEBAQEBAQ,AgICAgICAgICAgICAgICAg"),
    ("broker.4", "joining"),
    ("broker.5", "maintenance"),
    ("directory.AQEBAQEBAQEBAQEBAQEBAQ.7.2", "AQEBAQEBAQEBAQEBAQEBAQ"),
    ("members", "1,2"),
    ("move.AQEBAQEBAQEBAQEBAQEBAQ.7", "drain 100 2,4"),
    ("pinned.AQEBAQEBAQEBAQEBAQEBAQ", "true"),
    ("progress", "1,2,3,4"),
    ("replicas.AQEBAQEBAQEBAQEBAQEBAQ", "3"),
    ("handover.AQEBAQEBAQEBAQEBAQEBAQ.7", "9,2"),
    ("new.cluster", "true"),
    ("rate", "1000"),
    ("survey", "6"),
    ("unreachable.2", "refused"),
    ("waiting", "a reason"),
];

#[test]
fn the_stored_format_is_read() {
    let configs = BTreeMap::from(STORED.map(|(name, value)| (name.to_owned(), value.to_owned())));
    let state = State::new(&configs);
    let Some(Intent::Removed(directories)) = state.intent(3) else { panic!("not removed") };
    assert_eq!(directories.ids(), [ID, Uuid([2; 16])]);
    let intents = [
        Intent::Draining,
        Intent::Restart(Some(40)),
        Intent::Removed(directories),
        Intent::Joining,
        Intent::Maintenance,
    ];
    assert_eq!(Vec::from_iter(state.intents()), Vec::from_iter((1..).zip(intents)));
    let own = OwnMove { reason: Reason::Drain, bytes: 100, to: vec![2, 4] };
    assert_eq!(Vec::from_iter(state.moves()), [(PARTITION, own)]);
    assert_eq!(Vec::from_iter(state.directory_moves()), [(PARTITION, 2, ID)]);
    assert_eq!(Vec::from_iter(state.pinned_topics()), [ID]);
    assert_eq!(Vec::from_iter(state.replication_factors()), [(ID, 3)]);
    assert_eq!(state.members(), [1, 2].into());
    assert_eq!(state.progress().queued_bytes, 4);
    assert!(state.has_balance_job(Trigger::Requested));
    assert_eq!(state.successor(PARTITION, 9), Some(2));
    assert_eq!((state.rate(), state.survey()), (Some(1000), Some(6)));
    assert_eq!((state.unreachable(2), state.waiting()), (Some("refused"), Some("a reason")));
}

#[test]
fn the_stored_format_is_written() {
    let changes: [Change; STORED.len()] = [
        Change::balance(Trigger::Requested),
        Change::intent(1, Intent::Draining),
        Change::intent(2, Intent::Restart(Some(40))),
        Change::removed(3, &[ID, Uuid([2; 16])]),
        Change::intent(4, Intent::Joining),
        Change::intent(5, Intent::Maintenance),
        Change::directory_move(PARTITION, 2, ID),
        Change::members(&[1, 2].into()),
        Change::own_move(PARTITION, &OwnMove { reason: Reason::Drain, bytes: 100, to: vec![2, 4] }),
        Change::pin(ID),
        Change::progress(Some(Progress {
            started_moves: 1,
            started_bytes: 2,
            queued_moves: 3,
            queued_bytes: 4,
        })),
        Change::replication_factor(ID, 3),
        Change::handover(PARTITION, Handover { leader_epoch: 9, successor: 2 }),
        Change::new_cluster(),
        Change::rate(Some(1000)),
        Change::survey(Some(6)),
        Change::unreachable(2, Some("refused".to_owned())),
        Change::waiting(Some("a reason")),
    ];
    let others = [
        (Change::balance(Trigger::Automatic), ("balance", "automatic")),
        (Change::intent(2, Intent::Restart(None)), ("broker.2", "restart")),
    ];
    for (change, (name, value)) in changes.into_iter().zip(STORED).chain(others) {
        let MetadataRecord::Config(record) = change.into_record() else { panic!("not a config") };
        assert_eq!((record.resource_type, record.resource_name.as_str()), (4, "2147483647"));
        assert_eq!((record.name.as_str(), record.value.as_deref()), (name, Some(value)));
    }
    let reasons = "replication_factor drain racks disk_capacity even_replicas even_bytes even_leaders";
    assert_eq!(Reason::ALL.map(Reason::name).join(" "), reasons);
}

#[test]
fn the_settings_are_described_with_the_state() {
    let configs = State::new(&BTreeMap::new()).describe(Mode::Scaling, 80, 1000);
    let lines = Vec::from_iter(configs.iter().map(|(name, value)| format!("{name}={value}")));
    assert_eq!(lines, ["bytes.per.second=1000", "disk.max.percent=80", "mode=scaling"]);
}

#[test]
fn fuzz_whatever_is_accepted_is_written_back_with_the_same_meaning() {
    let mut random = Random::new(1);
    for round in 0..20_000 {
        let (name, value) = STORED[round % STORED.len()];
        let mut text = Vec::from_iter(if random.one_in(2) { name } else { value }.chars());
        for _ in 0..random.below(3) {
            let at = random.below(text.len() as u64) as usize;
            text[at] = ['.', ',', ' ', '-', '+', '0', '9', 'é'][random.below(8) as usize];
        }
        let text = String::from_iter(text);
        assert!(Key::parse(&text).is_none_or(|key| key.to_string() == text));
        assert!(Intent::parse(&text).is_none_or(|one| Intent::parse(&one.to_string()) == Some(one)));
        assert!(OwnMove::parse(&text).is_none_or(|one| OwnMove::parse(&one.to_string()) == Some(one)));
        assert!(Progress::parse(&text).is_none_or(|one| Progress::parse(&one.to_string()) == Some(one)));
    }
}
