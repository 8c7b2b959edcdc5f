//! Collects the counts of the connections into the shard's table of clients: once a minute, when a connection ends, and
//! for a report.

use actor::connection::ClientConnection;
use actor::event::ConnectionId;
use client_activity::{Activity, Recent, Table};

use crate::handlers::Broker;
use crate::runtime::Turn;
use crate::subsystems::quotas::Quotas;

impl Broker {
    pub(crate) fn age_clients(&mut self, turn: &Turn) {
        if self.requests.clients.has_minute_ended(turn.now.monotonic_us) {
            self.collect_clients();
            self.requests.clients.begin_minute(turn.now.monotonic_us);
        }
    }

    pub(crate) fn recent_clients(&mut self) -> Table {
        self.collect_clients();
        let mut table = self.requests.clients.total();
        let open = Activity { connections: 1, ..Default::default() };
        for connection in self.requests.connections.values() {
            table.add_bounded(connection.client(), &open);
        }
        table
    }

    fn collect_clients(&mut self) {
        for (id, connection) in &mut self.requests.connections {
            if connection.is_identified() {
                collect(&mut self.requests.clients, &mut self.quotas, *id, connection);
            }
        }
    }
}

pub(super) fn collect(
    clients: &mut Recent,
    quotas: &mut Quotas,
    id: ConnectionId,
    connection: &mut ClientConnection,
) {
    if let Some(activity) = connection.take_activity() {
        clients
            .add(connection.client(), &Activity { throttled_ms: quotas.take_throttled_ms(id), ..activity });
    }
}
