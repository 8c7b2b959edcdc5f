//! Handles the requests of this node's shards and of the controller listeners, and holds back their responses.

pub(crate) mod acl_changes;
pub(crate) mod audit;
mod authorization;
mod change_events;
mod connections;
mod controllers;
mod dead_letter_access;
pub(crate) mod delayed_answers;
mod forwarding;
mod heartbeats;
mod mirrored_topics;
mod mutation_quota;
pub(crate) mod preferred_elections;
pub(crate) mod reply;
pub(crate) mod resend;
mod security;
mod tokens;
pub(crate) mod voter_removals;
