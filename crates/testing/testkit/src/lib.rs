//! What the tests of several crates share. The lowest crates use it too, so all that needs more than `platform` is
//! behind a feature. A program that uses this crate gets the counting allocator of [`fuzzing`].

mod child_node;
pub mod fuzzing;
#[cfg(feature = "identity-provider")]
pub mod identity_provider;
#[cfg(feature = "login-frames")]
pub mod login_frames;
pub mod manual;
#[cfg(feature = "node")]
mod node;
mod ports;
mod process;
pub mod services;
mod wait;
#[cfg(feature = "node")]
mod web;

pub use child_node::ChildNode;
#[cfg(feature = "node")]
pub use node::TestNode;
pub use ports::{free_port, free_ports};
pub use process::NodeProcess;
#[cfg(feature = "async")]
pub use wait::wait_until_async;
pub use wait::{Attempt, Wait, wait_until};
#[cfg(feature = "node")]
pub use web::{Answer, Web};
