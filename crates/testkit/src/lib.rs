//! What the tests of several crates share. The feature `node` adds what needs the broker's code.

pub mod fuzzing;
#[cfg(feature = "node")]
mod node;
#[cfg(feature = "node")]
mod web;

#[cfg(feature = "node")]
pub use node::TestNode;
#[cfg(feature = "node")]
pub use web::{Answer, Web};
