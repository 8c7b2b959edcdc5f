//! Loads the key stores again when their files or their dynamic configs change.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;

use metadata::configs::{Properties, StaticConfig};

use super::Transport;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

impl Transport {
    /// Starts the thread that reloads changed stores, unless it runs already or no listener has a store in a file.
    pub fn watch_files(self: &Arc<Self>) {
        if !self.keys.has_files() || self.is_watching_files.swap(true, Ordering::Relaxed) {
            return;
        }
        let transport = Arc::downgrade(self);
        let watch = move || {
            while let Some(transport) = transport.upgrade() {
                thread::sleep(POLL_INTERVAL);
                transport.keys.reload_changed_files();
            }
        };
        if let Err(error) = thread::Builder::new().name("key-stores".to_owned()).spawn(watch) {
            tracing::error!("changed key stores are not loaded, because their thread cannot start: {error}");
        }
    }

    /// Loads the keys that the node's new effective configuration names.
    pub fn apply(self: &Arc<Self>, properties: &Properties) {
        // `DynamicListeners::apply` logs an invalid configuration.
        if let Ok(config) = StaticConfig::parse(properties) {
            self.keys.apply(&config);
            self.watch_files();
        }
    }
}
