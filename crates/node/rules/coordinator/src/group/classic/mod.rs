//! A group of the classic protocol: its members, their vote for a protocol, and its generations.
//!
//! Empty -> PreparingRebalance (a member joins) -> CompletingRebalance (all have joined, or the timeout has passed)
//! -> Stable (the leader's assignment is committed) -> PreparingRebalance (a member joins, leaves or times out).
//! PreparingRebalance -> Empty when no member is left. Counters are kept up to date for all members, so that a join
//! need not look at every member.
//!
//! Members and generations change in memory. They are written when the group's leader sends the assignment,
//! when the group becomes empty, and when a static member returns. A new coordinator continues with the last
//! written generation.
//!
//! A closed connection changes nothing, because the member may reconnect. Heartbeats, offset commits, and a
//! JoinGroup or SyncGroup that waits keep its session. When the session expires, `heartbeat` removes the
//! member, and the others get REBALANCE_IN_PROGRESS for their next heartbeat.

mod heartbeat;
mod join;
mod leave;
mod member;
mod membership;
mod rebalance;
mod static_member;
mod sync;

use std::collections::{BTreeMap, BTreeSet};

use platform::Time;
use protocol::{ErrorCode, Str};

use crate::group::subscription;
pub(crate) use join::{MEMBER_ID_REQUIRED_SINCE, refused as join_refused};
pub(crate) use leave::result as leave_result;
pub(crate) use member::Member;

pub(crate) const CONSUMER: &str = "consumer";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    Empty,
    PreparingRebalance,
    CompletingRebalance,
    Stable,
}

impl State {
    pub fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::PreparingRebalance => "PreparingRebalance",
            State::CompletingRebalance => "CompletingRebalance",
            State::Stable => "Stable",
        }
    }
}

/// When the join phase ends.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JoinDeadline {
    /// In monotonic microseconds.
    pub at: u64,
    /// Set during a group's first rebalance, in which the join phase is extended for as long as new members keep
    /// arriving.
    pub initial: Option<InitialDelay>,
}

/// The delay of a group's first rebalance (`group.initial.rebalance.delay.ms`).
#[derive(Clone, Copy, Debug)]
pub(crate) struct InitialDelay {
    pub running_ms: i32,
    /// How much time may still be added to the delay if more members join.
    pub remaining_ms: i32,
}

#[derive(Debug)]
pub(crate) struct ClassicGroup {
    pub id: Str,
    pub state: State,
    pub previous_state: State,
    /// The wall-clock time of the last state change. None if the group was loaded from a record before version 2, which
    /// has no such field.
    pub state_timestamp_ms: Option<i64>,
    pub generation: i32,
    pub protocol_type: Option<Str>,
    pub protocol: Option<Str>,
    pub leader: Option<Str>,
    pub members: BTreeMap<Str, Member>,
    /// From instance id to member id.
    pub static_members: BTreeMap<Str, Str>,
    /// Member ids that the coordinator has handed out but that have not been used to join yet (KIP-394). Each is mapped
    /// to its deadline in monotonic microseconds.
    pub pending_members: BTreeMap<Str, u64>,
    /// Members of this generation that have not sent their SyncGroup.
    pub pending_syncs: BTreeSet<Str>,
    /// How many members support each protocol.
    pub members_by_protocol: BTreeMap<Str, usize>,
    /// How many members have a `waiting_join`.
    pub waiting_joins: usize,
    pub new_member_added: bool,
    pub join_deadline: Option<JoinDeadline>,
    pub sync_deadline: Option<u64>,
    /// The topics that the members subscribe to. None if they are not known.
    pub subscribed_topics: Option<BTreeSet<Str>>,
    /// When the coordinator calls `on_timer`, in monotonic microseconds. This is never later than the earliest
    /// deadline.
    pub timer_us: Option<u64>,
}

