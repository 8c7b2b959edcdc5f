//! A producer's ordered queue of unacknowledged batches for one partition.

use std::collections::VecDeque;

use super::IN_FLIGHT_MAX;

/// A batch that is not acknowledged yet.
pub(super) struct Queued {
    pub(super) number: u32,
    pub(super) in_flight: bool,
    /// When to resend the batch, if the connection closed while it was in flight. Until then, the producer keeps
    /// sending later batches to the current leader without waiting for this one.
    pub(super) retry_at: Option<u64>,
    /// How many times a node had gone down (`Model::restarts`) when the batch was created.
    pub(super) restarts: u64,
    /// How many times the batch was sent, not counting attempts that the node refused as out of order. If this is 0,
    /// the batch is definitely not in the log.
    pub(super) sent: u32,
}

/// A producer's unacknowledged batches and sequence state for one partition.
#[derive(Default)]
pub(super) struct Lane {
    /// The producer epoch of the waiting batches.
    pub(super) epoch: i16,
    pub(super) next_sequence: i32,
    pub(super) next_place: u64,
    /// Whether the broker has acknowledged a batch with this producer id and epoch in this partition. Until it has, it
    /// may accept any sequence number.
    pub(super) is_known: bool,
    pub(super) queue: VecDeque<Queued>,
}

impl Lane {
    /// Starts a new producer epoch, in which the next batch gets sequence number 0.
    pub(super) fn begin_epoch(&mut self, epoch: i16) {
        (self.epoch, self.next_sequence, self.is_known) = (epoch, 0, false);
    }

    /// Index of the next batch to send. `None` while a later batch is in flight, because the two could arrive in the
    /// wrong order.
    pub(super) fn sendable(&self) -> Option<usize> {
        let first = self.queue.iter().position(|queued| !queued.in_flight)?;
        self.queue.iter().skip(first).all(|queued| !queued.in_flight).then_some(first)
    }

    pub(super) fn is_full(&self) -> bool {
        let gone = self.queue.iter().filter(|queued| queued.retry_at.is_some()).count();
        self.queue.len() - gone >= IN_FLIGHT_MAX || gone > 2 * IN_FLIGHT_MAX
    }

    /// Marks the batches whose `retry_at` has come as ready to be sent again.
    pub(super) fn retry_lost(&mut self, now: u64) {
        for queued in &mut self.queue {
            if queued.retry_at.is_some_and(|until| until <= now) {
                (queued.retry_at, queued.in_flight) = (None, false);
            }
        }
    }
}
