//! An operator who changes the replicas of the compacted topic during the faults, in one of two ways. It stops a
//! follower, which then misses tombstones and markers. Or it hands the partition to a new replica, which knows the
//! producers only from the cleaned log that it has fetched.

use protocol::Response;
use types::TopicIdPartition;

use super::Program;
use super::exchange::Exchange;
use super::reassigner::Reassignment;
use crate::commands::{ClientContext, Reply};
use crate::faults::Fault;
use crate::invariants::compaction::TOPIC;
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::replicas::PartitionState;
use crate::world::SECOND;

const NAME: &str = "the operator of the compacted topic";

pub struct KeyedOperator {
    exchange: Exchange<Reassignment>,
    reassigns: bool,
    has_stopped_follower: bool,
}

impl KeyedOperator {
    pub fn new(reassigns: bool) -> KeyedOperator {
        KeyedOperator { exchange: Exchange::default(), reassigns, has_stopped_follower: false }
    }

    /// Makes a machine without a replica the only replica. If there is none, keeps only the leader for now.
    fn reassign(&mut self, api: &mut ClientContext<'_>, id: TopicIdPartition, state: &PartitionState) {
        let mut others = api.model.members();
        others.retain(|machine| !state.replicas.contains(machine));
        let drawn = others.get(api.random.below(others.len() as u64) as usize).copied();
        let Some(target) = drawn.or(state.leader) else { return };
        if self.exchange.begin_connection() {
            api.connect();
        }
        let reassignment = Reassignment::new(api, id, Some(vec![target]));
        self.exchange.send(api, 1, reassignment.request(TOPIC.into(), true), reassignment);
    }

    /// An orderly stop takes the follower out of the in-sync set at once, so the log goes on without it.
    fn stop_follower(&mut self, api: &mut ClientContext<'_>, state: &PartitionState) {
        let history = &api.model.compaction;
        let has_records = history.next_sequence() >= 30;
        // Where there are transactions, the follower should miss the marker of one whose records it has.
        let open_commits = history.transactions.open_commits;
        let is_wanted = open_commits.is_some_and(|commits| !commits || api.random.one_in(4));
        let awaits_transaction = api.model.exactly_once.is_checked && !is_wanted;
        let follower = state.in_sync.iter().find(|machine| Some(**machine) != state.leader);
        if let Some(follower) = follower
            && state.in_sync.len() == state.replicas.len()
            && has_records
            && !awaits_transaction
        {
            api.fault_of_machine_in(1, Fault::Stop, *follower);
            self.has_stopped_follower = true;
            // A missed marker shows only if the next one that the follower gets has the other result.
            api.model.compaction.transactions.forced_result =
                open_commits.map(|commits| (!commits, api.now + 4 * SECOND));
        }
    }
}

impl Program for KeyedOperator {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if api.model.faults_ended || self.has_stopped_follower || self.exchange.is_waiting() {
            return;
        }
        api.wake_in_about(if self.reassigns { SECOND / 2 } else { SECOND / 20 });
        let Some(id) = api.model.compaction.partition else { return };
        let Some(state) = api.model.partitions.get(&id).cloned() else { return };
        if !self.reassigns {
            self.stop_follower(api, &state);
        } else if !state.is_reassigning() && !api.model.reassignments.is_pending(&id) {
            self.reassign(api, id, &state);
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(reassignment) = self.exchange.answered(api, &reply, NAME) else { return };
        if let Response::AlterPartitionReassignments(response) = &reply.response {
            reassignment.answered(api, response);
        }
        api.wake_in_about(SECOND);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if let Some(reassignment) = self.exchange.on_closed() {
            reassignment.unanswered(api);
        }
        api.wake_in_about(SECOND / 10);
    }

    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "operator of the compacted topic"
    }
}
