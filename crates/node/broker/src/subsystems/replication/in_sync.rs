//! Asks the controller to change ISRs. All changes from one turn are batched into a single AlterPartition request. Only
//! one request is in flight at a time, so that the changes arrive in order.

use std::collections::BTreeSet;
use std::sync::Arc;

use actor::event::Level;
use actor::message::RequestContext;
use protocol::messages::alter_partition_request::{BrokerState, PartitionData, TopicData};
use protocol::messages::{AlterPartitionRequest, AlterPartitionResponse, alter_partition_response};
use protocol::{ErrorCode, Request, Response};
use replication::{AlterationOutcome, Altered, LATE_CHECK_MS, LateCheck};
use types::{LeaderEpoch, NodeId, TopicIdPartition};

use super::Replication;
use crate::cluster::Cluster;
use crate::partitions::{Partitions, Slot};
use crate::runtime::{Timer, Turn};
use crate::subsystems::controller::{AskedAlteration, ControllerCalls, ControllerWait};

/// The version of AlterPartition that sends broker epochs with the in-sync replicas (KIP-903).
const VERSION: i16 = 3;
/// How long to wait before retrying a request on which the controller could not make a decision.
const RETRY_MS: i64 = 50;
/// Within this time a broker notices that it has lost the controller. Its isolation follows a session timeout later.
const CONTROLLER_LOSS_MS: u64 = 5000;

#[derive(Default)]
pub(crate) struct Alterations {
    wanted: BTreeSet<TopicIdPartition>,
    is_pending: bool,
    /// The earliest time to send the next AlterPartition request, in monotonic microseconds.
    retry_at_us: u64,
}

impl Alterations {
    pub fn next_deadline(&self) -> Option<u64> {
        (!self.is_pending && !self.wanted.is_empty()).then_some(self.retry_at_us)
    }
}

impl Replication {
    /// Queues this partition's proposed ISR change, to be sent to the controller at the end of the turn.
    pub fn request_alteration(&mut self, id: TopicIdPartition) {
        self.alterations.wanted.insert(id);
    }

    pub fn send_alterations(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &mut Partitions,
        controller: &mut ControllerCalls,
    ) {
        let idle = self.alterations.wanted.is_empty() || self.alterations.is_pending;
        if idle || cluster.is_stopping || turn.now.monotonic_us < self.alterations.retry_at_us {
            return;
        }
        let own_epoch = cluster.broker_epoch();
        let mut request = AlterPartitionRequest {
            broker_id: cluster.node.node_id.0,
            broker_epoch: own_epoch,
            topics: Vec::new(),
        };
        let mut asked = Vec::new();
        for id in std::mem::take(&mut self.alterations.wanted) {
            let Some(partition) = partitions.get_mut(&id).filter(|partition| !partition.offline) else {
                continue;
            };
            let Some(proposal) = partition.replica.take_proposal(own_epoch) else { continue };
            asked.push((id, proposal.number));
            add_partition(&mut request.topics, id, &proposal);
        }
        if asked.is_empty() {
            return;
        }
        self.alterations.is_pending = true;
        let context = RequestContext::for_own_request(VERSION);
        controller.send(turn, context, Request::AlterPartition(request), ControllerWait::Alterations(asked));
    }

    pub fn on_alterations(
        &mut self,
        turn: &mut Turn,
        partitions: &mut Partitions,
        asked: Vec<AskedAlteration>,
        response: Response,
    ) {
        debug_assert!(self.alterations.is_pending, "one AlterPartition request is in flight");
        self.alterations.is_pending = false;
        let failed = ErrorCode::RequestTimedOut.code();
        let answer = match response {
            Response::AlterPartition(answer) => answer,
            _ => AlterPartitionResponse { error_code: failed, ..Default::default() },
        };
        let mut again = false;
        for (id, number) in asked {
            let Some(slot) = partitions.slot(&id) else { continue };
            let altered = match ErrorCode::from(answer.error_code) {
                ErrorCode::None => altered(&answer, id),
                error => Err(error),
            };
            again |= self.on_altered(turn, partitions, slot, number, altered);
        }
        if again {
            self.alterations.retry_at_us = turn.after_ms(RETRY_MS);
        }
    }

    /// Applies the controller's answer to a proposed change of the in-sync set. Returns true if the change must be
    /// requested again.
    fn on_altered(
        &mut self,
        turn: &mut Turn,
        partitions: &mut Partitions,
        slot: Slot,
        number: u64,
        answer: Result<Altered, ErrorCode>,
    ) -> bool {
        let Some(partition) = partitions.at_mut(slot) else { return false };
        let id = partition.id;
        let error = answer.as_ref().err().copied();
        let before = partition.replica.in_sync_replicas.clone();
        let after = partition.replica.on_altered(number, answer);
        if after == AlterationOutcome::Settled {
            partition.advance_high_watermark(turn.now);
            // Propose the followers that caught up while the request was pending. After a refusal, that needs news of
            // a follower, or the same proposal would be refused again and again.
            let has_news = error.is_none() || partition.replica.has_deferred_expansion();
            if partition.replica.propose_handover() || (has_news && partition.propose_any_change(turn.now)) {
                self.request_alteration(id);
            }
            partitions.mark_changed(slot);
            on_in_sync_set_changed(turn, partitions, slot, &before);
        }
        if after == AlterationOutcome::Again {
            self.request_alteration(id);
        } else {
            turn.metrics.in_sync_refusals +=
                u64::from(error.is_some_and(|error| error != ErrorCode::NewLeaderElected));
        }
        after == AlterationOutcome::Again
    }

