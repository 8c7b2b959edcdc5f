//! Startup and all role transitions. A new epoch, leader or vote is persisted before any message that depends on it is
//! sent. Changing roles resets the connection state, so responses to earlier requests are ignored.

use platform::{Random, Time};
use types::{LeaderEpoch, NodeId};

use crate::connections::Connections;
use crate::history::Quorum;
use crate::log::RaftLog;
use crate::machine::{Fatal, Output, Raft, RaftTurn, Settings};
use crate::quorum_state::QuorumState;
use crate::role::{Candidate, Follower, Prospective, Resigned, Role, RoleName, Tally, Unattached};
use crate::voters::{Endpoint, ReplicaKey};

/// The state that a node starts with. `Raft::start` describes the fields.
pub struct StartOptions {
    pub settings: Settings,
    pub random: Random,
    pub quorum: Quorum,
    pub durable: Option<QuorumState>,
}

impl Raft {
    /// Starts a node in the role implied by its persisted state. `durable` is the content of the quorum-state file, if
    /// it exists. `quorum` is built from the newest snapshot and the log after it. All records in the log are assumed
    /// to be flushed.
    pub fn start(
        StartOptions { settings, random, quorum, durable }: StartOptions,
        now: Time,
        log: &mut dyn RaftLog,
        out: &mut Vec<Output>,
    ) -> Result<Raft, Fatal> {
        let turn = &mut RaftTurn::new(now, log, out);
        let unattached = Unattached { leader: None, vote: None, deadline: None };
        let mut raft = Raft {
            settings,
            random,
            quorum,
            epoch: LeaderEpoch(0),
            role: Role::Unattached(unattached),
            high_watermark: None,
            flushed: turn.log.end_offset(),
            log_generation: 0,
            connections: Connections::default(),
            candidates: Default::default(),
            lost_records: None,
            log_check: Default::default(),
            abandoned_requests: Vec::new(),
            announced_leader: None,
            shutdown_deadline: None,
            is_stopped: false,
        };
        raft.restore(durable.unwrap_or_default(), turn)?;
        if raft.quorum.voters().is_only(raft.settings.key) && raft.role.name() != RoleName::Candidate {
            raft.become_prospective(turn);
        }
        raft.poll(turn)?;
        Ok(raft)
    }

    fn restore(&mut self, durable: QuorumState, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        let own = self.settings.key;
        let log_epoch = turn.log.last_epoch();
        if durable.epoch < log_epoch {
            // The epoch in the quorum-state file is behind the log's last epoch, so the file does not say how this node
            // voted in the latter. Start unattached in the log's epoch.
            self.become_unattached(log_epoch, None, None, turn);
            return Ok(());
        }
        self.epoch = durable.epoch;
        match (durable.leader, durable.vote) {
            (Some(leader), _) if leader == own.id => {
                // A leader must not resume the same epoch after a restart. It may have lost the tail of its log, and
                // would then write different records at the same offsets.
                self.become_resigned(Vec::new(), turn);
                self.persist(turn);
            }
            // This node was a candidate when it stopped, so restart its election. Do not do so if the log already has
            // records from that epoch, because another node has then won. Kafka restarts the election even in that
            // case, and sends invalid vote requests.
            (None, Some(vote)) if vote.covers(own) && log_epoch < durable.epoch => {
                if !self.is_voter() {
                    // A crash lost the record that made this node a voter. Keep its vote anyway, because it must not
                    // vote for another candidate in this epoch.
                    self.become_unattached(durable.epoch, None, Some(vote), turn);
                    return Ok(());
                }
                let tally = Tally::new(self.quorum.voters(), own.id);
                let deadline = self.election_deadline(turn);
                self.set_role(Role::Candidate(Candidate { tally, deadline }));
                self.persist(turn);
            }
            (Some(leader), vote) => {
                let endpoints = self.quorum.voters().endpoints(leader).to_vec();
                if endpoints.is_empty() {
                    self.become_unattached(durable.epoch, Some(leader), vote, turn);
                } else {
                    self.become_follower(durable.epoch, leader, endpoints, vote, turn);
                }
            }
            (None, vote) => self.become_unattached(durable.epoch, None, vote, turn),
        }
        Ok(())
    }

