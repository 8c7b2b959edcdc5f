//! The source of PostgreSQL's changes.

use connect_api::Plugins;

/// Adds all connectors of this crate to a catalog.
pub fn register(_plugins: &mut Plugins) {}
