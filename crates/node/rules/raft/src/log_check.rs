//! A follower checks that its leader has the same history before it changes its log. Epochs and offsets cannot show
//! that: voters that have lost their disks start again at epoch 1 and offset 0. So the follower fetches a batch that it
//! already has, and compares the checksums. Any leader answers such a fetch, also Apache Kafka.
//!
//! LastBatch -> Passed (same batch) or CommittedBatch (the leader lacks it, as after any failover).
//! CommittedBatch -> Passed (same batch) or Unproven (the leader has only a snapshot). Unproven -> Passed (records).

use types::{NodeId, Offset};

use crate::log::{BatchId, RaftLog, SnapshotId};
use crate::machine::{Fatal, Raft, RaftTurn};
use crate::message::{FetchRequest, Fetched};
use crate::voters::ReplicaKey;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Step {
    #[default]
    LastBatch,
    CommittedBatch,
    /// There is no batch to compare. Ordinary fetches go on, and what they ask this node to discard is checked.
    Unproven,
    Passed,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct LogCheck {
    step: Step,
    /// The batch that the last fetch has asked for, or `None` if that was an ordinary fetch.
    probe: Option<BatchId>,
    /// When the leader answered the last fetch. `None` if it has not.
    answered_ms: Option<u64>,
}

impl LogCheck {
    pub fn restart(&mut self) {
        self.step = Step::LastBatch;
    }
}

impl Raft {
    /// Whether this node's log is known to belong to the history of its leader.
    pub fn shares_history(&self, log: &dyn RaftLog) -> bool {
        self.log_check.step == Step::Passed || log.end_offset() == Offset::ZERO
    }

    /// The offset below which this node knows its records to be committed, in this run or an earlier one.
    pub(crate) fn committed_offset(&self, turn: &RaftTurn<'_>) -> Offset {
        self.high_watermark.unwrap_or(Offset::ZERO).max(turn.log.committed_offset())
    }

    /// Turns the next fetch into a probe while the check is open.
    pub(crate) fn check_log_with(
        &mut self,
        request: FetchRequest,
        turn: &mut RaftTurn<'_>,
    ) -> Result<FetchRequest, Fatal> {
        // After a failure or a pause, a formatted node may answer under the same id and in the same epoch.
        let answered_ms = self.log_check.answered_ms.take();
        if answered_ms.is_none_or(|at| turn.now - at >= self.settings.fetch_timeout_ms) {
            self.log_check.restart();
        }
        self.log_check.probe = match self.log_check.step {
            Step::LastBatch => turn.log.batch_before(turn.log.end_offset())?,
            Step::CommittedBatch => turn.log.batch_before(self.committed_offset(turn))?,
            Step::Unproven | Step::Passed => None,
        };
        let Some(batch) = self.log_check.probe else {
            if self.log_check.step != Step::Passed {
                self.log_check.step = Step::Unproven;
            }
            return Ok(request);
        };
        Ok(FetchRequest {
            // Without a replica id, the leader does not take the offset for this node's progress.
            replica: ReplicaKey::without_directory(NodeId::NONE),
            offset: batch.base_offset,
            last_epoch: batch.epoch,
            ..request
        })
    }

    /// Judges the leader's answer to a fetch. Returns `None` if the follower has to apply it. Otherwise it answers a
    /// probe, and the result says whether the next fetch may follow without a back-off.
    pub(crate) fn check_fetched(
        &mut self,
        fetched: &Fetched,
        turn: &mut RaftTurn<'_>,
    ) -> Result<Option<bool>, Fatal> {
        self.log_check.answered_ms = Some(turn.now);
        let Some(own) = self.log_check.probe.take() else {
            match (fetched.diverging, fetched.snapshot) {
                (None, None) => self.log_check.step = Step::Passed,
                (Some(_), _) if self.log_check.step != Step::Passed => self.log_check.restart(),
                (Some(_), _) => {}
                (None, Some(id)) => self.check_snapshot_id(id, turn)?,
            }
            return Ok(None);
        };
        let theirs = turn.log.first_batch(&fetched.records);
        let is_committed = own.base_offset < self.committed_offset(turn);
        let is_contradicted = match theirs {
            // An epoch has one leader, which writes each offset once.
            Some(theirs) => theirs != own && (is_committed || theirs.epoch == own.epoch),
            None => {
                let ends_before = (Offset::ZERO..=own.base_offset).contains(&fetched.high_watermark);
                is_committed && fetched.snapshot.is_none() && (fetched.diverging.is_some() || ends_before)
            }
        };
        if is_contradicted {
            return Err(Fatal::OtherHistory(format!(
                "the leader of epoch {} lacks the records that this node has at offset {} from epoch {}",
                self.epoch, own.base_offset, own.epoch
            )));
        }
        if theirs == Some(own) {
            self.log_check.step = Step::Passed;
        } else if !is_committed {
            self.log_check.step = Step::CommittedBatch;
        } else if fetched.snapshot.is_some() {
            self.log_check.step = Step::Unproven;
        } else {
            // The answer has no records and no reason for that, so the probe is repeated.
            return Ok(Some(false));
        }
        Ok(Some(true))
    }

    /// A leader sends a snapshot only to a follower that is behind it, so the snapshot has all committed records.
    fn check_snapshot_id(&self, id: SnapshotId, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        if id.end_offset.0 < 0 || id.epoch.0 < 0 {
            return Ok(());
        }
        let committed = self.committed_offset(turn);
        let batch_epoch = turn.log.batch_before(committed)?.map(|batch| batch.epoch);
        let epoch = batch_epoch.max(turn.log.latest_snapshot().map(|own| own.epoch)).unwrap_or_default();
        if id.end_offset < committed || id.epoch < epoch {
            return Err(Fatal::OtherHistory(format!(
                "the leader's snapshot ends at offset {} in epoch {}, but this node has committed records up to \
                 offset {committed} in epoch {epoch}",
                id.end_offset, id.epoch
            )));
        }
        Ok(())
    }

    /// Called before a downloaded snapshot replaces the log.
    pub(crate) fn check_download(&self, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        if self.shares_history(turn.log) || turn.log.is_download_related(self.settings.key.id)? {
            return Ok(());
        }
        turn.log.drop_download()?;
        Err(Fatal::OtherHistory("the leader's snapshot knows neither this node nor any of its topics".into()))
    }
}
