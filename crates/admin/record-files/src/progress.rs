//! Sends the records of an import, and knows how far it got. Partitions acknowledge independently, so after a failure
//! some later records can be written too.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use client::{Error, ErrorCode, Producer, ProducerRecord, RecordMetadata};
use tokio::sync::{Notify, SetOnce};

use crate::warnings::warn_once;
use crate::{Numbered, Tombstones, Warnings};

/// The records from the first unacknowledged one on. This bounds the memory, and the duplicates after a failure.
const WINDOW_MAX: usize = 20_000;
const RANGES_SHOWN_MAX: usize = 20;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fate {
    Unknown,
    Written,
    Failed,
}

pub struct Progress {
    state: Mutex<State>,
    window_has_moved: Notify,
    has_failed: SetOnce<()>,
    warnings: Warnings,
    /// The value of `--skip`.
    skipped: u64,
}

#[derive(Default)]
struct State {
    /// The number of records before the window. All of them are written.
    complete: u64,
    /// The line and the fate of each later record.
    window: VecDeque<(usize, Fate)>,
    last_line: Option<usize>,
    last_place: Option<RecordMetadata>,
    failure: Option<(usize, Error)>,
}

/// The outcome of an import.
pub struct Summary {
    pub written: u64,
    pub failed: u64,
    /// The records for which no response has arrived.
    pub unknown: u64,
    /// The value of `--skip` that continues at the first record that is not known to be written.
    pub skip: u64,
    /// The first and the last line of each run of written records after that one.
    pub also_written: Vec<[usize; 2]>,
    /// The line of the last record that was sent.
    pub last_line: Option<usize>,
    /// Where that record is, if all are written.
    pub last_place: Option<RecordMetadata>,
    /// The line and the error of the record that failed first.
    pub failure: Option<(usize, Error)>,
}

impl Progress {
    pub fn new(skipped: u64, warnings: Warnings) -> Arc<Progress> {
        Arc::new(Progress {
            state: Mutex::default(),
            window_has_moved: Notify::new(),
            has_failed: SetOnce::new(),
            warnings,
            skipped,
        })
    }

    /// Queues a record. Returns false instead if an earlier one has failed.
    pub async fn send(
        self: &Arc<Self>,
        producer: &Producer,
        (line, mut record): Numbered,
        tombstones: &Tombstones,
    ) -> bool {
        while !self.has_failed.initialized() && self.state().window.len() >= WINDOW_MAX {
            self.window_has_moved.notified().await;
        }
        if self.has_failed.initialized() {
            return false;
        }
        let index = self.add(line);
        // A tombstone for several partitions counts as one record, which is written when all of them have it.
        let mut partitions = tombstones.partitions_of(&record);
        record.partition = partitions.pop().or(record.partition);
        for partition in partitions {
            let copy = ProducerRecord { partition: Some(partition), ..record.clone() };
            let outcome = async { producer.send(copy).await?.wait().await }.await;
            if outcome.is_err() {
                self.settle(index, fate(&outcome), outcome);
                return false;
            }
        }
        let timestamp = record.timestamp;
        let progress = Arc::clone(self);
        let completion = Box::new(move |outcome: Result<RecordMetadata, Error>| {
            if let (Ok(place), Some(timestamp)) = (&outcome, timestamp)
                && place.timestamp != timestamp
            {
                warn_once!(
                    progress.warnings,
                    "The topic has message.timestamp.type=LogAppendTime, so the records get the current time instead \
                     of the dump's. --timestamps now turns this warning off."
                );
            }
            progress.settle(index, fate(&outcome), outcome);
        });
        if let Err(error) = producer.send_with(record, completion).await {
            self.settle(index, Fate::Failed, Err(error));
        }
        true
    }

    /// Waits until a record has failed.
    pub async fn failure(&self) {
        self.has_failed.wait().await;
    }

    pub fn summary(&self) -> Summary {
        let mut state = self.state();
        let window = state.window.make_contiguous().to_vec();
        let count = |wanted: Fate| window.iter().filter(|(_, fate)| *fate == wanted).count() as u64;
        let runs = window.split(|(_, fate)| *fate != Fate::Written);
        Summary {
            written: state.complete + count(Fate::Written),
            failed: count(Fate::Failed),
            unknown: count(Fate::Unknown),
            skip: self.skipped + state.complete,
            also_written: runs.filter_map(|run| Some([run.first()?.0, run.last()?.0])).collect(),
            last_line: state.last_line,
            last_place: state.last_place,
            failure: state.failure.clone(),
        }
    }

