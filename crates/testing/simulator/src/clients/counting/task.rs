//! A task of the application: it asks for its offsets, restores its store, and then counts.

use std::collections::BTreeMap;

use protocol::messages::fetch_response::PartitionData;
use streams_rules::order::{Head, Order};
use streams_rules::restore::{Log, Restoring};

use super::instance::now_ms;
use crate::clients::copying::reader::committed_records;
use crate::commands::ClientContext;
use crate::invariants::counts::{self, Count, INPUTS, row_of, time_of};

/// `max.task.idle.ms`.
const IDLE_MS: i64 = 50;
/// Stands for the producer's `batch.size`. A batch must fit into a segment, and the smallest have 8,000 bytes.
const BATCH_RECORDS_MAX: usize = 100;

#[derive(Clone, Debug, Default)]
pub struct Store {
    /// The last count of each row.
    pub rows: BTreeMap<i64, Count>,
    /// The checkpoint: the first offset of the changelog that the store lacks.
    pub next_offset: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    AskingOffsets,
    AskingEnd,
    Restoring(Restoring),
    Running,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Input {
    /// The first offset that is not processed.
    pub next: i64,
    /// The offset after the records that were fetched.
    pub fetched: i64,
    /// The end of the partition in the last response.
    end: i64,
}

pub struct Task {
    pub is_standby: bool,
    pub phase: Phase,
    pub store: Store,
    pub inputs: [Input; INPUTS.len()],
    heads: [Head; INPUTS.len()],
    order: Order,
    /// The counts that are not written yet.
    pub unsent: Vec<Count>,
    pub needs_commit: bool,
}

impl Task {
    pub fn open(store: Store, is_standby: bool) -> Task {
        Task {
            is_standby,
            phase: if is_standby { Phase::AskingEnd } else { Phase::AskingOffsets },
            store,
            inputs: Default::default(),
            heads: INPUTS.map(|_| Head::new(-1)),
            order: Order::default(),
            unsent: Vec::new(),
            needs_commit: false,
        }
    }

    pub fn on_offsets(&mut self, offsets: [i64; INPUTS.len()]) {
        self.inputs = offsets.map(|offset| Input { next: offset, fetched: offset, end: offset });
        self.phase = Phase::AskingEnd;
    }

    /// Takes the high watermark of the changelog. A store that does not fit it is wiped.
    pub fn on_end(&mut self, api: &mut ClientContext<'_>, end: i64) {
        match Restoring::begin(self.store.next_offset, Log { start: 0, end, limit: None }) {
            Some(restoring) => self.go_on(api, restoring),
            None => *self = Task::open(Store::default(), self.is_standby),
        }
    }

    pub fn on_changelog(&mut self, api: &mut ClientContext<'_>, data: &PartitionData) {
        let Phase::Restoring(mut restoring) = self.phase else { return };
        let mut position = restoring.position;
        let records = committed_records(data, &mut position);
        let taken = restoring.advance(records.iter().map(|(offset, _)| *offset), position);
        for count in records[..taken].iter().map(|(_, value)| Count::decode(value)) {
            api.coverage.count("streams", if self.is_standby { "copied by standbys" } else { "restored" });
            self.store.rows.insert(row_of(count.input, count.offset), count);
        }
        self.store.next_offset = Some(restoring.position);
        self.go_on(api, restoring);
    }

    fn go_on(&mut self, api: &mut ClientContext<'_>, restoring: Restoring) {
        self.phase =
            if restoring.reads_on(self.is_standby) { Phase::Restoring(restoring) } else { Phase::Running };
        if self.phase == Phase::Running {
            api.coverage.count("streams", "tasks started");
        }
    }

    /// Takes the records of an input that had none left.
    pub fn on_input(&mut self, input: usize, data: &PartitionData) {
        let Input { fetched, end, .. } = &mut self.inputs[input];
        if !committed_records(data, fetched).is_empty() {
            self.order.on_filled(&mut self.heads[input]);
        }
        *end = data.last_stable_offset.max(*fetched);
        self.heads[input].lag = Some(*end - *fetched);
    }

    /// Counts records until the task must wait, or its batch is full.
    pub fn process(&mut self, api: &mut ClientContext<'_>) {
        while self.unsent.len() < BATCH_RECORDS_MAX {
            for (input, Input { next, fetched, .. }) in self.inputs.into_iter().enumerate() {
                self.heads[input].time = (next < fetched).then(|| time_of(input, next));
            }
            let Some(chosen) = self.order.next(self.heads.iter_mut(), now_ms(api), IDLE_MS) else { return };
            for (input, Input { next, end, .. }) in self.inputs.into_iter().enumerate() {
                counts::check_order(api.model, chosen.time, input, next..end);
            }
            let (input, offset) = (chosen.input, self.inputs[chosen.input].next);
            let row =
                self.store.rows.entry(row_of(input, offset)).or_insert(Count { input, offset, count: 0 });
            (row.offset, row.count) = (offset, row.count + 1);
            self.unsent.push(*row);
            (self.inputs[input].next, self.needs_commit) = (offset + 1, true);
        }
    }
}
