//! A schema registry with the REST API of Confluent's. All its state is in one topic, in Confluent's record format.
//!
//! `state` is what the records of the topic add up to. `api` turns a request and that state into an answer and new
//! records; neither does I/O. `node` reads and writes the topic, elects the node that writes, and serves HTTP.
//!
//! Every node serves reads from its own state, but looks for newer records in the topic before it responds
//! "not found". It also answers a registration by itself if the subject already has the schema. Otherwise it
//! checks the caller's permissions and forwards the request to the leader. There `api/registration` checks
//! the compatibility and chooses the version and the id, and `node/writer` responds once the reader has
//! applied the records. A fenced write starts over with a new epoch, if the node still leads.

mod api;
mod config;
mod content;
mod node;
mod record;
mod settings;
mod state;
mod subject;
#[cfg(test)]
mod tests;

pub use node::{LookUp, Registry};
pub use settings::Settings;
