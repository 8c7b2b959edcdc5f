//! The object store of tiered storage: the check at the start, and the thread that makes the calls.

#[cfg(test)]
mod tests;
mod thread;

use std::sync::mpsc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use configuration::log_directories::metadata_log_directory;
use configuration::remote_store::location;
use metadata::configs::StaticConfig;

pub use thread::{RemoteStore, is_store_thread};

/// How long the first start of a node waits for the check. Later starts do not wait.
const FIRST_CHECK_WAIT: Duration = Duration::from_secs(3);

/// Starts the thread and a check of the store, if this node uses tiered storage.
///
/// A wrong setting stops only a node that has never run, while its operator is watching. Any other node may hold data or
/// a vote that the cluster needs, so it logs the error and keeps its segments until the store works.
pub fn start(config: &StaticConfig) -> Result<Option<RemoteStore>> {
    let Some(location) = location(config)? else { return Ok(None) };
    let store = RemoteStore::start(location).context("cannot start a thread for the object store")?;
    let (sender, receiver) = mpsc::channel();
    // Without a receiver, the check logs its error.
    let receiver = (!has_run_before(config)).then_some(receiver);
    store.check(sender);
    if let Some(receiver) = receiver
        && let Ok(Err(error @ object_stores::Error::Refused(_))) = receiver.recv_timeout(FIRST_CHECK_WAIT)
    {
        bail!("tiered storage does not work: {error}");
    }
    Ok(Some(store))
}

/// Formatting writes no segment of the metadata log, and the first start does.
fn has_run_before(config: &StaticConfig) -> bool {
    let directory = metadata_log_directory(config).join("__cluster_metadata-0");
    let Ok(entries) = directory.read_dir() else { return false };
    entries.flatten().any(|entry| entry.path().extension().is_some_and(|extension| extension == "log"))
}
