//! The handle of a running instance.

use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};

use client::boxed;
use futures_util::{Stream, StreamExt, stream};
use streams_state::State;
use streams_topology::{Queries, Query, Topology};
use tokio::signal::unix::{SignalKind, signal};

use crate::config::Settings;
use crate::instance::Shared;
use crate::{Config, Health, Host, Hosts, Location, Metrics, RunError, Status, warnings};

/// A signal that follows the first within this time is a copy of it. `timeout`, for example, signals its child and
/// then the child's process group.
const SIGNAL_COPY_TIME: Duration = Duration::from_secs(1);

/// Runs a topology until Ctrl-C or SIGTERM, then commits and leaves the group. A second signal gives that up. Returns
/// the error if the application fails. The program needs no async runtime.
pub fn run(topology: Topology, config: Config) -> Result<(), RunError> {
    let streams = Streams::start(&topology, &config)?;
    streams.stop_on_signal()?;
    streams.wait()
}

/// One instance of an application. It runs on threads of its own, and any thread may use this handle. Dropping the
/// handle stops the instance and waits for it.
///
/// ```no_run
/// use barnabas_streams::{Config, Streams, StreamsBuilder};
///
/// let builder = StreamsBuilder::new();
/// builder.stream::<String, String>("in").to("out");
/// let streams = Streams::start(&builder.build()?, &Config::new("copy", "localhost:9092"))?;
/// println!("{}", streams.health());
/// streams.close()?;
/// # Ok::<(), barnabas_streams::RunError>(())
/// ```
pub struct Streams {
    pub(crate) shared: Arc<Shared>,
}

impl Streams {
    /// Checks the settings, locks the state folder and starts the threads. It does not wait for the cluster.
    pub fn start(topology: &Topology, config: &Config) -> Result<Streams, RunError> {
        let _printing = warnings::print_by_default();
        let open =
            |settings: &Settings| State::open(&settings.state_dir, &settings.application_id, settings.state);
        Shared::start(topology, config, open).map(|shared| Streams { shared })
    }

    /// Like `start`, without a state folder: all stores are in memory, and each start restores them from their
    /// changelogs. A program that starts only in this way does not link the storage engine.
    pub fn start_in_memory(topology: &Topology, config: &Config) -> Result<Streams, RunError> {
        let _printing = warnings::print_by_default();
        let open = |settings: &Settings| Ok(State::in_memory(settings.state));
        Shared::start(topology, config, open).map(|shared| Streams { shared })
    }

    /// Removes the local state of an application that does not run. The next start restores it from the changelogs.
    pub fn clean_up(config: &Config) -> Result<(), RunError> {
        let settings = config.settings()?;
        Ok(State::clean_up(&settings.state_dir, &settings.application_id)?)
    }

    /// Whether the instance can reach a broker, and if not, since when and why. It does not block.
    pub fn health(&self) -> Health {
        self.shared.health()
    }

    /// The status now. It does not say whether a broker is reachable: see [`health`](Self::health).
    pub fn status(&self) -> Status {
        self.shared.status()
    }

    /// Waits until the instance has this status or has ended, for `time_limit` at most. Returns the status then.
    pub fn wait_for(&self, status: Status, time_limit: Duration) -> Status {
        self.shared.wait_for(Some(time_limit), |now| now == status)
    }

    /// Waits until the instance has ended. Returns the error that has ended it.
    pub fn wait(&self) -> Result<(), RunError> {
        self.shared.wait_for(None, Status::has_ended);
        self.shared.outcome()
    }

    /// Tells the threads to commit and to leave the group. It does not wait for them.
    pub fn stop(&self) {
        self.shared.stop();
    }

    /// `stop`, then `wait`.
    pub fn close(&self) -> Result<(), RunError> {
        self.stop();
        self.wait()
    }

