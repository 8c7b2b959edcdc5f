//! Drives one task by hand, as a runtime does.

use std::sync::Arc;

use barnabas_streams_topology::{
    Bytes, Commit, ConsumerRecord, Input, ProducerRecord, State, StateOptions, Task, TaskConfig, TaskId,
    TopicPartition, Topology,
};
use client::TimestampType;

pub fn partition(topic: &str) -> TopicPartition {
    TopicPartition { topic: topic.into(), partition: 0 }
}

pub fn in_memory() -> State {
    State::in_memory(StateOptions::default())
}

pub fn standby(topology: &Topology, config: TaskConfig, state: &State) -> Task {
    let id = TaskId { subtopology: 0, partition: 0 };
    Task::new(&topology.plan("app").unwrap(), id, &Arc::new(config), state).unwrap()
}

/// An active task that reads `in`.
pub fn active(topology: &Topology, state: &State) -> Task {
    let mut task = standby(topology, TaskConfig::default(), state);
    start(&mut task, &["in"]);
    task
}

pub fn start(task: &mut Task, topics: &[&str]) {
    task.start(
        topics.iter().map(|topic| Input { partition: partition(topic), committed: None }).collect(),
        0,
    )
    .unwrap();
}

pub fn consumed(offset: i64, record: &ProducerRecord) -> ConsumerRecord {
    ConsumerRecord {
        topic: record.topic.clone(),
        partition: 0,
        offset,
        timestamp: record.timestamp.unwrap(),
        timestamp_type: TimestampType::CreateTime,
        leader_epoch: Some(3),
        key: record.key.clone(),
        value: record.value.clone(),
        headers: record.headers.clone(),
    }
}

/// Adds records such as `key=value@time`, from this offset. `key@time` has no value.
pub fn add(task: &mut Task, topic: &str, first_offset: i64, records: &str) {
    let record = |(text, offset): (&str, i64)| {
        let (rest, time) = text.split_once('@').unwrap();
        let mut parts = rest.split('=').map(|part| Bytes::from(part.to_owned()));
        let (key, value, timestamp) = (parts.next(), parts.next(), time.parse().ok());
        consumed(offset, &ProducerRecord { topic: topic.into(), key, value, timestamp, ..Default::default() })
    };
    task.add_records(&partition(topic), records.split(' ').zip(first_offset..).map(record));
}

pub fn drain(task: &mut Task) -> Vec<ProducerRecord> {
    let mut records = Vec::new();
    let collect = |output: barnabas_streams_topology::Output| {
        records.push(output.to_record());
        Ok::<_, ()>(())
    };
    task.drain_output(collect).unwrap();
    records
}

/// Takes all output, and shows that of `out` as [`add`] takes it.
pub fn shown(task: &mut Task) -> String {
    let text = |bytes: Option<Bytes>| String::from_utf8(bytes.unwrap_or_default().into()).unwrap();
    let show = |record: ProducerRecord| {
        format!("{}={}@{}", text(record.key), text(record.value), record.timestamp.unwrap())
    };
    drain(task).into_iter().filter(|record| &*record.topic == "out").map(show).collect::<Vec<_>>().join(" ")
}

/// Processes all that it can, and shows the output.
pub fn process(task: &mut Task, now: i64) -> String {
    task.process(now, usize::MAX).unwrap();
    shown(task)
}

/// Commits, with this end of each changelog. Returns the offsets, and shows the output.
pub fn commit(task: &mut Task, changelog_end: i64) -> (Vec<Commit>, String) {
    let offsets = task.prepare_commit(0).unwrap().unwrap();
    let output = shown(task);
    task.committed(|_| Some(changelog_end)).unwrap();
    (offsets, output)
}
