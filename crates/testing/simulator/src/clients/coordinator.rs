//! Finds a group's coordinator with FindCoordinator. A client has one connection at a time. If it is not connected to
//! the coordinator, the client closes the connection and connects to the coordinator. When that connection breaks, the
//! client asks again.

use protocol::ApiKey;
use protocol::messages::{FindCoordinatorRequest, FindCoordinatorResponse};
use types::TopicIdPartition;

use super::exchange::Exchange;
use super::fetch_checks;
use crate::commands::ClientContext;

/// The result of a FindCoordinator request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    /// The connected node is the coordinator.
    Connected,
    /// Another node is the coordinator. The client has closed its connection and will connect to that node next.
    OtherNode,
    /// The answer named no coordinator.
    Unavailable,
}

#[derive(Default)]
pub struct Coordinator {
    /// The most recently discovered coordinator. It is cleared when the client connects to it.
    named: Option<usize>,
}

impl Coordinator {
    /// Connects to the node that FindCoordinator named, or to a random node if there is none. Returns true in the first
    /// case.
    pub fn connect(&mut self, api: &mut ClientContext<'_>) -> bool {
        let named = self.named.take();
        api.connect_to(named);
        named.is_some()
    }

    /// Makes the next `connect` go to the node that the client is connected to now.
    pub fn connect_again(&mut self, api: &ClientContext<'_>) {
        self.named = api.machine;
    }

    /// Sends a FindCoordinator request for a group, using one of the versions that support batched lookups.
    pub fn search<Q>(api: &mut ClientContext<'_>, exchange: &mut Exchange<Q>, group: &str, pending: Q) {
        let version = api.version(ApiKey::FindCoordinator, 4, 6);
        let request = FindCoordinatorRequest { coordinator_keys: vec![group.into()], ..Default::default() };
        exchange.send(api, version, request, pending);
    }

    /// Handles the response to the FindCoordinator request that `search` sent. Returns whether the connected node is
    /// the coordinator.
    pub fn is_connected<Q>(
        &mut self,
        api: &mut ClientContext<'_>,
        exchange: &mut Exchange<Q>,
        response: &FindCoordinatorResponse,
    ) -> bool {
        let found = self.on_found(api, response);
        if found == Found::OtherNode {
            exchange.on_closed();
        }
        found == Found::Connected
    }

    /// Handles the answer to FindCoordinator.
    pub fn on_found(&mut self, api: &mut ClientContext<'_>, response: &FindCoordinatorResponse) -> Found {
        let first = response.coordinators.first();
        let (code, node) =
            first.map_or((response.error_code, response.node_id), |one| (one.error_code, one.node_id));
        api.count_error(ApiKey::FindCoordinator, code);
        let Some(machine) = usize::try_from(node - 1).ok().filter(|_| code == 0) else {
            return Found::Unavailable;
        };
        if api.machine == Some(machine) {
            return Found::Connected;
        }
        api.coverage.count("transition", "client connects to another coordinator");
        self.named = Some(machine);
        api.close();
        Found::OtherNode
    }
}

/// The connected node's coordinator epoch for `group`: the leader epoch of the group's `__consumer_offsets` partition,
/// or 0 in a single-node run. `None` if another node is the coordinator in a newer epoch, in which case the connected
/// node may not know yet and may answer from stale state.
pub fn epoch(api: &ClientContext<'_>, group: &str) -> Option<i32> {
    match api.model.is_cluster {
        true => fetch_checks::epoch_of(api, api.model.partition_of_group(group)?),
        false => Some(0),
    }
}

/// Whether a record written for this group now is guaranteed to survive. In runs where disks can lose records, this
/// holds only while no replica of the group's partition is "unsure" (may have lost records in a crash; see `survival`).
pub fn is_lasting(api: &ClientContext<'_>, group: &str) -> bool {
    let is_sure = |id: TopicIdPartition| api.model.survival.is_sure(&id);
    !api.model.is_cluster || api.model.is_lossless || api.model.partition_of_group(group).is_some_and(is_sure)
}
