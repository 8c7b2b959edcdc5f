//! Sends the records of a `put` in their order, one request at a time. A `put` that ends early seeks back to the
//! records that it has not sent, so every offset behind it is safe to commit.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use connect_api::{Bytes, Config, Error, Result, SinkContext, SinkRecord, TopicPartition};
use http_client::http::Method;

use super::plan::{Head, Plan};
use super::reporter::Reporter;
use crate::delivery::{Behavior, Delivery, place_of};
use crate::tombstones;
use crate::transport::Response;

/// The worker can commit, rebalance and stop only between two calls, and a slow server takes minutes for one poll.
const PUT_TIME: Duration = Duration::from_secs(2);

struct Batch<'a> {
    head: Head,
    records: Vec<&'a SinkRecord>,
    pieces: Vec<Bytes>,
}

pub struct Sender {
    plan: Plan,
    delivery: Delivery,
    reporter: Option<Reporter>,
    /// Fails the next `put`.
    failure: Option<Error>,
}

impl Sender {
    pub fn new(config: &Config, context: SinkContext, plan: Plan, reporter: Option<Reporter>) -> Sender {
        Sender { delivery: Delivery::new(config, context, plan.retry.clone()), plan, reporter, failure: None }
    }

    pub async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        if let Some(error) = self.failure.take() {
            return Err(error);
        }
        let outcome = self.send_all(records).await;
        if let Some(reporter) = &mut self.reporter {
            reporter.confirm().await?;
        }
        match outcome {
            Err(error) if error.is_retriable() => return Err(error),
            // The worker commits nothing of a `put` that fails, so each restart would send its first records again.
            Err(error) if records.iter().any(|record| self.delivery.is_done(record)) => {
                self.failure = Some(error)
            }
            outcome => outcome?,
        }
        self.seek_to_unsent(records);
        self.delivery.end_put();
        Ok(())
    }

    fn seek_to_unsent(&self, records: &[SinkRecord]) {
        let mut partitions = BTreeSet::new();
        let unsent = records.iter().filter(|record| !self.delivery.is_done(record));
        for record in unsent.filter(|record| partitions.insert(&record.origin.partition)) {
            self.delivery.context.seek(record.origin.partition.clone(), record.origin.offset);
        }
    }

    pub fn forget(&mut self, partitions: &[TopicPartition]) {
        self.delivery.forget(partitions);
        self.failure = None;
    }

    async fn send_all(&mut self, records: &[SinkRecord]) -> Result<()> {
        let (mut open, started): (Option<Batch>, _) = (None, Instant::now());
        for record in records {
            if self.delivery.is_done(record) || self.skips_tombstone(record) {
                continue;
            }
            let piece = self.plan.piece(&record.record, self.delivery.context.health());
            let fits = |batch: &Batch| {
                let has_capacity =
                    batch.records.len() < self.plan.batch_size && batch.head.method != Method::DELETE;
                has_capacity && piece.as_ref().is_ok_and(|(head, _)| *head == batch.head)
            };
            if let Some(batch) = open.take_if(|batch| !fits(batch)) {
                self.send(batch).await?;
                if started.elapsed() > PUT_TIME {
                    return Ok(());
                }
            }
            match piece {
                Ok((head, body)) => {
                    let batch = open.get_or_insert(Batch { head, records: Vec::new(), pieces: Vec::new() });
                    batch.records.push(record);
                    batch.pieces.push(body);
                }
                Err(error) => self.give_up(&[record], &error, None).await?,
            }
        }
        match open {
            Some(batch) => self.send(batch).await,
            None => Ok(()),
        }
    }

    fn skips_tombstone(&mut self, record: &SinkRecord) -> bool {
        let on_null = self.plan.on_null.as_deref();
        let may_skip = match on_null {
            Some(word) => matches!(word, "ignore" | "log"),
            None => !tombstones::is_delete(&record.record),
        };
        let skips = may_skip && record.record.value.value.is_null();
        if skips {
            if on_null == Some("log") {
                tracing::info!("{} is a tombstone, and is skipped", place_of(record));
            }
            self.delivery.finish(record);
        }
        skips
    }

    async fn send(&mut self, batch: Batch<'_>) -> Result<()> {
        let (error, response) =
            match self.plan.client.send(self.plan.request(&batch.head, &batch.pieces)).await {
                // A DELETE that is sent again finds nothing.
                Ok(response)
                    if response.is_success()
                        || (batch.head.method == Method::DELETE && response.status == 404) =>
                {
                    return self.finish(&batch.records, &response).await;
                }
                Ok(response) => (Error::failed(response.describe(&batch.head.url)), Some(response)),
                Err(error) if error.is_retriable() => (error, None),
                Err(error) => return Err(error),
            };
        let status = response.as_ref().map(|response| response.status);
        let asked = response.as_ref().and_then(|response| response.retry_after);
        if status.is_none_or(|status| self.plan.retried_statuses.contains(status))
            && let Some(again) = self.delivery.again(&error, asked)
        {
            return Err(again);
        }
        // All records would meet the same answer, so `errors.tolerance=all` must not skip them one by one.
        let blames_server = matches!(status, None | Some(..=399 | 401 | 403 | 405 | 407 | 408 | 429 | 500..));
        if !blames_server || self.plan.on_error != Behavior::Fail {
            return self.give_up(&batch.records, &error, response.as_ref()).await;
        }
        let Some(backoff) = self.plan.backoff_after_retries else {
            self.report(&batch.records, Some(&error), response.as_ref()).await?;
            return Err(Error::failed(format_args!("Could not send records. {error}")));
        };
        self.delivery.context.retry_after(backoff);
        Err(Error::retriable(error))
    }

    async fn finish(&mut self, records: &[&SinkRecord], response: &Response) -> Result<()> {
        self.delivery.note_success();
        self.report(records, None, Some(response)).await?;
        for record in records {
            self.delivery.finish(record);
        }
        Ok(())
    }

    async fn give_up(
        &mut self,
        records: &[&SinkRecord],
        error: &Error,
        response: Option<&Response>,
    ) -> Result<()> {
        self.report(records, Some(error), response).await?;
        records.iter().try_for_each(|record| self.delivery.give_up(record, self.plan.on_error, error))
    }

    async fn report(
        &mut self,
        records: &[&SinkRecord],
        error: Option<&Error>,
        response: Option<&Response>,
    ) -> Result<()> {
        let Some(reporter) = &mut self.reporter else { return Ok(()) };
        for record in records {
            reporter.report(record, error, response).await?;
        }
        Ok(())
    }
}
