//! The sink that writes files to S3 or to a folder.

use connect_api::Plugins;

/// Adds all connectors of this crate to a catalog.
pub fn register(_plugins: &mut Plugins) {}
