//! The steps to an unclean election. They follow the partition's state in the metadata, so other faults only delay them.
//!
//! ```text
//! Replicating ──> Alone ──> Deposing ──> Electing ──> Diverging ──> Replicating, or Resting
//!                   ^───────────────────────┘ the first history comes back
//! ```

use tiering::SegmentState;
use types::TopicIdPartition;

use crate::commands::{ClientContext, Command};
use crate::replicas::PartitionState;
use crate::world::{MachineIndex, SECOND};

const ELECTIONS_MAX: u32 = 2;
/// A phase that keeps a node down is given up after this time, because the quorum may need that node.
const PHASE_US_MAX: u64 = 4 * SECOND;
/// How long the leader gets for its uploads. It is deposed anyway, which leaves an unfinished upload behind.
const UPLOAD_US_MAX: u64 = 5 * SECOND / 2;
/// The controller may be unable to depose the leader until the follower's vote is back.
const DEPOSING_US_MAX: u64 = SECOND / 3;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Phase {
    /// Both replicas get records.
    #[default]
    Replicating,
    /// The follower is down, while the leader commits and uploads records.
    Alone {
        follower: MachineIndex,
    },
    /// Both are down.
    Deposing {
        leader: MachineIndex,
        follower: MachineIndex,
    },
    /// The follower starts, and is elected without those records.
    Electing {
        deposed: MachineIndex,
        successor: MachineIndex,
    },
    /// The new leader writes other records at their offsets, before the old one returns.
    Diverging {
        deposed: MachineIndex,
    },
    Resting,
}

#[derive(Default)]
pub struct Script {
    pub phase: Phase,
    began_at: u64,
    batches_left: u64,
    elections: u32,
    /// The first offset that the leader has written alone.
    lost_from: Option<i64>,
    /// The number of the partition's remote segments when the follower went down.
    earlier_segments: usize,
}

impl Script {
    pub fn is_resting(&self) -> bool {
        self.phase == Phase::Resting && self.batches_left == 0
    }

    pub fn wants_write(&self, partition: &PartitionState) -> bool {
        self.batches_left > 0
            && match self.phase {
                Phase::Alone { follower } => !partition.in_sync.contains(&follower),
                Phase::Deposing { .. } | Phase::Electing { .. } => false,
                Phase::Replicating | Phase::Diverging { .. } | Phase::Resting => true,
            }
    }

    pub fn on_written(&mut self, offset: i64) {
        self.batches_left = self.batches_left.saturating_sub(1);
        if matches!(self.phase, Phase::Alone { .. }) {
            self.lost_from.get_or_insert(offset);
        }
    }

    /// Begins the next phase if it is due, and keeps the nodes of the phase down.
    pub fn advance(&mut self, api: &mut ClientContext<'_>, id: TopicIdPartition, partition: &PartitionState) {
        if self.began_at == 0 {
            self.begin(api, id, Phase::Replicating);
        }
        if let Some(phase) = self.next_phase(api, id, partition) {
            self.begin(api, id, phase);
        }
        let down = match self.phase {
            Phase::Alone { follower } => vec![follower],
            Phase::Deposing { leader, follower } => vec![leader, follower],
            Phase::Electing { deposed, .. } | Phase::Diverging { deposed } => vec![deposed],
            Phase::Replicating | Phase::Resting => Vec::new(),
        };
        api.commands.extend(down.into_iter().map(Command::KeepDown));
    }

    fn begin(&mut self, api: &mut ClientContext<'_>, id: TopicIdPartition, phase: Phase) {
        api.log_line(|| format!("unclean election of {id}: {phase:?}"));
        self.phase = phase;
        self.began_at = api.now;
        self.batches_left = 4 + api.random.below(16);
        if matches!(phase, Phase::Alone { .. }) {
            self.lost_from = None;
            self.earlier_segments = api.model.tiered.segments.of(&id).len();
        }
    }

    fn next_phase(
        &mut self,
        api: &mut ClientContext<'_>,
        id: TopicIdPartition,
        partition: &PartitionState,
    ) -> Option<Phase> {
        let took_us = api.now - self.began_at;
        let is_written = self.batches_left == 0;
        match self.phase {
            Phase::Resting => None,
            _ if api.model.faults_ended => Some(Phase::Resting),
            Phase::Replicating if self.elections == ELECTIONS_MAX => Some(Phase::Resting),
            Phase::Replicating => {
                let leader = partition.leader?;
                let follower = *partition.in_sync.iter().find(|machine| **machine != leader)?;
                (is_written && partition.replicas.len() == 2).then_some(Phase::Alone { follower })
            }
            _ if took_us > PHASE_US_MAX => Some(Phase::Replicating),
            Phase::Alone { follower } => {
                let leader = *partition.replicas.iter().find(|machine| **machine != follower)?;
                let is_due = is_written && self.has_lost_upload(api, id) || took_us > UPLOAD_US_MAX;
                (self.lost_from.is_some() && is_due).then_some(Phase::Deposing { leader, follower })
            }
            Phase::Deposing { leader, follower } => {
                let is_due = partition.leader != Some(leader) || took_us > DEPOSING_US_MAX;
                is_due.then_some(Phase::Electing { deposed: leader, successor: follower })
            }
            Phase::Electing { deposed, successor } => {
                (partition.leader == Some(successor)).then(|| self.on_elected(api, id, deposed))
            }
            Phase::Diverging { .. } => is_written.then_some(Phase::Replicating),
        }
    }

    fn on_elected(
        &mut self,
        api: &mut ClientContext<'_>,
        id: TopicIdPartition,
        deposed: MachineIndex,
    ) -> Phase {
        self.elections += 1;
        let lost = if self.has_lost_upload(api, id) { "after uploads" } else { "before uploads" };
        let text = format!("number {} {lost}", self.elections);
        api.coverage.count("unclean election of a tiered partition", text);
        match api.random.below(3) {
            0 if self.elections < ELECTIONS_MAX => Phase::Alone { follower: deposed },
            1 => Phase::Replicating,
            _ => Phase::Diverging { deposed },
        }
    }

    /// Whether a finished upload has records that the leader has written alone.
    fn has_lost_upload(&self, api: &ClientContext<'_>, id: TopicIdPartition) -> bool {
        api.model.tiered.segments.of(&id)[self.earlier_segments..].iter().any(|known| {
            known.segment.state == SegmentState::CopyFinished
                && self.lost_from.is_some_and(|offset| offset <= known.segment.end_offset.0)
        })
    }
}
