//! The connections of a shard: their frames become calls, and their responses leave in the order of the
//! frames.

use std::net::SocketAddr;
use std::sync::Arc;

use actor::call::{Call, NextCall};
use actor::config::Listener;
use actor::connection::Departure;
use actor::event::{ConnectionId, Effect, ListenerId};
use actor::message::RequestContext;
use bytes::Bytes;

use super::Requests;
use crate::handlers::{Broker, dispatch};
use crate::partitions::Watcher;
use crate::runtime::{Answer, Turn};

impl Broker {
    pub(crate) fn on_connection_opened(
        &mut self,
        turn: &mut Turn,
        id: ConnectionId,
        listener: ListenerId,
        peer: SocketAddr,
    ) {
        if self.cluster.is_stopping {
            turn.effects.push(Effect::Close { connection: id });
            return;
        }
        let connection = self.requests.authenticator.open(listener, self.listener(listener), peer);
        self.requests.connections.insert(id, connection);
        if self.replication.has_isolated() {
            self.requests.sending_away.on_connection_opened(turn, id);
        }
    }

    pub(crate) fn on_connection_closed(&mut self, turn: &mut Turn, id: ConnectionId) {
        let mut closed = self.requests.connections.remove(&id);
        if let Some(connection) = &mut closed {
            super::clients::collect(&mut self.requests.clients, &mut self.quotas, id, connection);
            if connection.counts.failed_login.is_some() {
                self.note_failed_login(turn);
            }
        }
        if let Some(fetch) = closed.and_then(|connection| connection.fetch) {
            self.fetches.abandon(
                turn,
                &mut self.partitions,
                Watcher { shard: self.cluster.shard, id: fetch },
            );
        }
        self.fetches.on_connection_closed(
            turn,
            &mut self.logs.open_logs(&self.cluster, &mut self.partitions),
            id,
        );
        self.shares.end_sessions_of(turn, &self.cluster, id);
        self.quotas.on_connection_closed(id);
        self.requests.sending_away.on_connection_closed(id);
    }

    /// Closes the connections of users and delegation tokens that were removed.
    pub(crate) fn close_revoked_connections(&mut self, turn: &mut Turn) {
        let requests = &mut self.requests;
        for id in requests.authenticator.take_revoked(turn.now.monotonic_us, &mut requests.connections) {
            self.on_connection_closed(turn, id);
            turn.effects.push(Effect::Close { connection: id });
        }
    }

    pub(crate) fn on_frame(&mut self, turn: &mut Turn, id: ConnectionId, bytes: Bytes) {
        turn.metrics.bytes_received += bytes.len() as u64;
        if let Some(connection) = self.requests.connections.get_mut(&id) {
            connection.push_frame(bytes);
            // This is a safety net. The server stops reading from a connection long before this limit, but if its
            // accounting is ever wrong, the limit keeps memory use bounded.
            if connection.unanswered() > self.cluster.node.limits.queued_requests.saturating_mul(2) {
                self.on_connection_closed(turn, id);
                turn.effects.push(Effect::Close { connection: id });
                return;
            }
            self.requests.ready.push(id);
        }
    }

    /// Sends completed responses and starts queued requests until no connection can make further progress.
    pub(crate) fn pump(&mut self, turn: &mut Turn) {
        while let Some(id) = self.requests.ready.pop() {
            self.pump_connection(turn, id);
        }
    }

    fn pump_connection(&mut self, turn: &mut Turn, id: ConnectionId) {
        while let Some(connection) = self.requests.connections.get_mut(&id) {
            while let Some(departure) = connection.depart() {
                turn.effects.push(match departure {
                    Departure::Reply(chunks) => Effect::Reply { connection: id, chunks },
                    Departure::Silence => Effect::NoReply { connection: id },
                    Departure::Close => {
                        self.on_connection_closed(turn, id);
                        turn.effects.push(Effect::Close { connection: id });
                        return;
                    }
                });
            }
            let served = dispatch::served_with(&self.cluster.node.settings, self.cluster.release);
            match self.requests.authenticator.next_call(turn, (id, connection), served, &self.cluster.image) {
                None => return,
                Some(NextCall::Handle(call, request)) => {
                    if call.api_key.is_legacy(call.api_version) {
                        let now_ms = turn.now.wall_ms;
                        turn.metrics.legacy_clients.count(&call, connection, now_ms);
                    }
                    super::refusals::note_subject(connection, &request);
                    let is_metered = connection.may_have_quota && connection.is_logged_in();
                    if self.replication.has_isolated() && self.turns_away(turn, &call, &request) {
                        self.answer(turn, call, Answer::Close);
                        continue;
                    }
                    let answer = match is_metered {
                        true => self.dispatch_metered(turn, call, request),
                        false => dispatch::dispatch(self, turn, call, request),
                    };
                    self.answer(turn, call, answer);
                }
                Some(NextCall::Answer(call, response)) => self.answer(turn, call, Answer::Response(response)),
                Some(NextCall::Settled) => {}
            }
        }
    }

    /// The name of the client's listener. Responses contain the brokers' addresses for the same listener.
    pub(crate) fn listener_name(&self, call: &Call) -> &str {
        let Some(id) = self.requests.connections.get(&call.connection).map(|connection| connection.listener)
        else {
            return "";
        };
        self.listener(id).map_or("", |listener| &listener.name)
    }

    /// A listener that was closed and opened again keeps its id, and may have another security protocol now.
    fn listener(&self, id: ListenerId) -> Option<&Listener> {
        self.requests.later_listeners.get(&id).map(Arc::as_ref).or_else(|| self.cluster.node.listener(id))
    }
}

impl Requests {
    pub(crate) fn close_connections(&mut self, turn: &mut Turn) {
        for connection in std::mem::take(&mut self.connections).into_keys() {
            turn.effects.push(Effect::Close { connection });
        }
    }

    /// Answers and closes the connections whose failed login has waited long enough.
    pub(crate) fn end_failed_logins(&mut self, now_us: u64) {
        while let Some(id) = self.authenticator.end_failed_login(now_us, &mut self.connections) {
            self.ready.push(id);
        }
    }

    pub(crate) fn context(&self, call: &Call) -> Option<RequestContext> {
        let connection = self.connections.get(&call.connection)?;
        Some(RequestContext {
            connection: call.connection,
            listener: connection.listener,
            peer: connection.peer,
            client_id: connection.client_id.clone(),
            principal: connection.principal.clone(),
            api_version: call.api_version,
            acts_as_node: false,
            is_token_authenticated: connection.is_token_authenticated,
        })
    }

    pub(crate) fn client_id(&self, call: &Call) -> Option<&Arc<str>> {
        self.connections.get(&call.connection)?.client_id.as_ref()
    }
}
