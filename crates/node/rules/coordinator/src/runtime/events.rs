//! What an operator wants to know about a group: why it rebalances, which member comes or goes, and which offsets expire.
//! The driver puts it into words.

use std::sync::Arc;

use protocol::Str;

use super::coordinator::Caller;

#[derive(Clone, Debug, PartialEq)]
pub struct GroupEvent {
    pub group: Str,
    pub kind: GroupEventKind,
    /// Whether the group computes a new assignment because of it.
    pub causes_rebalance: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub enum GroupEventKind {
    Member(MemberName, MemberChange),
    /// The subscribed topics, their partitions or racks, or the group's configs have changed.
    MetadataChanged,
    AssignmentNotStored,
    /// A new coordinator has found more members than it allows.
    TooLarge,
    /// Each with its topic, its partition and its value.
    OffsetsExpired(Vec<(Str, i32, i64)>),
}

#[derive(Clone, Debug, PartialEq)]
pub struct MemberName {
    pub id: Str,
    pub instance_id: Option<Str>,
    pub client_id: Str,
    pub client_host: Str,
    /// Known only while the member's own request is handled.
    pub principal: Option<Arc<str>>,
}

impl MemberName {
    /// The member that has sent the current request.
    pub(crate) fn of_caller(id: &Str, instance_id: Option<&Str>, caller: &Caller) -> MemberName {
        MemberName {
            id: id.clone(),
            instance_id: instance_id.cloned(),
            client_id: caller.client_id.clone(),
            client_host: caller.client_host.clone(),
            principal: Some(Arc::clone(&caller.principal)),
        }
    }

    pub(crate) fn stored(
        id: &Str,
        instance_id: Option<&Str>,
        client_id: &Str,
        client_host: &Str,
    ) -> MemberName {
        MemberName {
            id: id.clone(),
            instance_id: instance_id.cloned(),
            client_id: client_id.clone(),
            client_host: client_host.clone(),
            principal: None,
        }
    }
}

/// A `reason` is the one that the client has stated (KIP-800).
#[derive(Clone, Debug, PartialEq)]
pub enum MemberChange {
    Joined {
        reason: Option<Str>,
    },
    /// A static member has come back with a new member id.
    Returned {
        reason: Option<Str>,
    },
    Rejoined {
        reason: Option<Str>,
    },
    Resubscribed {
        reason: Option<Str>,
    },
    /// A consumer leaves by itself when it has not been polled for `poll_timeout_ms`. Only some clients say so.
    Left {
        reason: Option<Str>,
        poll_timeout_ms: Option<i32>,
    },
    /// A static member has left, and keeps its partitions until its session expires.
    Paused,
    /// Another client has removed the member.
    Removed {
        by: Box<MemberName>,
        reason: Option<Str>,
    },
    /// With the length of the timeout in milliseconds.
    TimedOut(MemberTimeout, i32),
    OverCapacity,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberTimeout {
    Session,
    /// A new member has waited for the end of its first rebalance.
    FirstJoin,
    Join,
    Sync,
    Revocation,
}

impl MemberChange {
    /// What a LeaveGroup request of `caller` does to `member`.
    pub(crate) fn of_leave(
        member: &MemberName,
        caller: &Caller,
        reason: Option<&Str>,
        poll_timeout_ms: Option<i32>,
    ) -> MemberChange {
        let reason = reason.cloned();
        if member.client_id == caller.client_id && member.client_host == caller.client_host {
            return MemberChange::Left { reason, poll_timeout_ms };
        }
        MemberChange::Removed { by: Box::new(MemberName::of_caller(&Str::default(), None, caller)), reason }
    }
}