    pub(crate) fn set_role(&mut self, role: Role) {
        debug_assert!(
            !matches!(&self.role, Role::Leader(leader) if !leader.waiting_fetches.is_empty() || leader.voter_change.is_some()),
            "a leader gives up its waiting requests first"
        );
        self.connections.clear();
        self.log_check.restart();
        self.role = role;
    }

    pub(crate) fn persist(&self, turn: &mut RaftTurn<'_>) {
        let state = self.persisted();
        let file = state.encode(self.quorum.kraft_version(), self.quorum.voters().ids());
        turn.out.push(Output::Persist { state, file });
    }

    /// Returns the deadline of an election timeout that starts now. The timeout is randomized, so that nodes do not
    /// start elections simultaneously.
    pub(crate) fn election_deadline(&mut self, turn: &RaftTurn<'_>) -> u64 {
        let timeout = self.settings.election_timeout_ms;
        turn.now + timeout + self.random.below(timeout)
    }

    /// Returns the election deadline to use in a new epoch. A timer that is already running is not reset, because a
    /// node that keeps bumping the epoch could otherwise prevent all other nodes from ever starting an election.
    fn carried_deadline(&mut self, turn: &RaftTurn<'_>) -> u64 {
        match &self.role {
            Role::Unattached(Unattached { deadline: Some(deadline), .. }) => *deadline,
            Role::Prospective(role) if !role.tally.is_lost() => role.deadline,
            Role::Candidate(role) => role.deadline,
            Role::Resigned(role) => role.deadline,
            _ => self.election_deadline(turn),
        }
    }

    fn keeps_vote(&self, epoch: LeaderEpoch, vote: Option<ReplicaKey>) -> bool {
        let old = self.persisted().vote;
        // The highest epoch has no successor, so a node that leaves it stays in it.
        epoch > self.epoch || old.is_none() || old == vote || epoch.0 == i32::MAX
    }

    pub(crate) fn become_unattached(
        &mut self,
        epoch: LeaderEpoch,
        leader: Option<NodeId>,
        vote: Option<ReplicaKey>,
        turn: &mut RaftTurn<'_>,
    ) {
        debug_assert!(self.keeps_vote(epoch, vote), "a vote lasts for its epoch");
        let deadline = if self.is_voter() { Some(self.carried_deadline(turn)) } else { None };
        self.leave_leadership(turn);
        self.epoch = epoch;
        self.set_role(Role::Unattached(Unattached { leader, vote, deadline }));
        self.persist(turn);
    }

    pub(crate) fn become_follower(
        &mut self,
        epoch: LeaderEpoch,
        leader: NodeId,
        endpoints: Vec<Endpoint>,
        vote: Option<ReplicaKey>,
        turn: &mut RaftTurn<'_>,
    ) {
        debug_assert!(leader != self.settings.key.id, "a node does not follow itself");
        debug_assert!(epoch >= self.epoch, "the epoch never decreases");
        debug_assert!(self.keeps_vote(epoch, vote), "a vote lasts for its epoch");
        self.leave_leadership(turn);
        self.epoch = epoch;
        self.set_role(Role::Follower(Follower {
            leader,
            endpoints,
            vote,
            fetch_deadline: turn.now + self.settings.fetch_timeout_ms,
            has_fetched: false,
            has_leader_resigned: false,
            update_deadline: turn.now + self.settings.fetch_timeout_ms,
            is_updated: false,
            download: None,
        }));
        self.persist(turn);
    }

