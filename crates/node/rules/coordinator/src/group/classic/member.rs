//! One member of a classic group, with its waiting requests.

use std::collections::BTreeSet;

use bytes::Bytes;
use protocol::Str;
use protocol::messages::JoinGroupRequest;

use crate::runtime::{Caller, MemberName, Token};

/// A JoinGroup that waits for the other members. Its version decides how a null protocol name is encoded.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WaitingJoin {
    pub token: Token,
    pub version: i16,
}

#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub id: Str,
    pub instance_id: Option<Str>,
    pub client_id: Str,
    pub client_host: Str,
    pub rebalance_timeout_ms: i32,
    pub session_timeout_ms: i32,
    /// Name and metadata of each protocol that the member supports, the preferred one first.
    pub protocols: Vec<(Str, Bytes)>,
    pub assignment: Bytes,
    /// True while the member's first JoinGroup is pending. This is the only case in which a member can time out while
    /// it has a request pending, because its client does not know the member id yet and so cannot send heartbeats.
    pub is_new: bool,
    /// When the member's session expires, in monotonic microseconds. The deadline is ignored while the member has a
    /// JoinGroup or SyncGroup pending, except during its first join.
    pub session_deadline: u64,
    pub waiting_join: Option<WaitingJoin>,
    pub waiting_sync: Option<Token>,
}

impl Member {
    pub fn new(id: Str, caller: &Caller, request: &JoinGroupRequest) -> Member {
        Member {
            id,
            instance_id: request.group_instance_id.as_ref().map(Str::detached),
            client_id: caller.client_id.detached(),
            client_host: caller.client_host.detached(),
            rebalance_timeout_ms: rebalance_timeout_ms(caller.version, request),
            session_timeout_ms: request.session_timeout_ms,
            protocols: protocols(request),
            assignment: Bytes::new(),
            is_new: true,
            session_deadline: 0,
            waiting_join: None,
            waiting_sync: None,
        }
    }

    pub fn name(&self) -> MemberName {
        MemberName::stored(&self.id, self.instance_id.as_ref(), &self.client_id, &self.client_host)
    }

    pub fn is_static(&self) -> bool {
        self.instance_id.is_some()
    }

    pub fn is_waiting(&self) -> bool {
        self.waiting_join.is_some() || self.waiting_sync.is_some()
    }

    pub fn can_expire(&self) -> bool {
        self.is_new || !self.is_waiting()
    }

    /// Whether the request has the same protocols and metadata as the member, in the same order.
    pub fn matches(&self, request: &JoinGroupRequest) -> bool {
        self.protocols.len() == request.protocols.len()
            && self
                .protocols
                .iter()
                .zip(&request.protocols)
                .all(|((name, metadata), asked)| *name == asked.name && *metadata == asked.metadata)
    }

    pub fn metadata(&self, protocol: &str) -> Bytes {
        self.protocols
            .iter()
            .find(|(name, _)| name == protocol)
            .map(|(_, metadata)| metadata.clone())
            .unwrap_or_default()
    }
}

/// Copies the protocols of a request, so that the member does not keep the request's frame in memory. If a name occurs
/// twice, the first one counts.
pub(crate) fn protocols(request: &JoinGroupRequest) -> Vec<(Str, Bytes)> {
    let mut seen = BTreeSet::new();
    let distinct = request.protocols.iter().filter(|protocol| seen.insert(&protocol.name));
    distinct.map(|protocol| (protocol.name.detached(), Bytes::copy_from_slice(&protocol.metadata))).collect()
}

/// JoinGroup v0 has no rebalance timeout, so the session timeout is used instead.
pub(crate) fn rebalance_timeout_ms(version: i16, request: &JoinGroupRequest) -> i32 {
    if version == 0 { request.session_timeout_ms } else { request.rebalance_timeout_ms }
}
