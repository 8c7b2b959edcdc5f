//! The metrics of raft and of the metadata log.

use actor::metrics::QuorumRow;
use platform::Time;
use raft::{RaftLog, RoleName};

use super::Replica;

impl Replica {
    pub fn meter_log(&mut self, now: Time) {
        let is_leader = self.raft.role() == RoleName::Leader;
        self.log_meter.observe(now.monotonic_us, is_leader, self.log.end_offset(), self.high_watermark);
    }

    pub fn metrics(&mut self, now: Time) -> QuorumRow {
        QuorumRow {
            state: state(self.raft.role()),
            leader: self.raft.leader().map_or(-1, |leader| leader.0),
            vote: match self.raft.role() {
                // A leader no longer stores its vote for itself.
                RoleName::Leader | RoleName::Resigned => self.node.node_id.0,
                _ => self.raft.persisted().vote.map_or(-1, |vote| vote.id.0),
            },
            epoch: self.raft.epoch().0,
            high_watermark: self.high_watermark.0,
            log_end_offset: self.log.end_offset().0,
            log_end_epoch: self.log.last_epoch().0,
            voters: self.raft.voters().len() as u64,
            is_observer: !self.raft.is_voter(),
            traffic: self.network.traffic(),
            activity: self.log_meter.recent(now.monotonic_us),
            ..QuorumRow::default()
        }
    }
}

fn state(role: RoleName) -> &'static str {
    match role {
        RoleName::Unattached => "unattached",
        RoleName::Prospective => "prospective",
        RoleName::Candidate => "candidate",
        RoleName::Follower => "follower",
        RoleName::Leader => "leader",
        RoleName::Resigned => "resigned",
    }
}
