//! The services of a node: the console with the REST API, the schema registry, Connect, backups and mirrors. The node
//! checks their settings and binds their listeners, and each runs in a child process of the same program (decision 0024).

pub mod apply;
mod child;
mod memory;
mod messages;
mod node_services;
mod process;
mod role;
mod settings;
mod supervisor;

pub use child::{Parent, run as run_child};
pub use messages::{Request, Response};
pub use node_services::NodeServices;
pub use process::COMMAND;
pub use role::{CONNECT_MEMORY, REGISTRY_MEMORY, Role};
pub use settings::*;
pub use supervisor::Service;
