//! Finds the late copies of forwarded requests. A broker that loses its connection sends the request again on a new one.
//! If the first copy were still executed, it could undo a later change, such as the deletion of an ACL.
//!
//! A broker forwards on one connection at a time, and only after a handshake with a node that it knows as the leader. So
//! a connection is given up if the same broker has used a newer one, or if it is older than this node's leadership.

use std::collections::BTreeMap;

use actor::event::ConnectionId;
use protocol::extensions::client_ids::FORWARDING_PREFIX;

#[derive(Debug, Default)]
pub(super) struct StaleEnvelopes {
    /// Numbers the open connections that were accepted during this leadership, in their order.
    numbers: BTreeMap<ConnectionId, u64>,
    last_number: u64,
    /// The number of each broker's newest connection.
    newest: BTreeMap<i32, u64>,
}

impl StaleEnvelopes {
    pub fn on_opened(&mut self, connection: ConnectionId) {
        self.last_number += 1;
        self.numbers.insert(connection, self.last_number);
    }

    pub fn on_closed(&mut self, connection: ConnectionId) {
        self.numbers.remove(&connection);
    }

    /// Called for each authorized envelope.
    pub fn is_stale(&mut self, connection: ConnectionId, client_id: &str) -> bool {
        let Some(Ok(broker)) = client_id.strip_prefix(FORWARDING_PREFIX).map(str::parse) else {
            return false;
        };
        let Some(&number) = self.numbers.get(&connection) else { return true };
        let newest = self.newest.entry(broker).or_default();
        *newest = number.max(*newest);
        number < *newest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_connection_of_a_broker_counts() {
        let mut envelopes = StaleEnvelopes::default();
        for id in [9, 5, 7] {
            envelopes.on_opened(ConnectionId(id));
        }
        for (id, client_id, is_stale) in [
            (5, "forwarding-1", false),
            (7, "forwarding-1", false),
            (5, "forwarding-1", true),
            (9, "forwarding-2", false),
            (3, "forwarding-3", true),
            (3, "3", false),
        ] {
            assert_eq!(envelopes.is_stale(ConnectionId(id), client_id), is_stale, "{id} {client_id}");
        }
    }
}
