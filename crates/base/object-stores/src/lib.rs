//! Object stores: S3, Google Cloud Storage, Azure Blob Storage and directories, on the shared HTTP client.
//!
//! A [`Location`] is read from settings without any I/O, and [`Store::open`] makes the client for it. Keys are always
//! complete: the caller puts [`Location::key_prefix`] in front. Calls need a Tokio runtime with I/O and time, each has
//! a timeout, and no error or `Debug` output has a secret.

pub mod aws;
mod check;
mod cloud;
mod content;
mod directory;
mod error;
mod location;
mod store;
#[cfg(test)]
mod tests;
mod timeout;

pub use content::Content;
pub use error::{Error, Result};
pub use location::{Location, Properties, SUB_KEYS, TIERING_PREFIX};
pub use store::{Listing, Object, Store, Version};
