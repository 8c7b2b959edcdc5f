//! A change of the quorum's leader never loses or changes committed records of the metadata log. Each epoch has one
//! leader.

use std::collections::BTreeMap;

use records::control::ControlRecord;
use records::{Batch, Batches};

const BYTES_MAX: usize = 16 << 20;

/// The end offset (exclusive) and checksum of a committed batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Entry {
    next: i64,
    crc: u32,
}

#[derive(Default)]
pub struct MetadataLog {
    /// Committed batches by base offset.
    committed: BTreeMap<i64, Entry>,
    /// The leader of each epoch.
    leaders: BTreeMap<i32, i32>,
    /// Offset of the first record that the leader of each epoch wrote.
    starts: BTreeMap<i32, i64>,
    /// The highest offset that any leader has reported as committed.
    reported: i64,
}

/// The end offset (exclusive) and leader epoch of the last batch that was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Read {
    pub next: i64,
    pub epoch: i32,
}

impl MetadataLog {
    /// Checks newly read batches against the batches that were read earlier. Records below `committed` are known to be
    /// committed. Returns the end offset and the epoch of the last batch.
    pub fn check(&mut self, bytes: &[u8], committed: i64, source: &str) -> Result<Option<Read>, String> {
        let mut last = None;
        for batch in Batches::new(bytes) {
            let batch =
                batch.map_err(|error| format!("{source}: the log has bytes that are no batch: {error}"))?;
            let (base, next) = (batch.base_offset().0, batch.next_offset().0);
            let epoch = batch.leader_epoch().0;
            if last.is_some_and(|before: Read| before.next != base || before.epoch > epoch) {
                return Err(format!("{source}: after {last:?} comes offset {base} of epoch {epoch}"));
            }
            batch
                .verify_crc()
                .map_err(|error| format!("{source}: the batch at {base} is damaged: {error}"))?;
            last = Some(Read { next, epoch });
            self.check_leader(&batch, epoch, source)?;
            if next <= committed {
                self.check_committed(base, Entry { next, crc: batch.crc() }, source)?;
            }
        }
        Ok(last)
    }

    /// Checks what a leader reports as committed. Records of earlier epochs are committed only together with a record
    /// of the leader's own epoch.
    pub fn check_report(&mut self, epoch: i32, committed: i64, source: &str) -> Result<(), String> {
        let before = self.reported;
        self.reported = committed.max(before);
        match self.starts.get(&epoch) {
            Some(start) if committed > before && committed <= *start => Err(format!(
                "{source} leads from {start} on in epoch {epoch}, and reports {committed} as committed after {before}"
            )),
            _ => Ok(()),
        }
    }

    fn check_committed(&mut self, base: i64, entry: Entry, source: &str) -> Result<(), String> {
        let overlapping = self.committed.range(..entry.next).next_back().map(|(at, known)| (*at, *known));
        match overlapping {
            Some((at, known)) if known.next > base && (at, known) != (base, entry) => Err(format!(
                "{source}: the committed batch at {base} is {entry:?}, but was {known:?} at {at}"
            )),
            _ => {
                self.committed.insert(base, entry);
                Ok(())
            }
        }
    }

    /// Compares a log at the end of a run with the committed batches.
    pub fn compare(&self, bytes: &[u8], source: &str) -> Result<(), String> {
        for batch in Batches::new(bytes).flatten() {
            let (base, entry) =
                (batch.base_offset().0, Entry { next: batch.next_offset().0, crc: batch.crc() });
            if let Some(known) = self.committed.get(&base).filter(|known| **known != entry) {
                return Err(format!(
                    "{source}: the batch at {base} is {entry:?}, but {known:?} was committed"
                ));
            }
        }
        Ok(())
    }

    /// Records that a node claims to be the leader of this epoch. Returns a violation if another node has already
    /// claimed it.
    pub fn claim(&mut self, epoch: i32, leader: i32, source: &str) -> Result<(), String> {
        match *self.leaders.entry(epoch).or_insert(leader) {
            known if known != leader => {
                Err(format!("{source}: nodes {known} and {leader} both lead in epoch {epoch}"))
            }
            _ => Ok(()),
        }
    }

    fn check_leader(&mut self, batch: &Batch<'_>, epoch: i32, source: &str) -> Result<(), String> {
        if !batch.is_control() {
            return Ok(());
        }
        let Ok(data) = batch.data(BYTES_MAX) else { return Ok(()) };
        for record in batch.records(&data).flatten() {
            let decoded =
                ControlRecord::decode(record.key.unwrap_or_default(), record.value.unwrap_or_default());
            if let Ok(Some(ControlRecord::LeaderChange(change))) = decoded {
                self.claim(epoch, change.leader_id.0, source)?;
                self.starts.entry(epoch).or_insert(batch.base_offset().0);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use records::control::{LeaderChange, control_batch};
    use records::{BatchBuilder, BatchOptions};
    use types::{LeaderEpoch, NodeId, Offset};

    use super::*;

    fn options(base: i64, epoch: i32) -> BatchOptions {
        BatchOptions { base_offset: Offset(base), leader_epoch: LeaderEpoch(epoch), ..Default::default() }
    }

    fn change(base: i64, epoch: i32, leader: i32) -> Vec<u8> {
        let change = LeaderChange { leader_id: NodeId(leader), voters: vec![], granting_voters: vec![] };
        control_batch(options(base, epoch), 1, &[ControlRecord::LeaderChange(change)]).unwrap().to_vec()
    }

    fn data(base: i64, epoch: i32, value: &[u8]) -> Vec<u8> {
        let mut builder = BatchBuilder::new(options(base, epoch));
        builder.append(1, None, Some(value), &[]).unwrap();
        builder.build().unwrap().to_vec()
    }

    #[test]
    fn committed_records_do_not_change_and_an_epoch_has_one_leader() {
        let first = [change(0, 1, 1), data(1, 1, b"a"), data(2, 1, b"b")].concat();
        for (then, committed, holds) in [
            (data(2, 1, b"b"), 3, true),
            // the last batch of the first answer was not committed, so another one may replace it
            ([change(2, 2, 3), data(3, 2, b"x")].concat(), 4, true),
            (data(1, 1, b"c"), 2, false),
            (change(1, 2, 2), 2, false),
            (change(5, 1, 2), 0, false),
            ([data(3, 2, b"x"), data(4, 1, b"y")].concat(), 0, false),
            ([data(3, 2, b"x"), data(5, 2, b"y")].concat(), 0, false),
        ] {
            let mut log = MetadataLog::default();
            assert_eq!(log.check(&first, 2, "test"), Ok(Some(Read { next: 3, epoch: 1 })));
            assert_eq!(log.check(&then, committed, "test").is_ok(), holds, "{then:?}");
        }
    }
}