impl ClassicGroup {
    pub fn new(id: Str, now: Time) -> ClassicGroup {
        ClassicGroup {
            id,
            state: State::Empty,
            previous_state: State::Empty,
            state_timestamp_ms: Some(now.wall_ms),
            generation: 0,
            protocol_type: None,
            protocol: None,
            leader: None,
            members: BTreeMap::new(),
            static_members: BTreeMap::new(),
            pending_members: BTreeMap::new(),
            pending_syncs: BTreeSet::new(),
            members_by_protocol: BTreeMap::new(),
            waiting_joins: 0,
            new_member_added: false,
            join_deadline: None,
            sync_deadline: None,
            subscribed_topics: None,
            timer_us: None,
        }
    }

    pub fn transition(&mut self, state: State, now: Time) {
        let valid = match state {
            State::Empty => self.state == State::PreparingRebalance,
            State::PreparingRebalance => self.state != State::PreparingRebalance,
            State::CompletingRebalance => self.state == State::PreparingRebalance,
            State::Stable => self.state == State::CompletingRebalance,
        };
        assert!(valid, "a classic group cannot go from {:?} to {state:?}", self.state);
        self.previous_state = self.state;
        self.state = state;
        self.state_timestamp_ms = Some(now.wall_ms);
    }

    /// Whether the group is still in its initial state: empty, at generation 0, and without pending members.
    pub fn is_untouched(&self) -> bool {
        self.state == State::Empty && self.pending_members.is_empty() && self.generation == 0
    }

    pub fn is_leader(&self, member_id: &str) -> bool {
        self.leader.as_ref().is_some_and(|leader| leader == member_id)
    }

    pub fn uses_consumer_protocol(&self) -> bool {
        self.protocol_type.as_ref().is_some_and(|name| name == CONSUMER)
    }

    /// Whether any member subscribes to the topic. If the subscriptions are unknown, returns true for a consumer group
    /// and false for any other kind of group.
    pub fn is_subscribed_to(&self, topic: &str) -> bool {
        match &self.subscribed_topics {
            Some(topics) => topics.contains(topic),
            None => self.uses_consumer_protocol(),
        }
    }

    pub fn update_subscribed_topics(&mut self) {
        self.subscribed_topics = if !self.uses_consumer_protocol() {
            None
        } else if self.members.is_empty() {
            Some(BTreeSet::new())
        } else {
            self.protocol.as_ref().and_then(|protocol| {
                let metadata: Vec<_> =
                    self.members.values().map(|member| member.metadata(protocol)).collect();
                subscription::union(metadata.iter().map(|bytes| bytes.as_ref()))
            })
        };
    }

    pub fn has_all_joined(&self) -> bool {
        debug_assert!(self.waiting_joins <= self.members.len(), "a member has at most one waiting join");
        self.members.len() == self.waiting_joins && self.pending_members.is_empty()
    }

    /// The longest rebalance timeout of all members.
    pub fn rebalance_timeout_ms(&self) -> i32 {
        self.members.values().map(|member| member.rebalance_timeout_ms).max().unwrap_or(0)
    }

    /// Checks that the member id is known. For a static member, also checks that the instance id still belongs to this
    /// member id.
    pub fn validate_member(&self, member_id: &str, instance_id: Option<&Str>) -> Result<(), ErrorCode> {
        match instance_id {
            Some(instance_id) => match self.static_members.get(instance_id) {
                None => Err(ErrorCode::UnknownMemberId),
                Some(known) if known != member_id => Err(ErrorCode::FencedInstanceId),
                Some(_) => Ok(()),
            },
            None if self.members.contains_key(member_id) => Ok(()),
            None => Err(ErrorCode::UnknownMemberId),
        }
    }

    /// Makes the coordinator call `on_timer` no later than `at`.
    pub fn schedule_timer(&mut self, at: u64) {
        self.timer_us = Some(self.timer_us.map_or(at, |timer_us| timer_us.min(at)));
    }

    /// Returns the group's earliest deadline. This scans all members, so it is only called after a timer has fired.
    pub fn earliest_deadline(&self) -> Option<u64> {
        let sessions =
            self.members.values().filter(|member| member.can_expire()).map(|member| member.session_deadline);
        sessions
            .chain(self.pending_members.values().copied())
            .chain(self.join_deadline.map(|deadline| deadline.at))
            .chain(self.sync_deadline)
            .min()
    }
}
