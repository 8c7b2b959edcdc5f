//! Nodes and HTTP requests for the tests of services.

mod node;
mod web;

pub use node::TestNode;
pub use web::{Answer, Web};
