//! The connectors of Elasticsearch, OpenSearch and HTTP.

use connect_api::Plugins;

/// Adds all connectors of this crate to a catalog.
pub fn register(_plugins: &mut Plugins) {}
