//! Calls the subsystems that serve requests, and carries out what they return: appends, parts for other shards, and
//! responses. A driver keeps no state.

mod coordinator_commands;
mod coordinators;
mod fetches;
mod quotas;
mod shares;
mod transactions;
mod validation;