    /// Enters the Prospective role to request pre-votes. The epoch does not change, and nothing is persisted.
    pub(crate) fn become_prospective(&mut self, turn: &mut RaftTurn<'_>) {
        debug_assert!(self.is_voter(), "only a voter stands for election");
        let leader = self.role.remote_leader().map(|id| (id, self.role.leader_endpoints().to_vec()));
        let vote = self.persisted().vote;
        let tally = Tally::new(self.quorum.voters(), self.settings.key.id);
        let deadline = self.election_deadline(turn);
        let has_leader_resigned = matches!(&self.role, Role::Follower(role) if role.has_leader_resigned);
        self.set_role(Role::Prospective(Prospective { leader, has_leader_resigned, vote, tally, deadline }));
    }

    /// Increments the epoch and enters the Candidate role to request votes.
    pub(crate) fn become_candidate(&mut self, turn: &mut RaftTurn<'_>) {
        debug_assert!(self.role.name() == RoleName::Prospective, "a pre-vote comes before each election");
        self.epoch = LeaderEpoch(self.epoch.0.saturating_add(1));
        let tally = Tally::new(self.quorum.voters(), self.settings.key.id);
        let deadline = self.election_deadline(turn);
        self.set_role(Role::Candidate(Candidate { tally, deadline }));
        self.persist(turn);
    }

    /// Gives up the leadership. The quorum-state file still names this node as leader, so the node is in the resigned
    /// role after a restart too.
    pub(crate) fn become_resigned(&mut self, candidates: Vec<ReplicaKey>, turn: &mut RaftTurn<'_>) {
        let deadline = self.election_deadline(turn);
        self.leave_leadership(turn);
        self.high_watermark = None;
        let voters = self.quorum.voters().clone();
        self.set_role(Role::Resigned(Resigned {
            voters,
            candidates,
            acknowledged: Default::default(),
            deadline,
        }));
    }

    /// Updates leader and epoch from a message. `endpoints` are the leader's addresses, if the message has them.
    pub(crate) fn update_leader_and_epoch(
        &mut self,
        leader: Option<NodeId>,
        endpoints: Vec<Endpoint>,
        epoch: LeaderEpoch,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        let is_named = leader == Some(self.settings.key.id) && epoch >= self.epoch;
        if is_named && self.leave_forgotten_epoch(epoch, turn) {
            return Ok(());
        }
        let endpoints = match leader {
            Some(id) if endpoints.is_empty() => self.quorum.voters().endpoints(id).to_vec(),
            _ => endpoints,
        };
        if epoch > self.epoch {
            match leader {
                Some(id) if id == self.settings.key.id => {
                    let text = format!(
                        "another node takes this node for the leader of epoch {epoch}, but this node is only in \
                         epoch {}",
                        self.epoch
                    );
                    return Err(Fatal::OtherHistory(text));
                }
                // The leader's address is unknown, so adopt its epoch and wait for its BeginQuorumEpoch request.
                Some(_) if endpoints.is_empty() => self.become_unattached(epoch, None, None, turn),
                Some(id) => self.become_follower(epoch, id, endpoints, None, turn),
                None => self.become_unattached(epoch, None, None, turn),
            }
            return Ok(());
        }
        let Some(id) = leader else { return Ok(()) };
        if epoch < self.epoch {
            return Ok(());
        }
        match self.leader() {
            None if id == self.settings.key.id => Err(Fatal::OtherHistory(format!(
                "another node takes this node for the leader of epoch {epoch}, but this node does not lead"
            ))),
            Some(known) if known != id => {
                Err(Fatal::OtherHistory(format!("epoch {epoch} has two leaders, {known} and {id}")))
            }
            None if endpoints.is_empty() => Ok(()),
            Some(_) if id == self.settings.key.id => Ok(()),
            Some(_) if endpoints.len() <= self.role.leader_endpoints().len() => Ok(()),
            _ => {
                let vote = self.persisted().vote;
                self.become_follower(epoch, id, endpoints, vote, turn);
                Ok(())
            }
        }
    }
}
