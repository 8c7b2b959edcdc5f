//! Kafka Connect: its REST API, its plugins and how a worker starts. `docs/connect/kafka-connect.md` is the manual.
//!
//! A program runs a worker with connectors of its own by calling [`main`].

mod files;
mod flow;
#[cfg(test)]
mod fuzz;
mod own_program;
mod plan;
mod reserved;
mod rest;
mod running;
mod settings;

pub use connect_api as api;
use connect_api::Plugins;
pub use connect_worker::{Mode, NodeRegistry};
pub use files::{NewConnector, read_properties};
pub use own_program::main;
pub use plan::{NodeResources, Options, Plan};
pub use reserved::Reserved;
pub use running::Connect;

/// The connectors, converters, transforms and predicates of Barnabas.
pub fn built_in_plugins() -> Plugins {
    let mut plugins = Plugins::default();
    connect_converters::register(&mut plugins);
    connect_transforms::register(&mut plugins);
    connect_mirror::register(&mut plugins);
    connect_local::register(&mut plugins);
    #[cfg(feature = "jdbc")]
    connect_jdbc::register(&mut plugins);
    #[cfg(feature = "messaging")]
    connect_messaging::register(&mut plugins);
    #[cfg(feature = "mysql")]
    connect_mysql::register(&mut plugins);
    #[cfg(feature = "objects")]
    connect_objects::register(&mut plugins);
    #[cfg(feature = "postgres")]
    connect_postgres::register(&mut plugins);
    #[cfg(feature = "web")]
    connect_web::register(&mut plugins);
    plugins
}
