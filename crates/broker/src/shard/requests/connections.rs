//! The connections of a shard: their frames become calls, and their responses leave in the order of the
//! frames.

use std::net::SocketAddr;

use actor::call::NextCall;
use actor::connection::Departure;
use actor::event::{ConnectionId, Effect, ListenerId};
use bytes::Bytes;

use crate::dispatch;
use crate::handlers;
use crate::shard::{Answer, Shard, Turn};

impl Shard {
    pub(crate) fn on_connection_opened(
        &mut self,
        turn: &mut Turn,
        id: ConnectionId,
        listener: ListenerId,
        peer: SocketAddr,
    ) {
        if self.stopping {
            turn.effects.push(Effect::Close { connection: id });
            return;
        }
        let connection = self.requests.authenticator.open(listener, self.listener(listener), peer);
        self.requests.connections.insert(id, connection);
    }

    pub(crate) fn on_connection_closed(&mut self, turn: &mut Turn, id: ConnectionId) {
        if let Some(fetch) = self.requests.connections.remove(&id).and_then(|connection| connection.fetch) {
            handlers::fetch::abandon(self, turn, fetch);
        }
        handlers::replica_fetch::on_closed(self, turn, id);
        self.end_share_sessions_of(turn, id);
        self.quotas.meters.remove(&id);
    }

    pub(crate) fn close_connections(&mut self, turn: &mut Turn) {
        for connection in std::mem::take(&mut self.requests.connections).into_keys() {
            turn.effects.push(Effect::Close { connection });
        }
    }

    pub(crate) fn on_frame(&mut self, turn: &mut Turn, id: ConnectionId, bytes: Bytes) {
        self.metrics.bytes_received += bytes.len() as u64;
        if let Some(connection) = self.requests.connections.get_mut(&id) {
            connection.push_frame(bytes);
            // This is a safety net. The server stops reading from a connection long before this limit, but if its
            // accounting is ever wrong, the limit keeps memory use bounded.
            if connection.unanswered() > self.node.limits.queued_requests.saturating_mul(2) {
                self.on_connection_closed(turn, id);
                turn.effects.push(Effect::Close { connection: id });
                return;
            }
            self.requests.ready.push(id);
        }
    }

    /// Answers and closes the connections whose failed login has waited long enough.
    pub(crate) fn end_failed_logins(&mut self, now_us: u64) {
        let requests = &mut self.requests;
        while let Some(id) = requests.authenticator.end_failed_login(now_us, &mut requests.connections) {
            requests.ready.push(id);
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
            let served = dispatch::served_with(&self.node.settings, self.cluster.release);
            match self.requests.authenticator.next_call(turn, (id, connection), served, &self.cluster.image) {
                None => return,
                Some(NextCall::Handle(call, request)) => {
                    let answer = match connection.may_have_quota && connection.is_logged_in() {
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
}
