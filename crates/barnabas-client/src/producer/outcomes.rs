//! How a program learns what has become of its records. A failure that it has not asked for is a warning.

use std::sync::{Arc, MutexGuard, OnceLock, PoisonError};

use tokio::sync::oneshot;

use super::batch::PendingBatch;
use super::{Completion, Inner, Producer};
use crate::{Error, RecordMetadata};

/// The outcome of sending one record. It is known within `delivery.timeout.ms`. As with Kafka's producer, a record that
/// fails with `Error::TimedOut` after it was sent may still have been written.
///
/// If the record fails and nobody waits for it, the error goes to `ClientConfig::warn`.
///
/// ```
/// # use barnabas_client::*;
/// # async fn example(producer: Producer) -> Result<(), Error> {
/// // Queue all records before waiting, so that they share a request.
/// let mut deliveries = Vec::new();
/// for value in ["tea", "milk"] {
///     deliveries.push(producer.send(ProducerRecord::to("orders").value(value)).await?);
/// }
/// for delivery in deliveries {
///     delivery.wait().await?;
/// }
/// # Ok(())
/// # }
/// ```
pub struct Delivery(oneshot::Receiver<Unread>);

/// An outcome that warns about a failure if it is dropped.
struct Unread {
    outcome: Option<Result<RecordMetadata, Error>>,
    topic: Arc<str>,
    warn: fn(&str),
}

impl Drop for Unread {
    fn drop(&mut self) {
        if let Some(Err(error)) = &self.outcome {
            (self.warn)(&format!("A record for topic {} was not delivered: {error}", self.topic));
        }
    }
}

impl std::fmt::Debug for Delivery {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Delivery").finish_non_exhaustive()
    }
}

impl Delivery {
    pub(super) fn channel(topic: &Arc<str>, warn: fn(&str)) -> (Completion, Delivery) {
        let (sender, receiver) = oneshot::channel();
        let topic = Arc::clone(topic);
        let complete = move |outcome| drop(sender.send(Unread { outcome: Some(outcome), topic, warn }));
        (Box::new(complete), Delivery(receiver))
    }

    /// Waits until the record is acknowledged, or has failed after all retries. Dropping the future does not stop the
    /// record.
    pub async fn wait(self) -> Result<RecordMetadata, Error> {
        let outcome = self.0.await.ok().and_then(|mut unread| unread.outcome.take());
        outcome.unwrap_or_else(|| Err(Error::Disconnected("the producer is closed".into())))
    }
}

/// The failures of all clones of a producer.
#[derive(Default)]
pub(super) struct Failures {
    records: u64,
    /// Where the last `try_flush` of any clone has ended.
    last_reported: Mark,
}

/// A place in the sequence of failures. Each clone holds one, so no list grows while a clone never flushes.
#[derive(Clone, Default)]
pub(super) struct Mark {
    records_before: u64,
    next_error: Arc<OnceLock<Error>>,
}

impl Inner {
    fn failures(&self) -> MutexGuard<'_, Failures> {
        self.failures.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn last_reported(&self) -> Mark {
        self.failures().last_reported.clone()
    }

    /// Must be called before the batch counts as finished, so that a flush finds the failure.
    pub(super) fn count_failure(&self, batch: &PendingBatch, error: &Error) {
        if batch.is_reported() {
            return;
        }
        self.meter.counts().record_error_total += u64::from(batch.count().unsigned_abs());
        let mut failures = self.failures();
        // Older marks have their error already, because a mark is replaced only after one.
        failures.last_reported.next_error.get_or_init(|| error.clone());
        failures.records += u64::from(batch.count().unsigned_abs());
    }
}

impl Producer {
    pub(super) fn take_failures(&self) -> Result<(), Error> {
        let mut reported = self.reported.lock().unwrap_or_else(PoisonError::into_inner);
        let mut failures = self.inner().failures();
        let Some(first) = reported.next_error.get().cloned() else { return Ok(()) };
        let records = failures.records - reported.records_before;
        if failures.last_reported.next_error.get().is_some() {
            failures.last_reported = Mark { records_before: failures.records, next_error: Arc::default() };
        }
        *reported = failures.last_reported.clone();
        let text = format!("Records that were not delivered: {records}. The first error: {first}");
        Err(match first {
            Error::Config(_) => Error::Config(text),
            Error::Tls(reason) => Error::Tls(reason.with_text(text)),
            Error::Disconnected(reason) => Error::Disconnected(reason.with_text(text)),
            Error::TimedOut(_) => Error::TimedOut(text),
            Error::Broker(code, _) => Error::Broker(code, Some(text)),
            Error::Unwritable(_) => Error::Unwritable(text),
            Error::Unsupported(_) | Error::NoOffset(_) | Error::Malformed(_) => first,
        })
    }
}
