//! Compares the formats and the assignor with what a worker of Apache Kafka has written (`compat/connect`).

use serde_json::Value;

use super::config_record::ConfigRecord;
use super::config_state::ConfigState;
use super::member::{Election, Member};
use super::status::StatusRecord;
use super::wire::{Assignment, Claim, Protocol};

fn rows(table: &'static str) -> impl Iterator<Item = Vec<&'static str>> {
    table.lines().filter(|line| !line.starts_with('#')).map(|line| line.split('\t').collect())
}

/// The offset, the key and the value of each record.
fn records(table: &'static str) -> Vec<(i64, &'static str, Option<&'static [u8]>)> {
    rows(table)
        .map(|row| (row[1].parse().unwrap(), row[2], (row[3] != "null").then_some(row[3].as_bytes())))
        .collect()
}

pub fn config_topic() -> Vec<(i64, &'static str, Option<&'static [u8]>)> {
    records(include_str!("../../../../../compat/connect/config-topic.tsv"))
}

pub fn status_topic() -> Vec<(i64, &'static str, Option<&'static [u8]>)> {
    records(include_str!("../../../../../compat/connect/status-topic.tsv"))
}

/// The claim and the assignment of each generation.
pub fn generations() -> Vec<(Vec<u8>, Vec<u8>)> {
    let bytes = |hex: &str| {
        (0..hex.len() / 2).map(|at| u8::from_str_radix(&hex[2 * at..][..2], 16).unwrap()).collect()
    };
    rows(include_str!("../../../../../compat/connect/group.tsv"))
        .map(|row| (bytes(row[3]), bytes(row[4])))
        .collect()
}

#[test]
fn config_records_are_written_as_kafka_writes_them() {
    for (_, key, value) in config_topic() {
        let (our_key, ours) = ConfigRecord::decode(key.as_bytes(), value).unwrap().encode();
        assert_eq!(our_key, key);
        if value.is_some_and(|value| value.starts_with(b"{\"properties\"")) {
            // The order of a config's keys has no meaning.
            let parse = |bytes: &[u8]| (bytes.len(), serde_json::from_slice::<Value>(bytes).unwrap());
            assert_eq!(ours.as_deref().map(parse), value.map(parse), "{key}");
        } else {
            assert_eq!(ours.as_deref(), value, "{key}");
        }
    }
}

#[test]
fn status_records_are_written_as_kafka_writes_them() {
    for (_, key, value) in status_topic() {
        let ours = StatusRecord::decode(key.as_bytes(), value).unwrap().encode();
        assert_eq!((ours.0.as_str(), ours.1.as_deref()), (key, value));
    }
}

/// Kafka lists the connectors in the order in which it has got them, so the bytes are equal only with one connector.
#[test]
fn group_messages_are_written_as_kafka_writes_them() {
    let mut equal = 0;
    for (claim, assignment) in generations() {
        let ours = Claim::decode(&claim).unwrap().encode(Protocol::Sessioned);
        assert_eq!((ours.len(), Claim::decode(&ours)), (claim.len(), Claim::decode(&claim)));
        equal += usize::from(ours == claim);
        let ours = Assignment::decode(&assignment).unwrap().encode(Protocol::Sessioned);
        assert_eq!(ours, assignment);
    }
    assert!(equal >= 4, "{equal}");
}

#[test]
fn the_leader_decides_as_kafka_did() {
    let mut records = config_topic().into_iter().peekable();
    let mut configs = ConfigState::default();
    for (claim, assignment) in generations() {
        let (claim, expected) = (Claim::decode(&claim).unwrap(), Assignment::decode(&assignment).unwrap());
        while let Some((offset, key, value)) =
            records.next_if(|(offset, ..)| *offset < expected.config_offset)
        {
            configs.replay(offset, ConfigRecord::decode(key.as_bytes(), value).unwrap());
        }
        let mut member = Member::new(claim.url.clone(), Protocol::Sessioned, 0);
        let leader = expected.leader.clone();
        let election =
            Election { protocol: Protocol::Sessioned, claims: [(leader.clone(), claim)].into(), leader };
        assert_eq!(configs.offset(), expected.config_offset);
        assert_eq!(member.lead(0, election, Some(&configs))[0].1, expected);
    }
}
