//! Elections with a voter whose log is empty. Such a voter is part of a new cluster, or it has lost its disk and with it
//! the records that it once confirmed. It cannot tell which, so it listens to the other voters before it decides. These
//! rules only withhold votes. After `distrust_own_log`, a log with records gets a vote only when all other voters have
//! shown theirs, because a silent one may be the only one that has what this node has lost.

use std::collections::{BTreeMap, BTreeSet};

use platform::Time;
use types::{LeaderEpoch, NodeId, Offset};

use crate::log::RaftLog;
use crate::machine::{Raft, RaftTurn};
use crate::message::{FetchRequest, VoteRequest};
use crate::role::Tally;

/// For how many fetch timeouts another node's log is remembered. A live node asks again much sooner. The limit lets
/// a new cluster go on if its first leader has died before it could replicate anything.
const MEMORY_FETCH_TIMEOUTS: u64 = 10;

/// The end of the longest batch that can begin a log. A node may have that much of a cluster that never committed it.
const FIRST_BATCH_END: Offset = Offset(3);

/// A recovered log ends in an epoch that is a multiple of this. The operator has chosen it, so it needs no comparison.
pub const RECOVERY_EPOCH_STEP: i32 = 1000;

/// The last epoch and the end offset of a log. The greater one wins an election.
type LogEnd = (LeaderEpoch, Offset);

const EMPTY: LogEnd = (LeaderEpoch(0), Offset::ZERO);

/// What a voter with an empty log has learned from the requests of other nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Candidates {
    /// The end of each candidate's log, and when it last asked for a vote.
    logs: BTreeMap<NodeId, (LogEnd, u64)>,
    /// When the first candidate with records asked.
    first_records_ms: Option<u64>,
    /// When a node with records last looked for a leader. It may be a broker, which never asks for votes.
    fetched_ms: Option<u64>,
    /// The candidates whose last request was meant for this node's lost directory, so that it cannot vote for them.
    refused: BTreeSet<NodeId>,
    /// This node has started with an empty log, and has not caught up with a leader since.
    is_own_log_distrusted: bool,
}

/// The node with records that an empty voter waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoryHolder {
    /// This voter gets the vote, so the quorum needs no recovery. It may be the first leader of a new cluster.
    Electable(NodeId),
    /// A broker, or a voter that knows this node only by its lost directory.
    Unelectable,
    /// This voter has not asked for votes yet, and may have a longer log than those that have.
    Silent(NodeId),
}

impl Raft {
    /// Called after `start`, if the log is empty or has not caught up since it was.
    pub fn distrust_own_log(&mut self) {
        self.candidates.is_own_log_distrusted = true;
    }

    pub fn distrusts_own_log(&self) -> bool {
        self.candidates.is_own_log_distrusted
    }

    /// Called when the log has all that a leader has committed.
    pub fn on_caught_up(&mut self) {
        self.candidates.is_own_log_distrusted = false;
    }

    fn may_lack_records(&self, turn: &RaftTurn<'_>) -> bool {
        has_empty_log(turn) || self.candidates.is_own_log_distrusted
    }

    /// A voter whose log must be seen before one that ends at `end` gets a vote.
    fn awaited_voter(&self, end: LogEnd) -> Option<NodeId> {
        let Candidates { logs, is_own_log_distrusted, .. } = &self.candidates;
        let is_recovered = end.0.0 % RECOVERY_EPOCH_STEP == 0;
        if !is_own_log_distrusted || end.1 <= FIRST_BATCH_END || is_recovered {
            return None;
        }
        let mut others = self.voters().ids().filter(|id| *id != self.settings.key.id);
        others.find(|id| logs.get(id).is_none_or(|(other, _)| *other > end))
    }

    /// Called for every vote request, also for one that is refused because it names this node's lost directory.
    pub(crate) fn note_candidate(&mut self, request: &VoteRequest, turn: &RaftTurn<'_>) {
        let id = request.candidate.id;
        if !self.may_lack_records(turn) || self.voters().get(id).is_none() {
            return;
        }
        self.candidates.logs.insert(id, ((request.last_epoch, request.last_offset), turn.now));
        if request.voter.is_some_and(|voter| !voter.covers(self.settings.key)) {
            self.candidates.refused.insert(id);
        } else {
            self.candidates.refused.remove(&id);
        }
        if request.last_offset > Offset::ZERO {
            self.candidates.first_records_ms.get_or_insert(turn.now);
        }
    }

