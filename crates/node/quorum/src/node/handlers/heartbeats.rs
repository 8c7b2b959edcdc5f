//! Handles the heartbeats of other brokers on the active controller, with the reports in their headers.

use std::sync::Arc;

use actor::event::ConnectionId;
use actor::turn::Turn;
use metadata::controller::Outcome;
use protocol::Response;
use protocol::extensions::heartbeat::{health, links, logs, sizes};
use protocol::messages::{BrokerHeartbeatRequest, BrokerHeartbeatResponse};

use crate::clock::monotonic_ms;
use crate::node::Quorum;
use crate::node::active::Active;
use crate::rpc::caller::Caller;

impl Quorum {
    pub(crate) fn on_heartbeat(
        &mut self,
        request: &BrokerHeartbeatRequest,
        caller: Caller,
        turn: &mut Turn<'_>,
    ) {
        if let Caller::Connection(call, _) = &caller {
            self.health.on_heartbeat(call.connection, request);
            self.on_heartbeat_tags(call.connection, request, turn);
        }
        // A broker may only shut down once all other brokers have seen the new leaders of its partitions. The
        // controller learns this from the metadata offsets in their heartbeats. The broker on this node sends
        // no heartbeats to its own controller, so synthesize one for it here.
        let own = self.local_broker.epoch().filter(|_| request.want_shut_down);
        let own = own.map(|epoch| self.local_broker.heartbeat_request(epoch, &self.images));
        let outcome = self.decide(turn, |c, context| {
            if let Some(own) = &own {
                c.on_heartbeat_received(own, context.now_ms);
            }
            c.on_heartbeat_received(request, context.now_ms);
            c.broker_heartbeat(request, context)
        });
        if let Some(outcome) = &outcome
            && self.says_only_committed_state(request, outcome)
        {
            let reply = Response::BrokerHeartbeat(outcome.reply.clone());
            return self.answer(caller, reply, turn);
        }
        // The broker sends nothing until it has this response. A refused heartbeat may be a former process's.
        let is_accepted = outcome.as_ref().is_some_and(|outcome| outcome.reply.error_code == 0);
        if let Some(active) = self.active.as_mut().filter(|_| is_accepted) {
            active.controller.health.on_response_delayed(request.broker_id);
        }
        self.append_and_answer(outcome, caller, Response::BrokerHeartbeat, turn);
    }

    /// Passes the reports of an authorized heartbeat to the active controller, before it decides the heartbeat. A report
    /// that cannot be read counts as missing.
    fn on_heartbeat_tags(
        &mut self,
        connection: ConnectionId,
        heartbeat: &BrokerHeartbeatRequest,
        turn: &Turn<'_>,
    ) {
        let tags = self.listener.take_heartbeat_tags(connection);
        debug_assert!(self.active.is_some(), "only the active controller decides heartbeats");
        let Some(Active { controller, .. }) = &mut self.active else { return };
        let id = heartbeat.broker_id;
        let epoch = heartbeat.broker_epoch;
        let is_current = controller.image().cluster.broker(id).is_some_and(|broker| broker.epoch == epoch);
        if is_current {
            match tags.get(health::TAG).cloned().and_then(health::decode) {
                Some(report) => controller.health.on_report((id, epoch), report, monotonic_ms(turn.now)),
                None => controller.health.expect_nothing(id),
            }
        }
        if let Some(reports) = tags.get(logs::TAG).cloned().and_then(logs::decode)
            && let Some(reports) =
                logs::decode_losses(reports, tags.get(logs::LOSSES_TAG).cloned().unwrap_or_default())
        {
            controller.on_log_reports(id, epoch, reports);
        }
        if is_current && let Some(report) = tags.get(links::TAG).cloned().and_then(links::decode) {
            controller.links.on_report(id, epoch, report);
        }
        if let Some(report) = tags.get(sizes::TAG).cloned().and_then(sizes::decode) {
            controller.on_size_report(id, Arc::new(report));
        }
    }

    /// Whether a heartbeat response reflects only committed state and can therefore be sent immediately. Such a
    /// response should not wait for uncommitted records or for this node's shards, because a slow disk could delay it
    /// beyond the session timeout. A broker only sends its next heartbeat after it gets the response, so its session
    /// would expire.
    fn says_only_committed_state(
        &self,
        request: &BrokerHeartbeatRequest,
        outcome: &Outcome<BrokerHeartbeatResponse>,
    ) -> bool {
        let reply = &outcome.reply;
        let committed = self.images.head().cluster.broker(request.broker_id);
        outcome.records.is_empty()
            && reply.error_code == 0
            && !request.want_shut_down
            && committed
                .is_some_and(|known| known.epoch == request.broker_epoch && known.fenced == reply.is_fenced)
    }

    /// Called when a heartbeat gets its response after a commit. The broker may have frozen in the meantime.
    pub(crate) fn expect_next_heartbeat(&mut self, caller: &Caller, turn: &Turn<'_>) {
        if let Caller::Connection(call, _) = caller
            && let Some(broker) = self.health.broker_of(call.connection)
            && let Some(active) = &mut self.active
        {
            active.controller.health.on_response_sent(broker, monotonic_ms(turn.now));
        }
    }
}
