//! One thread's connections. This module assigns the ids of incoming connections, and the actor assigns those of
//! outgoing ones.

use std::collections::BTreeMap;

use actor::event::ConnectionId;

use crate::network::connection::TcpConnection;
use crate::network::slab::Slab;

#[derive(Default)]
pub struct Connections {
    accepted: Slab<TcpConnection>,
    dialed: BTreeMap<ConnectionId, TcpConnection>,
}

impl Connections {
    /// The id of the next accepted connection.
    pub fn next_id(&mut self) -> ConnectionId {
        ConnectionId(self.accepted.next_id())
    }

    pub fn insert(&mut self, connection: TcpConnection) {
        let id = connection.id;
        if id.is_dialed() {
            self.dialed.insert(id, connection);
        } else {
            self.accepted.insert(id.0, connection);
        }
    }

    pub fn get_mut(&mut self, id: ConnectionId) -> Option<&mut TcpConnection> {
        if id.is_dialed() { self.dialed.get_mut(&id) } else { self.accepted.get_mut(id.0) }
    }

    pub fn remove(&mut self, id: ConnectionId) -> Option<TcpConnection> {
        if id.is_dialed() { self.dialed.remove(&id) } else { self.accepted.remove(id.0) }
    }

    pub fn ids(&self, wanted: impl Fn(&TcpConnection) -> bool) -> Vec<ConnectionId> {
        let mut ids: Vec<_> = self.accepted.ids(&wanted).into_iter().map(ConnectionId).collect();
        ids.extend(self.dialed.values().filter(|connection| wanted(connection)).map(|one| one.id));
        ids
    }

    pub fn is_empty(&self) -> bool {
        self.accepted.is_empty() && self.dialed.is_empty()
    }
}
