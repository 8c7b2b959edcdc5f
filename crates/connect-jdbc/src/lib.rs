//! The source that queries tables, and the sink that writes them.

use connect_api::Plugins;

/// Adds all connectors of this crate to a catalog.
pub fn register(_plugins: &mut Plugins) {}