    /// Asks the controller to remove lagging followers from the in-sync sets.
    pub fn shrink_in_sync_sets(&mut self, turn: &mut Turn, partitions: &mut Partitions) {
        for slot in partitions.all_slots() {
            let Some(partition) = partitions.at_mut(slot).filter(|partition| !partition.offline) else {
                continue;
            };
            let id = partition.id;
            let end = partition.log.log_end_offset();
            let session_fetch_us = |node| self.session_fetches_us.get(&node).copied();
            if partition.replica.propose_shrink(end, turn.now.monotonic_us, session_fetch_us) {
                let set = partition.replica.alteration().map(|change| join(&change.in_sync_replicas));
                let text = format!(
                    "{}: some followers lag or do not fetch, asking the controller to change the in-sync \
                     replicas to {}",
                    partition.name(),
                    set.unwrap_or_default()
                );
                turn.log(Level::Warning, text);
                self.request_alteration(id);
            } else if partition.propose_any_change(turn.now) {
                // A controller that had refused a demoted follower may have been replaced, and no image says so.
                self.request_alteration(id);
            } else if partition.advance_high_watermark(turn.now) || partition.awaits_follower_fetch(turn.now)
            {
                // The high watermark can advance here even without an ISR change. A follower outside the ISR holds it
                // back only for as long as that follower counts as recently caught up.
                partitions.mark_changed(slot);
            }
        }
    }

    /// Ends the wait of writes with `acks=1` for followers that are late.
    pub fn check_late_followers(&mut self, turn: &mut Turn, cluster: &Cluster, partitions: &mut Partitions) {
        let session_timeout_ms = cluster.number("broker.session.timeout.ms");
        let isolation_ms = u64::from(session_timeout_ms.unsigned_abs()) + CONTROLLER_LOSS_MS;
        for slot in partitions.all_slots() {
            let Some(partition) = partitions.at_mut(slot) else { continue };
            let Some(end) = partition.awaited_replication() else { continue };
            if partition.check_leader(-1).is_err() {
                continue;
            }
            turn.timers.set_if_unset(Timer::LateFollowers, turn.after_ms(LATE_CHECK_MS.cast_signed()));
            let session_fetch_us = |node| self.session_fetches_us.get(&node).copied();
            match partition.replica.check_late_followers(
                end,
                turn.now.monotonic_us,
                isolation_ms,
                session_fetch_us,
            ) {
                LateCheck::Waits => {}
                LateCheck::Proposed => self.request_alteration(partition.id),
                LateCheck::GaveUp => partitions.mark_changed(slot),
            }
        }
    }

    /// Refreshes the set of brokers that are eligible to be in an ISR. Called when a broker may have been registered,
    /// unregistered, fenced or unfenced.
    pub fn update_active_brokers(&mut self, turn: &Turn, cluster: &Cluster, partitions: &mut Partitions) {
        let active = cluster.active_brokers();
        if *self.active_brokers == active {
            return;
        }
        self.active_brokers = Arc::new(active);
        for slot in partitions.all_slots() {
            let Some(partition) = partitions.at_mut(slot) else { continue };
            partition.replica.brokers = self.active_brokers.clone();
            let id = partition.id;
            if partition.propose_any_change(turn.now) {
                self.request_alteration(id);
            } else if partition.advance_high_watermark(turn.now) || partition.awaits_follower_fetch(turn.now)
            {
                partitions.mark_changed(slot);
            }
        }
    }
}

/// Counts and logs a change of the in-sync set. The leader learns of the change from the answer to its
/// AlterPartition request or from the metadata, whichever comes first.
pub(crate) fn on_in_sync_set_changed(
    turn: &mut Turn,
    partitions: &Partitions,
    slot: Slot,
    before: &[NodeId],
) {
    let Some(partition) = partitions.at(slot) else { return };
    let now = &partition.replica.in_sync_replicas;
    if *now == before {
        return;
    }
    turn.metrics.isr_shrinks += u64::from(now.len() < before.len());
    turn.metrics.isr_expands += u64::from(now.len() > before.len());
    turn.log(Level::Info, format!("{}: the in-sync replicas are now {}", partition.name(), join(now)));
}

fn join(nodes: &[NodeId]) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

fn add_partition(topics: &mut Vec<TopicData>, id: TopicIdPartition, proposal: &replication::Proposal) {
    let member = |&(node, broker_epoch): &(NodeId, i64)| BrokerState { broker_id: node.0, broker_epoch };
    let data = PartitionData {
        partition_index: id.partition,
        leader_epoch: proposal.leader_epoch.0,
        new_isr_with_epochs: proposal.in_sync_replicas.iter().map(member).collect(),
        partition_epoch: proposal.partition_epoch,
        ..PartitionData::default()
    };
    match topics.last_mut().filter(|last| last.topic_id == id.topic_id) {
        Some(last) => last.partitions.push(data),
        None => topics.push(TopicData { topic_id: id.topic_id, partitions: vec![data] }),
    }
}

fn altered(answer: &AlterPartitionResponse, id: TopicIdPartition) -> Result<Altered, ErrorCode> {
    let of_topic = answer.topics.iter().filter(|topic| topic.topic_id == id.topic_id);
    let mut partitions = of_topic.flat_map(|topic| &topic.partitions);
    let found = partitions.find(|one| one.partition_index == id.partition);
    let one: &alter_partition_response::PartitionData = found.ok_or(ErrorCode::UnknownServerError)?;
    match ErrorCode::from(one.error_code) {
        ErrorCode::None => Ok(Altered {
            leader_epoch: LeaderEpoch(one.leader_epoch),
            partition_epoch: one.partition_epoch,
            in_sync_replicas: one.isr.iter().map(|&node| NodeId(node)).collect(),
        }),
        error => Err(error),
    }
}
