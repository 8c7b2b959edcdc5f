//! The context of one turn, passed down to the groups: time, configuration, randomness, and where replies and
//! writes go.

use platform::{ClusterClock, Random, Time};
use protocol::{ErrorCode, Str};
use types::{ProducerEpoch, ProducerId};

use super::GroupConfig;
use super::io::{Context, Effects, Response};
use super::pending::{Change, Completion, PendingWrite, PendingWrites};
use crate::runtime::{GroupEvent, GroupEventKind, Token, Topics, Write, WriteId, WriteRecord, append_error};

/// The maximum number of tombstones in one write. It keeps the batch far below any commonly used `max.message.bytes`.
pub(crate) const TOMBSTONES_MAX: usize = 1_000;
/// The most bytes of group ids and member ids whose tombstones a timer puts into one batch. Each id stands in about
/// three tombstones. A batch above `max.message.bytes` would fail each time, and nothing would expire.
pub(crate) const REMOVED_ID_BYTES_MAX: usize = 32 << 10;

pub(crate) struct GroupTurn<'a> {
    pub now: Time,
    pub clock: ClusterClock,
    pub config: &'a GroupConfig,
    pub random: &'a mut Random,
    pub topics: &'a dyn Topics,
    pub effects: &'a mut Effects,
    pub writes: &'a mut PendingWrites,
}

impl<'a> GroupTurn<'a> {
    pub fn new(
        context: &'a mut Context<'_>,
        effects: &'a mut Effects,
        writes: &'a mut PendingWrites,
    ) -> GroupTurn<'a> {
        GroupTurn {
            now: context.now,
            clock: context.clock,
            config: context.config,
            random: context.random,
            topics: context.topics,
            effects,
            writes,
        }
    }

    pub fn reply(&mut self, token: Token, response: Response) {
        self.effects.replies.push((token, response));
    }

    pub fn report(&mut self, group: &Str, kind: GroupEventKind, causes_rebalance: bool) {
        self.effects.events.push(GroupEvent { group: group.clone(), kind, causes_rebalance });
    }

    /// Queues records for the broker to append. When they are committed, their changes are applied and `completion`
    /// runs.
    pub fn write(&mut self, records: Vec<(WriteRecord, Change)>, completion: Completion) {
        self.write_as(None, records, completion);
    }

    /// Like `write`. If the records belong to a transaction, `producer` is the producer of that transaction.
    pub fn write_as(
        &mut self,
        producer: Option<(ProducerId, ProducerEpoch)>,
        records: Vec<(WriteRecord, Change)>,
        completion: Completion,
    ) {
        let (records, changes) = records.into_iter().unzip();
        let deadline_us = self.after_ms(self.config.write_timeout_ms);
        let write = PendingWrite { changes, producer: producer.map(|(id, _)| id), completion, deadline_us };
        let id = self.writes.add(write);
        self.effects.writes.push(Write { id, records, timestamp_ms: self.now.wall_ms, producer });
    }

    /// Writes tombstones, in several batches if there are many. The records in `together` all go into the last batch,
    /// and `completion` runs after that batch. A batch that cannot be appended is not retried, so its offsets and
    /// groups remain. Expired ones are removed by the next expiry sweep. Offsets of deleted topics are removed when the
    /// log is next loaded, and OffsetFetch hides them until then.
    pub fn write_tombstones(
        &mut self,
        mut records: Vec<(WriteRecord, Change)>,
        together: Vec<(WriteRecord, Change)>,
        completion: Completion,
    ) {
        while records.len() > TOMBSTONES_MAX {
            let rest = records.split_off(TOMBSTONES_MAX);
            self.write(std::mem::replace(&mut records, rest), Completion::Nothing);
        }
        records.extend(together);
        match completion {
            Completion::Reply(token, response) if records.is_empty() => self.reply(token, response),
            completion => self.write(records, completion),
        }
    }

    /// The id of the write that was most recently queued in this turn.
    pub fn last_write(&self) -> WriteId {
        self.effects.writes.last().expect("the caller has written").id
    }

    /// Returns the member id that a request to a consumer or streams group has sent, or generates one if it is empty.
    pub fn member_id_or_new(&mut self, sent: &Str) -> Str {
        if sent.is_empty() { Str::from(self.random.uuid().to_string()) } else { sent.clone() }
    }

    /// The time `ms` from now, in monotonic microseconds. A negative timeout is due at once.
    pub fn after_ms(&self, ms: i32) -> u64 {
        self.now.monotonic_us.saturating_add(u64::try_from(ms).unwrap_or(0) * 1000)
    }

    pub fn is_due(&self, deadline: u64) -> bool {
        deadline <= self.now.monotonic_us
    }
}

/// The error that a client gets when its committed offsets could not be appended to the log.
pub(crate) fn offset_append_error(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge | ErrorCode::InvalidFetchSize => {
            ErrorCode::InvalidCommitOffsetSize
        }
        other => append_error(other),
    }
}
