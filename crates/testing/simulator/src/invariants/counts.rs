//! Invariants of the Streams application (`clients/counting`).
//!
//! - Each input is counted once: a read_committed consumer of the output gets one count for each offset of each input,
//!   in order and with the right number. At the end it has those of all acknowledged records.
//! - No store is ahead of its committed offsets: a group's stable offset covers every record that any instance's disk
//!   had counted when the offset was requested.
//! - A task takes records in the order of their times, as far as the brokers have told it of them.

use std::collections::BTreeMap;

use super::exactly_once::violation;
use crate::model::Model;

pub const INPUTS: [&str; 2] = ["left", "right"];
pub const CHANGELOG: &str = "counting-changelog";
pub const OUTPUT: &str = "counted";
/// The store has this many rows for each input, and the records take turns among them.
const ROWS_PER_INPUT: i64 = 3;

/// A partition of an input: the index into `INPUTS`, and the partition's number.
pub type InputPartition = (usize, i32);

/// The result of counting one record. It is the value in the changelog and in the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Count {
    pub input: usize,
    pub offset: i64,
    pub count: i64,
}

impl Count {
    pub fn encode(self) -> Vec<u8> {
        [self.input as i64, self.offset, self.count].map(i64::to_be_bytes).concat()
    }

    pub fn decode(bytes: &[u8]) -> Count {
        let fields: [[u8; 8]; 3] = bytes.as_chunks().0.try_into().expect("a task wrote the record");
        let [input, offset, count] = fields.map(i64::from_be_bytes);
        Count { input: input as usize, offset, count }
    }
}

/// The row that counts a record.
pub fn row_of(input: usize, offset: i64) -> i64 {
    input as i64 * ROWS_PER_INPUT + offset % ROWS_PER_INPUT
}

/// The application's timestamp extractor. The inputs advance at different paces.
pub fn time_of(input: usize, offset: i64) -> i64 {
    offset * (2 + input as i64)
}

/// Numbers of records, by partition.
#[derive(Default)]
pub struct Ends(BTreeMap<InputPartition, i64>);

impl Ends {
    pub fn get(&self, partition: InputPartition) -> i64 {
        self.0.get(&partition).copied().unwrap_or(0)
    }

    pub fn raise(&mut self, partition: InputPartition, end: i64) {
        self.0.insert(partition, end.max(self.get(partition)));
    }
}

#[derive(Default)]
pub struct Counts {
    /// Whether the application stands still while `streams.version` is 0.
    pub needs_streams_groups: bool,
    /// The records that the brokers have acknowledged.
    pub fed: Ends,
    /// The records that a store on a disk has counted.
    pub saved: Ends,
    /// The records whose counts were read from the output.
    read: Ends,
}

impl Counts {
    /// Describes an acknowledged record whose count is not in the output.
    pub fn missing(&self) -> Option<String> {
        let (&(input, partition), fed) = self.fed.0.iter().find(|(id, fed)| self.read.get(**id) < **fed)?;
        let read = self.read.get((input, partition));
        Some(format!("{read} of {fed} records of {}-{partition} are counted", INPUTS[input]))
    }
}

/// Checks the next committed record of the output.
pub fn check_output(model: &mut Model, partition: i32, found: Count) {
    let offset = model.counts.read.get((found.input, partition));
    let due = Count { input: found.input, offset, count: offset / ROWS_PER_INPUT + 1 };
    if found != due {
        violation(model, format!("{OUTPUT}-{partition} has {found:?} where {due:?} is due"));
    }
    model.counts.read.raise((found.input, partition), found.offset + 1);
}

/// Checks a stable offset. `saved` is `Counts::saved` at the time of the request.
pub fn check_offset(model: &mut Model, (input, partition): InputPartition, offset: i64, saved: i64) {
    if offset < saved {
        let name = INPUTS[input];
        violation(
            model,
            format!("a store has saved {saved} records of {name}-{partition}, but {offset} are committed"),
        );
    }
}

/// Checks that a task that takes a record of this time passes over none of an input's `known` offsets.
pub fn check_order(model: &mut Model, time: i64, input: usize, known: std::ops::Range<i64>) {
    if !known.is_empty() && time_of(input, known.start) < time {
        let name = INPUTS[input];
        violation(
            model,
            format!("a task takes a record of time {time} before offset {} of {name}", known.start),
        );
    }
}