    fn add(&self, line: usize) -> u64 {
        let mut state = self.state();
        state.last_line = Some(line);
        state.window.push_back((line, Fate::Unknown));
        state.complete + state.window.len() as u64 - 1
    }

    fn settle(&self, index: u64, fate: Fate, outcome: Result<RecordMetadata, Error>) {
        let mut state = self.state();
        let position = (index - state.complete) as usize;
        state.window[position].1 = fate;
        match outcome {
            Ok(place) if position + 1 == state.window.len() => state.last_place = Some(place),
            Err(error) if self.has_failed.set(()).is_ok() => {
                state.failure = Some((state.window[position].0, error))
            }
            _ => {}
        }
        while state.window.front().is_some_and(|(_, fate)| *fate == Fate::Written) {
            state.window.pop_front();
            state.complete += 1;
        }
        self.window_has_moved.notify_one();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn fate(outcome: &Result<RecordMetadata, Error>) -> Fate {
    match outcome {
        Ok(_) => Fate::Written,
        Err(Error::TimedOut(_) | Error::Disconnected(_)) => Fate::Unknown,
        Err(Error::Broker(ErrorCode::RequestTimedOut | ErrorCode::NotEnoughReplicasAfterAppend, _)) => {
            Fate::Unknown
        }
        Err(_) => Fate::Failed,
    }
}

impl Summary {
    /// Warns that a second attempt can write records twice. None if each record has got a response.
    pub fn doubt(&self) -> Option<String> {
        let records = text::plural(self.unknown as usize, "record");
        (self.unknown > 0).then(|| {
            format!("{records} may have been written without a confirmation. Look at the topic before you send again.")
        })
    }

    /// Says what an import that has stopped early has written, and how to continue. None if it has written nothing.
    pub fn how_far(&self) -> Option<String> {
        if self.written + self.unknown == 0 {
            return None;
        }
        let skip = self.skip;
        let mut text = match skip {
            0 => "The input's first record was not acknowledged.".to_owned(),
            _ => format!(
                "The input is written up to and including record {skip}. To continue there, add --skip {skip}."
            ),
        };
        if !self.also_written.is_empty() {
            let range = |[first, last]: &[usize; 2]| {
                if first == last { first.to_string() } else { format!("{first}-{last}") }
            };
            let mut ranges: Vec<String> =
                self.also_written.iter().take(RANGES_SHOWN_MAX).map(range).collect();
            if let Some([.., [_, last]]) = self.also_written.get(RANGES_SHOWN_MAX..) {
                ranges.push(format!("and others up to {last}"));
            }
            text += &format!(
                " The records of these later lines are written too, and would be repeated: {}.",
                ranges.join(", ")
            );
        }
        Some(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partial_write_names_what_is_written_in_any_order_of_responses() {
        let written = || Ok(RecordMetadata { partition: 0, offset: 0, timestamp: 0 });
        let refused = Err(Error::Broker(ErrorCode::InvalidRecord, None));
        let lost = Err(Error::TimedOut(String::new()));
        let outcomes = [written(), written(), refused, written(), written(), lost, written()];
        testkit::fuzzing::each_seed(20, |random| {
            let progress = Progress::new(10, Warnings::new(drop));
            let mut open: Vec<_> =
                (12..).zip(outcomes.clone()).map(|(line, outcome)| (progress.add(line), outcome)).collect();
            while !open.is_empty() {
                let (index, outcome) = open.swap_remove(random.below(open.len() as u64) as usize);
                progress.settle(index, fate(&outcome), outcome);
            }
            let summary = progress.summary();
            assert_eq!([summary.written, summary.failed, summary.unknown, summary.skip], [5, 1, 1, 12]);
            assert!(summary.doubt().unwrap().starts_with("1 record may have been written"));
            assert!(summary.how_far().unwrap().ends_with("repeated: 15-16, 18."));
        });
    }
}
