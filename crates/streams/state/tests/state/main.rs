//! Stores against simple models, after a real `kill -9`, and in directories that others use.

mod directory;
mod kill;
mod model;

use std::path::Path;
use std::sync::Arc;

use client::{Bytes, ConsumerRecord, TimestampType};
use streams_state::{ChangelogRecord, Found, OpenStore, Scan, State, StateOptions, Store, StoreSpec, TaskId};

const TASK: TaskId = TaskId { subtopology: 0, partition: 0 };

fn state(path: &Path) -> State {
    State::open(path, "app", StateOptions::default()).unwrap()
}

fn open(state: &State, spec: &StoreSpec) -> OpenStore {
    state.open_store(TASK, Arc::new(spec.clone()), "log".into()).unwrap()
}

fn scan(store: &mut Store, mut scan: Scan) -> Vec<Found> {
    let pages = std::iter::repeat_with(|| store.next_page(&mut scan).unwrap());
    pages.take_while(|page| !page.is_empty()).flatten().collect()
}

fn consumed(offset: usize, record: ChangelogRecord) -> ConsumerRecord {
    ConsumerRecord {
        topic: "log".into(),
        partition: 0,
        offset: offset as i64,
        timestamp: record.timestamp.unwrap(),
        timestamp_type: TimestampType::CreateTime,
        leader_epoch: None,
        key: Some(Bytes::copy_from_slice(record.key)),
        value: record.value.map(Bytes::copy_from_slice),
        headers: Vec::new(),
    }
}
