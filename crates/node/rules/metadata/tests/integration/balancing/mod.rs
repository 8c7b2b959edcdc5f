//! The balancer of the active controller, with brokers that copy a partition within a second.

mod brokers;
mod growth;
mod handovers;
mod interference;
mod jobs;
mod leaders;
mod races;
