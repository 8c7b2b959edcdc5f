//! A run with two clusters, of which one mirrors a topic of the other (decision 0031). The brokers, the controller and
//! the decisions of `mirror-rules` are production code. The service's request loops are models, in `copier` and
//! `coordinator`. The rules of a run are in `invariants/mirrors`.

mod consumer;
mod coordinator;
mod copier;
mod observer;
mod operator;
mod producer;
mod requests;
mod run;
mod sites;
mod task;

pub use observer::Observer;
pub use run::run;

const TOPIC: &str = "orders";
pub const PARTITIONS: usize = 2;
/// `Fault::HitCoordinator` knows this name.
const GROUP: &str = "group-0";
const MILLISECOND: u64 = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Source,
    Destination,
}

impl Side {
    const BOTH: [Side; 2] = [Side::Source, Side::Destination];

    fn cluster_id(self) -> &'static str {
        match self {
            Side::Source => crate::node::CLUSTER,
            Side::Destination => "AAAAAAAAAAAAAAAAAAAABA",
        }
    }
}
