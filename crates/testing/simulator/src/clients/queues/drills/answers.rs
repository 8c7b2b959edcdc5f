//! Compares an answer with what the step of a drill expects.

use actor::response_error::first_error;
use protocol::messages::ShareFetchResponse;
use protocol::{ErrorCode, Response};

use super::super::SESSIONS_MAX;
use super::Drill;
use super::scripts::{Action, Step};

pub(super) enum Outcome {
    Done,
    /// The request is repeated.
    NotYet,
    /// A fault has interfered, so the rest of the drill would prove nothing.
    Disturbed,
    Wrong(String),
}

/// Whether the answer follows from the state of the group, and not from a fault.
fn is_decision(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::None
            | ErrorCode::InvalidRequest
            | ErrorCode::InvalidConfig
            | ErrorCode::InvalidRecordState
            | ErrorCode::InvalidShareSessionEpoch
            | ErrorCode::ShareSessionNotFound
            | ErrorCode::NonEmptyGroup
            | ErrorCode::GroupIdNotFound
            | ErrorCode::GroupMaxSizeReached
            | ErrorCode::UnknownMemberId
            | ErrorCode::FencedMemberEpoch
            | ErrorCode::FencedStateEpoch
    )
}

impl Drill {
    pub(super) fn judge(&mut self, step: &Step, response: &Response) -> Outcome {
        let error = first_error(response);
        let outcome = match error {
            _ if error == step.expected => Outcome::Done,
            _ if Some(error) == step.meanwhile => Outcome::NotYet,
            _ if is_decision(error) => return Outcome::Wrong(format!("the answer is {error}")),
            _ => return Outcome::Disturbed,
        };
        match (&step.action, response) {
            (Action::Produce(count, _), Response::Produce(answer)) => {
                self.offsets.extend((answer.responses[0].partition_responses[0].base_offset..).take(*count));
                outcome
            }
            (Action::ProduceOld(_) | Action::ProduceLarge, Response::Produce(answer)) => {
                self.offsets.push(answer.responses[0].partition_responses[0].base_offset);
                outcome
            }
            (Action::HasOffset(wanted), Response::DescribeShareGroupOffsets(answer)) => {
                let has_offset = answer.groups[0].topics[0].partitions[0].start_offset >= 0;
                if has_offset == *wanted { outcome } else { Outcome::NotYet }
            }
            (
                Action::CoordinatorKnows((_, value)) | Action::LeaderKnows((_, value)),
                Response::DescribeConfigs(answer),
            ) => {
                let is_known =
                    answer.results[0].configs.iter().any(|one| one.value.as_deref() == Some(value));
                if is_known { outcome } else { Outcome::NotYet }
            }
            (Action::Activity(wanted), Response::DescribeConfigs(answer)) => {
                let text = answer.results[0].configs[0].value.as_deref().unwrap_or_default();
                if text.contains(wanted) { outcome } else { Outcome::Wrong(format!("the answer is {text}")) }
            }
            (Action::OpenSession, _)
                if error == ErrorCode::None
                    && step.expected.is_error()
                    && self.opened_sessions > SESSIONS_MAX =>
            {
                Outcome::Wrong(format!("the broker has opened {} sessions", self.opened_sessions))
            }
            (action, Response::ShareFetch(answer)) => self.judge_jobs(action, answer).unwrap_or(outcome),
            _ => outcome,
        }
    }

    /// `None` if the member has got what it should.
    fn judge_jobs(&self, action: &Action, response: &ShareFetchResponse) -> Option<Outcome> {
        let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        let mut got = Vec::new();
        for range in partitions.flat_map(|one| &one.acquired_records) {
            got.extend((range.first_offset..=range.last_offset).map(|offset| (offset, range.delivery_count)));
        }
        // A batch of an earlier drill can arrive late.
        if got.iter().any(|(offset, _)| *offset > self.offsets[0] && !self.offsets.contains(offset)) {
            return Some(Outcome::Disturbed);
        }
        let wanted = match action {
            Action::Take(..) if got.is_empty() => return Some(Outcome::NotYet),
            Action::Take(_, jobs, count) => {
                self.offsets[jobs.clone()].iter().map(|at| (*at, *count)).collect()
            }
            _ => Vec::new(),
        };
        let first = self.offsets[0];
        (got != wanted)
            .then(|| Outcome::Wrong(format!("job 0 is at {first}, and the offsets and counts are {got:?}")))
    }
}
