//! Holds back the answer to CreateAcls and DeleteAcls until the change is in force on every broker that is not fenced.
//! A broker reports that with the metadata offset in its heartbeat, which it sends early for this purpose
//! (`remote_registration`). A fenced broker is not awaited, but stays fenced until it has applied the change.
//!
//! Kafka answers as soon as the change is committed, so a client can be refused just after it was given a permission,
//! and be served just after it has lost one.

use std::collections::BTreeSet;

use actor::event::Level;
use actor::turn::Turn;
use protocol::{ErrorCode, Response};

use super::reply::Waiting;
use crate::node::Quorum;
use crate::rpc::refusals::refused_with;

/// The longest wait for the brokers. It is longer than a broker's default session, after which a dead broker is fenced,
/// and shorter than the time after which a broker sends a forwarded request again.
const WAIT_US_MAX: u64 = 20_000_000;

/// The answer to a committed change of the ACLs that brokers may not have applied yet.
#[derive(Debug)]
pub(crate) struct AclChange {
    answer: Waiting,
    pub deadline_us: u64,
}

impl Quorum {
    /// Called when the records of a change are committed and this node's shards have applied them.
    pub(crate) fn answer_when_in_force(&mut self, answer: Waiting, turn: &mut Turn<'_>) {
        let Some(active) = self.active.as_ref() else {
            return self.answer(answer.caller, answer.response, turn);
        };
        // A request that has changed nothing may repeat one that has timed out, so it waits for the latest change.
        let answer = Waiting { offset: answer.offset.min(active.acls_changed_offset), ..answer };
        let deadline_us = turn.now.monotonic_us.saturating_add(WAIT_US_MAX);
        self.acl_changes.push(AclChange { answer, deadline_us });
    }

    /// Sends the answers that need not wait any longer. Returns true if there were any.
    pub(crate) fn poll_acl_changes(&mut self, turn: &mut Turn<'_>) -> bool {
        let mut has_answered = false;
        for change in std::mem::take(&mut self.acl_changes) {
            match self.final_response(&change, turn) {
                Some(response) => {
                    has_answered = true;
                    self.answer(change.answer.caller, response, turn);
                }
                None => self.acl_changes.push(change),
            }
        }
        has_answered
    }

    fn final_response(&mut self, change: &AclChange, turn: &mut Turn<'_>) -> Option<Response> {
        let Waiting { offset, response, .. } = &change.answer;
        let behind = self.brokers_behind(*offset);
        let Some(active) = &mut self.active else {
            // The caller asks the next controller, which then waits for the brokers.
            return Some(refused_with(response, ErrorCode::NotController));
        };
        if behind.is_empty() {
            let confirmed = &mut active.controller.acls_confirmed_offset;
            *confirmed = (*offset).max(*confirmed);
            return Some(response.clone());
        }
        (change.deadline_us <= turn.now.monotonic_us).then(|| {
            let text = format!(
                "a change of the ACLs is stored, but brokers {behind:?} have not applied it in time: check that they \
                 can read and write the metadata log"
            );
            turn.log(Level::Warning, text);
            refused_with(response, ErrorCode::RequestTimedOut)
        })
    }

    /// The other unfenced brokers that have not reported `offset`. Both the committed and the newest state count,
    /// because a record that fences or unfences a broker may or may not be committed in the end.
    fn brokers_behind(&self, offset: i64) -> BTreeSet<i32> {
        let Some(active) = &self.active else { return BTreeSet::new() };
        let images = [self.images.head(), active.image()];
        let brokers = images.into_iter().flat_map(|image| image.cluster.brokers.values());
        let others = brokers.filter(|broker| !broker.fenced && broker.id != self.node.node_id.0);
        others
            .filter(|broker| active.controller.reported_offset(broker) < offset)
            .map(|broker| broker.id)
            .collect()
    }
}
