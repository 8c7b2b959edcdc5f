//! The subsystems of a shard. Each is a type with private state. Its methods take what they read or change, and return
//! what others must do; none of them can reach a handler. A subsystem uses another one only if tidy's table allows it.

pub(crate) mod cleaner;
pub(crate) mod controller;
pub(crate) mod coordinators;
pub(crate) mod fetch;
pub(crate) mod findings;
pub(crate) mod logs;
pub(crate) mod quotas;
pub(crate) mod remote;
pub(crate) mod repair;
pub(crate) mod replication;
pub(crate) mod shares;
pub(crate) mod transactions;
pub(crate) mod validation;
