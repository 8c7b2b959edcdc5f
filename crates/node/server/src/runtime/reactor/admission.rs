//! Decides by its first requests whether a connection comes from a client, and closes it if clients are over a limit.
//! While they are refused, the accepting thread keeps a finding raised.

use std::net::{SocketAddr, TcpStream};

use actor::client_counts::Rejection;
use actor::event::{ActorId, ConnectionId, Event};
use actor::findings::Source;
use platform::Time;

use super::moving::client_id;
use super::{Actor, Mail, Notice, Reactor};
use crate::network::connection::Side;
use crate::network::limits::{CLIENTS_REFUSED, LimitReached, Slot};
use crate::network::roles::{Role, claimed_role};

const REVIEW_US: u64 = 1_000_000;

impl<A: Actor> Reactor<A> {
    /// Returns false if the connection has been closed.
    #[cold]
    pub(super) fn classify(&mut self, now: Time, id: ConnectionId, request: &[u8]) -> bool {
        let Some(connection) = self.connections.get_mut(id) else { return false };
        let client_id = client_id(request).unwrap_or_default();
        let claimed = claimed_role(client_id, self.id == ActorId::Quorum);
        let awaits_login = connection.awaits_login();
        // A claim needs the principal, and Kafka's brokers log in without a client id.
        if awaits_login && (claimed != Role::Client || client_id.is_empty()) {
            return true;
        }
        let principal = if awaits_login { None } else { connection.unclassified.take() };
        let Side::Accepted { listener, address, slot } = &mut connection.side else { return true };
        let roles = &self.settings.transport.roles;
        let is_permitted =
            principal.as_ref().is_some_and(|name| roles.permits(claimed, *listener, name, address.ip()));
        let role = if is_permitted { claimed } else { Role::Client };
        let Err(reached) = slot.classify(role, principal, now.monotonic_us) else { return true };
        if let Some(connection) = self.remove(id)
            && let Side::Accepted { address, slot, .. } = connection.side
        {
            self.refuse(now, (connection.socket, slot), address, reached);
        }
        self.step(now, Event::ConnectionClosed { connection: id });
        false
    }

    pub(super) fn refuse(
        &mut self,
        now: Time,
        (socket, slot): (TcpStream, Slot),
        peer: SocketAddr,
        reached: LimitReached,
    ) {
        if let LimitReached::Rate { until_us } = reached {
            // The socket is registered only if it has sent a request.
            let _ = rustix::event::epoll::delete(&self.epoll, &socket);
            self.throttling.close_at(until_us, peer, socket, slot);
            self.traffic.closed_over_quota += 1;
        }
        self.warn_about_client(now, &format!("{peer}: connection refused: {reached}"));
        self.step(now, Event::ConnectionRejected { peer, why: Rejection::Limit });
    }

    pub(super) fn review_limits_soon(&mut self, now: Time) {
        self.review_limits_us.get_or_insert(now.monotonic_us + REVIEW_US);
    }

    pub(super) fn review_limits(&mut self, now: Time) {
        let transport = &self.settings.transport;
        let finding = transport.limits.review(transport.node_id, now.monotonic_us);
        self.review_limits_us = transport.limits.needs_review().then_some(now.monotonic_us + REVIEW_US);
        let was_reported = std::mem::replace(&mut self.is_refusal_reported, finding.is_some());
        if let Some(finding) = &finding
            && !was_reported
        {
            tracing::warn!("{}: {} ({})", finding.summary, finding.cause, finding.evidence);
        }
        if was_reported || finding.is_some() {
            self.notify(Notice::Findings(Source::Server, CLIENTS_REFUSED, Vec::from_iter(finding)));
        }
    }

    /// Lets the logs of all shards make way for the sockets, wherever those are.
    pub(super) fn report_open_sockets(&self) {
        self.settings.transport.limits.report_sockets(|count| {
            for shard in &self.mailboxes.shards {
                shard.send(Mail::Event(Event::OpenSockets(count)));
            }
        });
    }
}