    pub(crate) fn note_fetcher(&mut self, request: &FetchRequest, turn: &RaftTurn<'_>) {
        if has_empty_log(turn) && request.offset > FIRST_BATCH_END && request.last_epoch > LeaderEpoch(0) {
            self.candidates.fetched_ms = Some(turn.now);
        }
    }

    /// None unless this node is an empty voter that refuses to begin a new history, because another node has one.
    pub fn waits_for_history(&self, now: Time, log: &dyn RaftLog) -> Option<HistoryHolder> {
        let now_ms = now.monotonic_ms();
        if log.end_offset() > Offset::ZERO || !self.is_voter() || !self.knows_longer_log(EMPTY, now_ms) {
            return None;
        }
        let Candidates { logs, refused, .. } = &self.candidates;
        let longest = logs
            .iter()
            .filter(|(id, (end, asked_ms))| {
                *end > EMPTY && self.is_recent(*asked_ms, now_ms) && !refused.contains(id)
            })
            .max_by_key(|(_, (end, _))| *end);
        if self.leader().is_none()
            && let Some(silent) = longest.and_then(|(_, (end, _))| self.awaited_voter(*end))
        {
            return Some(HistoryHolder::Silent(silent));
        }
        // The leader of a new cluster was elected with an empty log, and a broker may have fetched from it since.
        let electable = longest.map(|(id, _)| *id).or(self.leader());
        Some(electable.map_or(HistoryHolder::Unelectable, HistoryHolder::Electable))
    }

    fn is_recent(&self, heard_ms: u64, now_ms: u64) -> bool {
        now_ms - heard_ms < self.settings.fetch_timeout_ms.saturating_mul(MEMORY_FETCH_TIMEOUTS)
    }

    fn knows_longer_log(&self, end: LogEnd, now_ms: u64) -> bool {
        let is_recent = |heard_ms: u64| self.is_recent(heard_ms, now_ms);
        // A broker can have uncommitted records that no voter has, so its log counts only against an empty one.
        (end == EMPTY && self.candidates.fetched_ms.is_some_and(is_recent))
            || self.candidates.logs.values().any(|(other, asked_ms)| *other > end && is_recent(*asked_ms))
    }

    /// Whether this node may vote for a log that ends at `end`. A voter with records compares it with its own log. An
    /// empty voter compares it with the logs of the other candidates, after they have had the time to ask.
    pub(crate) fn may_vote_for(&self, end: LogEnd, turn: &RaftTurn<'_>) -> bool {
        if self.awaited_voter(end).is_some() {
            return false;
        }
        if !has_empty_log(turn) {
            return true;
        }
        let Candidates { logs, first_records_ms, .. } = &self.candidates;
        if self.knows_longer_log(end, turn.now) {
            return false;
        }
        let own = self.settings.key.id;
        let have_all_asked = self.voters().ids().all(|id| id == own || logs.contains_key(&id));
        have_all_asked
            || first_records_ms.is_none_or(|first| turn.now - first >= self.settings.empty_log_wait_ms)
    }

    /// Whether a node that has a majority of pre-votes may start the election. An empty one needs every voter that
    /// answers, and waits for the silent ones until the round ends.
    pub(crate) fn may_start_election(&self, tally: &Tally, deadline: u64, turn: &RaftTurn<'_>) -> bool {
        if !has_empty_log(turn) {
            return self.awaited_voter((turn.log.last_epoch(), turn.log.end_offset())).is_none();
        }
        if self.voters().is_only(self.settings.key) {
            return true;
        }
        let silent = tally.unanswered().count();
        let is_rejected = tally.granting().len() + silent < self.voters().len();
        let has_waited = silent == 0 || deadline <= turn.now || self.settings.empty_log_wait_ms == 0;
        !is_rejected && has_waited && self.may_vote_for(EMPTY, turn)
    }

    /// Called when another node names this one as the leader of `epoch`. If the log is empty, this node led that epoch
    /// with its previous disk, so it moves on as a resigned leader does. Returns whether it did.
    pub(crate) fn leave_forgotten_epoch(&mut self, epoch: LeaderEpoch, turn: &mut RaftTurn<'_>) -> bool {
        // A first leader that has lost its unflushed records is empty too, but remembers its epoch.
        let is_forgotten = has_empty_log(turn) && (epoch > self.epoch || self.leader().is_none());
        if is_forgotten {
            self.become_unattached(LeaderEpoch(epoch.0.saturating_add(1)), None, None, turn);
        }
        is_forgotten
    }
}

fn has_empty_log(turn: &RaftTurn<'_>) -> bool {
    turn.log.end_offset() == Offset::ZERO
}
