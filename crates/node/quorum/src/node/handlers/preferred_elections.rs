//! Holds back the response to a preferred election until its handovers have ended, so that it reports their result.

use actor::turn::Turn;
use balancer::state::Handover;
use protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};
use protocol::{ErrorCode, Response};
use raft::RaftLog;

use crate::log::metadata_log::CHANGE_BYTES;
use crate::node::Quorum;
use crate::rpc::caller::Caller;
use crate::rpc::refusals::refused_with;

/// A broker that has just started may be in sync a moment before its peers have probed it.
const PROBE_WAIT_MS: i64 = 1000;

#[derive(Debug, Default)]
pub(crate) struct Elections {
    /// The requests that wait for probes, with their deadlines.
    queued: Vec<(ElectLeadersRequest, Caller, u64)>,
    pending: Vec<PendingElection>,
}

impl Elections {
    pub fn deadline_us(&self) -> Option<u64> {
        let queued = self.queued.iter().map(|(.., deadline_us)| *deadline_us);
        queued.chain(self.pending.iter().map(|election| election.deadline_us)).min()
    }
}

#[derive(Debug)]
struct PendingElection {
    caller: Caller,
    response: ElectLeadersResponse,
    /// The end of the metadata log at the last check.
    checked_end: i64,
    /// Only a controller that cannot write the cancellations takes this long.
    deadline_us: u64,
}

impl Quorum {
    pub(crate) fn queue_election(
        &mut self,
        request: ElectLeadersRequest,
        caller: Caller,
        turn: &mut Turn<'_>,
    ) {
        if request.election_type == 0 && self.awaits_probes() {
            self.elections.queued.push((request, caller, turn.after_ms(PROBE_WAIT_MS)));
        } else {
            self.elect_leaders(&request, caller, turn);
        }
    }

    fn awaits_probes(&self) -> bool {
        self.active
            .as_ref()
            .is_some_and(|active| active.controller.links.has_unconfirmed(&active.image().cluster))
    }

    fn elect_leaders(&mut self, request: &ElectLeadersRequest, caller: Caller, turn: &mut Turn<'_>) {
        let is_preferred = request.election_type == 0;
        let outcome = match self.decide(turn, |controller, _| controller.elect_leaders(request)) {
            Some(outcome)
                if is_preferred
                    && (outcome.records.is_empty() || self.replica.log().has_free_space(CHANGE_BYTES)) =>
            {
                outcome
            }
            other => return self.append_and_answer(other, caller, Response::ElectLeaders, turn),
        };
        let deadline_us = turn.after_ms(2 * Handover::TIMEOUT_MS);
        self.elections.pending.push(PendingElection {
            caller,
            response: outcome.reply.clone(),
            checked_end: -1,
            deadline_us,
        });
        self.append(outcome, turn);
    }

    /// Returns true if an election has begun or ended.
    pub(crate) fn poll_elections(&mut self, turn: &mut Turn<'_>) -> bool {
        let mut has_news = false;
        for (request, caller, deadline_us) in std::mem::take(&mut self.elections.queued) {
            if turn.now.monotonic_us < deadline_us && self.awaits_probes() {
                self.elections.queued.push((request, caller, deadline_us));
                continue;
            }
            has_news = true;
            match self.active {
                Some(_) => self.elect_leaders(&request, caller, turn),
                None => self.answer_refusal(caller, &request.into(), ErrorCode::NotController, turn),
            }
        }
        for mut election in std::mem::take(&mut self.elections.pending) {
            let end = self.replica.log().end_offset().0;
            let is_unchanged = std::mem::replace(&mut election.checked_end, end) == end;
            let error = match &self.active {
                None => ErrorCode::NotController,
                Some(_) if election.deadline_us <= turn.now.monotonic_us => ErrorCode::RequestTimedOut,
                Some(active) if is_unchanged || active.controller.is_electing(&election.response) => {
                    self.elections.pending.push(election);
                    continue;
                }
                Some(active) => {
                    active.controller.verify_elections(&mut election.response);
                    ErrorCode::None
                }
            };
            has_news = true;
            let response = Response::ElectLeaders(election.response);
            if error == ErrorCode::None {
                self.answer_after(end - 1, election.caller, response);
            } else {
                self.answer(election.caller, refused_with(&response, error), turn);
            }
        }
        has_news
    }
}
