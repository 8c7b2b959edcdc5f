//! The shutdown of a producer: records that `send` has accepted are sent, even if the program drops its
//! handles or its runtime.
//!
//! When the last handle is dropped, the sending task keeps running until every record has an outcome, and then exits.
//! When the runtime is dropped, its tasks are cancelled, so a separate thread sends the remaining records. Dropping the
//! runtime blocks until that thread has finished.

use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::thread;

use protocol::messages::ApiVersionsRequest;
use tokio::runtime;
use tokio::task::JoinSet;
use types::NodeId;

use super::accumulator::Accumulator;
use super::sender::{self, Sent};
use super::{Acks, Inner, Producer, ProducerConfig};
use crate::boxed::boxed;
use crate::{Cluster, Error};

impl Producer {
    /// Makes the producer drop its unsent records when its runtime ends, instead of sending them from a new thread.
    /// This suits a program that reads its unacknowledged records from their source again.
    pub fn end_with_runtime(&self) {
        self.inner().ends_with_runtime.store(true, Ordering::Relaxed);
    }
}

/// Shared by all clones of a producer. When the last clone is dropped, the sending task finishes its work and exits.
pub(super) struct Handle(pub Arc<Inner>);

impl Drop for Handle {
    fn drop(&mut self) {
        self.0.stop_accepting();
    }
}

/// Holds the batches of one in-flight request. If the runtime shuts down before the response arrives, the batches are
/// returned to their queues. They keep their sequence numbers, so the broker recognizes them as duplicates if it has
/// already written them.
pub(super) struct InFlight {
    pub inner: Arc<Inner>,
    node: NodeId,
    pub sent: Vec<Sent>,
}

impl InFlight {
    pub fn new(inner: &Arc<Inner>, node: NodeId, sent: Vec<Sent>) -> InFlight {
        inner.nodes().entry(node).or_default().in_flight += 1;
        InFlight { inner: Arc::clone(inner), node, sent }
    }

    /// Hands the batches back to the caller once the request has completed with a response or an error.
    pub fn finish(mut self) -> Vec<Sent> {
        std::mem::take(&mut self.sent)
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        if let Some(node) = self.inner.nodes().get_mut(&self.node) {
            node.in_flight -= 1;
        }
        let sent = std::mem::take(&mut self.sent);
        self.inner.failed(sent, &Error::Disconnected("the runtime has ended".into()));
    }
}

/// Lives as long as the sending task.
struct Sending(Arc<Inner>);

impl Drop for Sending {
    fn drop(&mut self) {
        self.0.has_sender.store(false, Ordering::Release);
    }
}

impl Inner {
    /// Starts the sending task on the current runtime, unless it runs.
    pub(super) fn keep_sending(self: &Arc<Self>) {
        if self.has_sender.load(Ordering::Acquire) || self.has_sender.swap(true, Ordering::AcqRel) {
            return;
        }
        // The tasks that would have cleared these flags have ended with their runtime.
        self.requesting_identity.store(false, Ordering::Release);
        self.refreshing.store(false, Ordering::Release);
        self.nodes().values_mut().for_each(|node| node.connecting = false);
        let sending = Sending(Arc::clone(self));
        tokio::spawn(boxed(async move {
            let sending = sending;
            sender::run(&sending.0).await;
        }));
    }

    /// Refuses further records. Queued batches no longer wait for `linger.ms`.
    pub(super) fn stop_accepting(&self) {
        self.state().closed = true;
        self.wake.notify_one();
    }
}

impl Drop for Inner {
    /// The sending task keeps this value alive until everything has been sent. If batches remain when it is dropped,
    /// the task's runtime must have shut down, so they are sent from a new thread.
    fn drop(&mut self) {
        let state = std::mem::take(self.state.get_mut().unwrap_or_else(PoisonError::into_inner));
        if state.incomplete.is_empty() || *self.ends_with_runtime.get_mut() {
            return;
        }
        let (cluster, config) = (self.cluster.with_own_connections(), self.config.clone());
        let warn = cluster.config().warn;
        let sending = thread::Builder::new().name("producer-end".to_owned());
        let ended =
            sending.spawn(move || send_the_rest(cluster, config, state)).map(thread::JoinHandle::join);
        if !matches!(ended, Ok(Ok(Ok(())))) {
            warn(
                "Unsent records are lost: the runtime has ended, and no thread could be started to send them",
            );
        }
    }
}

/// Sends the remaining batches. Returns no later than when the newest batch reaches `delivery.timeout.ms`, plus up to
/// `request.timeout.ms` with acks=0.
fn send_the_rest(cluster: Cluster, config: ProducerConfig, state: Accumulator) -> std::io::Result<()> {
    let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let acks = config.acks;
        let inner = Arc::new(Inner::new(cluster.clone(), config, 0));
        *inner.state() = state;
        inner.stop_accepting();
        sender::run(&inner).await;
        if acks == Acks::None {
            confirm_received(&cluster).await;
        }
    });
    Ok(())
}

/// Waits until the brokers have read all acks=0 requests, which could be lost if the connection were closed earlier.
/// These requests get no response, so another request is sent after them. A broker handles requests in order, so its
/// response proves that it has read the earlier requests.
async fn confirm_received(cluster: &Cluster) {
    let mut answers = JoinSet::new();
    for connection in cluster.metadata().brokers.into_keys().filter_map(|id| cluster.open_node(id)) {
        answers.spawn(boxed(async move { connection.call(&ApiVersionsRequest::default()).await.map(drop) }));
    }
    while answers.join_next().await.is_some() {}
}
