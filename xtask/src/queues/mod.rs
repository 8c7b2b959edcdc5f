//! The proofs of share groups with real processes: docs/QUEUES.md.

mod bench;
mod chaos;
mod history;
mod rabbit;

pub use bench::QueueBench;
pub use chaos::QueueChaos;
