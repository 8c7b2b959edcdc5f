//! A client of any schema registry with Confluent's REST API.
//!
//! The methods of [`Registry`] block. Async code calls them inside [`Registry::run`], which uses a thread of tokio's
//! blocking pool. Each call has a deadline, tries all the registry's URLs, and keeps what it has found in a bounded cache.

mod cache;
#[doc(hidden)]
pub mod changes;
mod error;
mod login;
mod lookups;
mod memory;
mod references;
mod registry;
mod settings;
mod stored;
#[cfg(test)]
mod tests;
mod transport;

pub use error::Error;
pub use lookups::Lookups;
pub use registry::Registry;
pub use schemas::wire::{self, Guid, SchemaId};
pub use schemas::{Format, Schema};
pub use settings::{URL_KEY, is_setting};
pub use stored::{Definition, Reference, Registered, Stored, Strategy};
pub use tls::Properties;
pub use transport::escape;

fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
