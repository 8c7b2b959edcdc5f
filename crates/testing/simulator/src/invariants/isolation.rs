//! A leader that is cut off from all other nodes acknowledges no write after `BOUND_US`, but still serves a new consumer
//! (decision 0038). No partition is isolated in a healthy cluster, or while only the controllers are unreachable.

use broker::shard::inspection::ReplicaStatus;
use protocol::{ErrorCode, Str};
use types::NodeId;

use crate::isolation::Isolation;
use crate::node::BROKER_SESSION_MS;
use crate::world::{MachineIndex, SECOND, World};

/// An active controller takes 3 s to miss its voters. Then come the session timeout and the shard's check, all on a
/// clock that may be a tenth too slow.
pub const BOUND_US: u64 = (3000 + BROKER_SESSION_MS + 500) * 1000 * 10 / 9;

/// A partition that an isolated node believes it leads, although another replica is in sync.
#[derive(Clone, Debug)]
pub struct Target {
    pub machine: MachineIndex,
    pub topic: Str,
    pub partition: i32,
    pub high_watermark: i64,
}

#[derive(Default)]
pub struct IsolatedLeaders {
    pub fault: Option<Isolation>,
    /// Set from the bound until the fault ends, for `clients/isolated_leader`.
    pub target: Option<Target>,
}

impl Target {
    pub fn check_write(&self, error: ErrorCode) -> Result<(), String> {
        match error {
            ErrorCode::None => Err(format!("an isolated leader has acknowledged a write: {self:?}")),
            _ => Ok(()),
        }
    }

    /// `None` stands for a closed connection.
    pub fn check_read(&self, error: Option<ErrorCode>) -> Result<(), String> {
        match error {
            None | Some(ErrorCode::NotLeaderOrFollower) => {
                Err(format!("an isolated leader has not served a new consumer: {error:?}, {self:?}"))
            }
            Some(_) => Ok(()),
        }
    }
}

impl World {
    fn statuses(&self, machine: MachineIndex) -> impl Iterator<Item = ReplicaStatus<'_>> {
        let shards = self.machines[machine].node.iter().flat_map(|node| &node.shards);
        shards.flat_map(|shard| shard.replica_statuses())
    }

    /// A client's own fault may have hit the machine.
    fn has_run_throughout(&self, machine: MachineIndex) -> bool {
        let machine = &self.machines[machine];
        machine.serves() && machine.lives == 1 && !machine.disk_failed()
    }

    pub fn check_isolated_node(&mut self, machine: MachineIndex) {
        // With fewer voters, the others may lack a majority.
        let has_voters =
            self.machines[machine].node.as_ref().is_some_and(|node| node.quorum.inspect().voters.len() >= 3);
        self.model.isolation.target = None;
        if !has_voters || !self.has_run_throughout(machine) {
            return;
        }
        let at_risk =
            self.statuses(machine).filter(|status| status.is_leader && status.in_sync_replicas.len() > 1);
        let mut missed = None;
        let mut target = None;
        for status in at_risk {
            if !status.is_isolated {
                missed = Some(status.id);
            }
            if let Some(topic) = self.model.topic(status.id.topic_id).filter(|topic| topic.lasts) {
                let topic = topic.name.clone();
                let high_watermark = status.high_watermark.0;
                target = Some(Target { machine, topic, partition: status.id.partition, high_watermark });
            }
        }
        self.model.isolation.target = target;
        if let Some(id) = missed {
            self.model.violation(format!("node {machine} is cut off, but has not isolated {id} in time"));
        }
    }

    /// A follower that has missed the last change of leaders does not fetch, so its partition may be isolated.
    pub fn check_leaders_without_controllers(&mut self) {
        let mut violations = Vec::new();
        for leader in 0..self.model.nodes {
            for status in self.statuses(leader).filter(|status| status.is_isolated) {
                let follows = |machine: &MachineIndex| {
                    *machine != leader
                        && self.has_run_throughout(*machine)
                        && status.in_sync_replicas.contains(&NodeId(*machine as i32 + 1))
                        && self
                            .statuses(*machine)
                            .any(|own| own.id == status.id && own.leader_epoch == status.leader_epoch)
                };
                if let Some(follower) = (0..self.model.nodes).find(follows) {
                    let id = status.id;
                    violations.push(format!(
                        "node {leader} has isolated {id}, although node {follower} follows it"
                    ));
                }
            }
        }
        self.model.violations.extend(violations);
    }

    /// Called when a node reports that it is isolated.
    pub fn check_isolation_has_cause(&mut self, machine: MachineIndex) {
        self.coverage.count("transition", "a leader is isolated");
        let since = self.now.saturating_sub(SECOND);
        let is_healthy = |machine: MachineIndex| {
            self.machines[machine].serves() && self.model.fault_periods.is_healthy(machine, since)
        };
        if self.model.controller_since < since && self.active_machines().into_iter().all(is_healthy) {
            self.model.violation(format!("node {machine} is isolated in a healthy cluster"));
        }
    }
}
