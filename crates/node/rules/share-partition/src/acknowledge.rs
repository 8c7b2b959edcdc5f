//! Acknowledgements: a member accepts, releases or rejects the records that it holds, or renews their locks. The
//! acknowledgements of one request take effect together or not at all.

use std::ops::Range;

use protocol::ErrorCode;
use protocol::messages::share_acknowledge_request::AcknowledgementBatch;

use crate::partition::SharePartition;
use crate::spans::State;
use crate::unwritten::{ACKNOWLEDGED, ARCHIVED};

/// What a member says about a record. The discriminants are the numbers in requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcknowledgeType {
    /// The offset has no record.
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = 4,
}

/// Consecutive offsets that a member acknowledges in the same way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    pub offsets: Range<i64>,
    pub kind: AcknowledgeType,
}

/// The error code for the client, and its message.
pub type Refusal = (ErrorCode, &'static str);

impl Acknowledgement {
    /// Checks the batches of one partition in a request. `may_renew` is the request's `IsRenewAck`.
    pub fn parse(batches: &[AcknowledgementBatch], may_renew: bool) -> Result<Vec<Acknowledgement>, Refusal> {
        let invalid = |message| Err((ErrorCode::InvalidRequest, message));
        let mut all: Vec<Acknowledgement> = Vec::with_capacity(batches.len());
        for AcknowledgementBatch { first_offset, last_offset, acknowledge_types } in batches {
            let (first, end) = (*first_offset, last_offset.saturating_add(1));
            if first >= end || first < all.last().map_or(0, |previous| previous.offsets.end) {
                return invalid("The offsets of acknowledgements must ascend and must not overlap.");
            }
            let step = match acknowledge_types.len() as i64 {
                1 => end - first,
                count if count == end - first => 1,
                _ => return invalid("A batch needs one acknowledge type, or one for each offset."),
            };
            for (index, number) in (0..).zip(acknowledge_types) {
                let kind = match number {
                    0 => AcknowledgeType::Gap,
                    1 => AcknowledgeType::Accept,
                    2 => AcknowledgeType::Release,
                    3 => AcknowledgeType::Reject,
                    4 if may_renew => AcknowledgeType::Renew,
                    _ => {
                        return invalid(
                            "The acknowledge type is unknown, or it is RENEW without IsRenewAck.",
                        );
                    }
                };
                let offsets = first + index..first + index + step;
                match all.last_mut().filter(|last| last.kind == kind && last.offsets.end == offsets.start) {
                    Some(last) => last.offsets.end = offsets.end,
                    None => all.push(Acknowledgement { offsets, kind }),
                }
            }
        }
        Ok(all)
    }
}

impl SharePartition {
    /// Applies the result of `Acknowledgement::parse`. As in Kafka, offsets below the start offset are ignored. The
    /// member may be told of the success when the current `version` is stored.
    pub fn acknowledge(
        &mut self,
        member_id: &str,
        all: &[Acknowledgement],
        now_us: u64,
    ) -> Result<(), Refusal> {
        all.iter().try_for_each(|one| self.check(member_id, one))?;
        for Acknowledgement { offsets, kind } in all {
            for (range, status) in self.select(offsets.clone(), |_| true) {
                match (kind, &status.state) {
                    (AcknowledgeType::Gap, _) => self.complete(range, ARCHIVED, status.delivery_count),
                    (AcknowledgeType::Accept, _) => {
                        if status.delivery_count > self.settings.delivery_limit {
                            self.failing_together_max += range.end - range.start;
                        }
                        self.complete(range, ACKNOWLEDGED, status.delivery_count);
                    }
                    (AcknowledgeType::Release, _) => self.release(range, &status, now_us),
                    (AcknowledgeType::Reject, _) => self.give_up(range, &status),
                    (AcknowledgeType::Renew, State::Acquired { member, .. }) => {
                        let until_us = self.settings.lock_end_us(now_us);
                        self.spans
                            .set(range, status.with(State::Acquired { member: member.clone(), until_us }));
                    }
                    (AcknowledgeType::Renew, _) => debug_assert!(false, "`check` has found the lock"),
                }
            }
        }
        Ok(())
    }

    fn check(
        &self,
        member_id: &str,
        Acknowledgement { offsets, kind }: &Acknowledgement,
    ) -> Result<(), Refusal> {
        let wrong_state = |message| Err((ErrorCode::InvalidRecordState, message));
        if offsets.end <= self.spans.start() {
            return Ok(());
        }
        if self.spans.len() == 0 {
            return wrong_state("No record of this partition is acquired.");
        }
        if offsets.end > self.spans.end() {
            return Err((ErrorCode::InvalidRequest, "The offsets are past the acquired records."));
        }
        for (_, status) in self.spans.within(offsets.clone()) {
            match &status.state {
                State::Acquired { member, .. } if member == member_id => {}
                State::Acquired { .. } => return wrong_state("Another member has acquired the record."),
                _ => return wrong_state("The record is not acquired. Its lock may have ended."),
            }
        }
        if *kind == AcknowledgeType::Renew && !self.settings.allows_renewal {
            return wrong_state("Renewing acquisition locks is not enabled for the group.");
        }
        Ok(())
    }
}
