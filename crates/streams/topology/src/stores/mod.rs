//! Stores with types.
//!
//! A value such as a [`KeyValueStore`] holds a definition and two serdes, but no data. It defines the store in a topology,
//! and each of its calls finds the data by name: in a processor's context, in the test driver, or through a [`Query`].

mod access;
mod handle;
mod key_value;
mod query;
mod rows;
mod session;
mod versioned;
mod window;

pub use access::Stores;
pub(crate) use access::{Attached, Parts, TaskStore};
pub use key_value::KeyValueStore;
pub use query::{Queries, Query};
pub use rows::Rows;
pub use session::SessionStore;
pub use versioned::VersionedStore;
pub use window::WindowStore;