    /// Makes Ctrl-C and SIGTERM stop the instance. Another signal, a second or more later, makes it fail without waiting
    /// for the cluster. From this call on, the two signals no longer end the process.
    pub fn stop_on_signal(&self) -> Result<(), RunError> {
        let _entered = self.shared.background.enter();
        let [interrupt, terminate] = [SignalKind::interrupt(), SignalKind::terminate()].map(signal);
        let (mut interrupt, mut terminate) = match (interrupt, terminate) {
            (Ok(interrupt), Ok(terminate)) => (interrupt, terminate),
            // The background thread ends with the instance.
            _ if self.status().has_ended() => return Ok(()),
            (Err(error), _) | (_, Err(error)) => {
                return Err(RunError::Lifecycle(format!("Cannot handle signals: {error}")));
            }
        };
        let shared = Arc::clone(&self.shared);
        let mut signals = stream::poll_fn(move |cx| match interrupt.poll_recv(cx) {
            Poll::Pending => terminate.poll_recv(cx),
            ready => ready,
        });
        self.shared.background.spawn(boxed(async move {
            signals.next().await;
            shared.stop();
            next_signal_after(SIGNAL_COPY_TIME, signals).await;
            shared.give_up(RunError::Lifecycle(
                "The instance was interrupted before its last commit.".to_owned(),
            ));
        }));
        Ok(())
    }

    /// Stops processing and restoring. The instance keeps its tasks, commits what it has processed, and answers queries.
    pub fn pause(&self) {
        self.shared.set_paused(true);
    }

    /// Ends a pause.
    pub fn resume(&self) {
        self.shared.set_paused(false);
    }

    /// Whether the instance is paused.
    pub fn is_paused(&self) -> bool {
        self.shared.is_paused()
    }

    /// Starts one more stream thread. Returns its name.
    pub fn add_thread(&self) -> Result<String, RunError> {
        self.shared.add_thread()
    }

    /// Stops one stream thread, and waits until it has committed and left the group. Returns its name, or `None` if
    /// there is no thread.
    pub fn remove_thread(&self) -> Option<String> {
        self.shared.remove_thread()
    }

    /// The figures of the threads, tasks and stores.
    pub fn metrics(&self) -> Metrics {
        self.shared.metrics()
    }

    /// A view of this instance's stores, for interactive queries: `store.get(&query, &key)`. It keeps the state folder locked, so
    /// take a new one for each query.
    pub fn query(&self) -> Result<Query, RunError> {
        Ok(self.shared.state()?.query())
    }

    /// This instance's `application.server`.
    pub fn host(&self) -> Option<&Host> {
        self.shared.settings.host.as_ref()
    }

    /// The input partitions of all instances that have an `application.server`.
    pub fn hosts(&self) -> Hosts {
        self.shared.with_hosts(Hosts::clone)
    }

    /// The instances that have a key of a store, given the key's bytes. For a window or session store, give the key
    /// without the window. `None` if there is no such store, if it is global, or before the first rebalance.
    pub fn locate(&self, store: &str, key: &[u8]) -> Option<Location> {
        self.locate_partition(store, client::partition_of_key(key, self.partition_count(store)?))
    }

    /// The number of partitions of a store.
    pub fn partition_count(&self, store: &str) -> Option<i32> {
        self.shared.partition_count(store)
    }

    /// Like `locate`, for programs whose topics have a partitioner of their own.
    pub fn locate_partition(&self, store: &str, partition: i32) -> Option<Location> {
        self.shared.locate(store, partition)
    }
}

impl Drop for Streams {
    fn drop(&mut self) {
        let _ = self.close();
    }
}

/// Waits for the first signal that comes after `delay`.
async fn next_signal_after(delay: Duration, mut signals: impl Stream<Item = ()> + Unpin) {
    let start = Instant::now();
    while signals.next().await.is_some() && start.elapsed() < delay {}
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn only_a_later_signal_gives_up_the_last_commit() {
        for (delay, gives_up) in [(Duration::MAX, false), (Duration::ZERO, true)] {
            let signals = stream::iter([()]).chain(stream::pending());
            assert_eq!(next_signal_after(delay, signals).now_or_never().is_some(), gives_up);
        }
    }
}
