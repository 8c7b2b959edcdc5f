//! What a client sees of a cluster, for the console, the command line, the health check and the balancer's jobs. Only
//! Kafka's requests are used. Large questions go out in batches, and only sums and small numbers are kept of a response.
//!
//! Nothing here uses the topic cache of `Cluster`, which would keep every partition for as long as the client lives.

pub mod brokers;
pub mod committed;
pub mod configs;
mod connections;
pub mod controller;
pub mod coordinators;
pub mod disks;
pub mod groups;
pub mod lag;
pub mod layout;
pub mod leaderless;
pub mod offsets;
pub mod quorum;
mod requests;
pub mod tiered;
pub mod topics;
mod values;

pub use connections::{Connections, ask_brokers, first_to_answer, no_broker_responds};
pub use requests::{BATCH_PARTITIONS, TIMEOUT, ask, ask_any, ask_at_most, settled, within};
pub use values::{allows, complete_sum, grouped, known, now_ms, sum};
