//! Interactive queries over HTTP. Any instance answers a query, and reads each partition where it is:
//!
//! `routes` (JSON) or `typed` (Rust) -> `routing` -> `local`, or `peers` -> another instance's `routes` -> `local`.
//!
//! Only the store itself decides whether it may answer, so an old list of instances gives an error and never a wrong
//! answer. An instance does not pass on a request that came from another instance.

mod error;
mod local;
mod options;
mod page;
mod peers;
mod routes;
mod routing;
mod served;
mod server;
mod typed;

pub use error::QueryError;
pub use options::QueryOptions;
pub use served::ServedStore;
pub use server::QueryServer;
pub use typed::{Answer, RemoteQuery};
