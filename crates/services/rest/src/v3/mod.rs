//! Version 3: clusters and their brokers, topics, configs, ACLs and groups as linked resources, and producing.

mod acls;
mod clusters;
mod configs;
mod consumer_groups;
mod lags;
mod list;
pub mod objects;
mod partitions;
mod reassignments;
mod record_stream;
mod records;
mod resource;
mod topics;
mod untyped;

use gateway::Routes;

pub use configs::{BROKER_RESOURCE, ConfigValue, topic_configs};
pub use records::{format_time, parse_time};

pub fn routes() -> Routes {
    clusters::routes()
        .merge(topics::routes())
        .merge(partitions::routes())
        .merge(reassignments::routes())
        .merge(configs::routes())
        .merge(acls::routes())
        .merge(consumer_groups::routes())
        .merge(lags::routes())
        .merge(records::routes())
}
