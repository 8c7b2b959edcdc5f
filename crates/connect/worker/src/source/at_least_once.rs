//! A source without transactions. It stores the offsets of acknowledged records every few seconds, and
//! when it pauses, stops or fails. After a crash the records since the last stored offset are sent again.

use std::time::Duration;

use client::{Producer, ProducerConfig};
use connect_api::Result;
use tokio::time::{Instant, timeout};

use super::output::Target;
use super::{SENDING_ENDS, Source, WAITING_ENDS, as_changes, producer_properties};
use crate::error::worse;
use crate::task::TaskRun;
use crate::{Error, clients};

pub async fn run(run: &TaskRun<'_>) -> Result<()> {
    let properties = producer_properties(run.connector, run.id.task)?;
    let (cluster, config) = (clients::cluster(&properties)?, ProducerConfig::from_properties(&properties)?);
    // The batches linger before the producer gets them.
    let producer =
        Producer::new(cluster.clone(), ProducerConfig { linger: Duration::ZERO, ..config.clone() });
    producer.end_with_runtime();
    let Some(mut source) = Source::start(run, cluster, config, false).await? else { return Ok(()) };
    let outcome = loop {
        let sent =
            run.instance.within_grace(SENDING_ENDS, send(&mut source, &producer)).await.unwrap_or(Ok(()));
        // Also after a failure, so that a restart does not send the earlier records again.
        // A pause has no limit, because the task goes on afterwards and must not have dropped a batch.
        let limit = if sent.is_ok() { Duration::MAX } else { run.settings.flush_timeout };
        let waiting = timeout(limit, wait_for_outcomes(&mut source, &producer));
        let waited =
            run.instance.within_grace(WAITING_ENDS, waiting).await.and_then(Result::ok).unwrap_or(Ok(()));
        let outcome = worse(sent.and(waited), commit(&mut source).await);
        if outcome.is_err() || !source.rest().await {
            break outcome;
        }
    };
    run.stop_plugin(source.task.stop()).await;
    outcome
}

/// Returns when the task must pause or stop.
async fn send(source: &mut Source<'_>, producer: &Producer) -> Result<()> {
    let mut target = Target::Producer(producer);
    let mut committed = Instant::now();
    while !source.must_rest() {
        source.poll(&mut target).await?;
        source.dispatch(&mut target).await?;
        source.output.take_outcomes(Some(producer), false).await?;
        source.acknowledge();
        if committed.elapsed() >= source.run.settings.source_flush_interval {
            commit(source).await?;
            committed = Instant::now();
        }
    }
    Ok(())
}

async fn wait_for_outcomes(source: &mut Source<'_>, producer: &Producer) -> Result<()> {
    source.output.send_open(&mut Target::Producer(producer)).await?;
    source.output.take_outcomes(Some(producer), true).await
}

/// Offsets that could not be stored stay for the next commit. Only offsets that can never be stored fail the task.
async fn commit(source: &mut Source<'_>) -> Result<()> {
    let instance = source.run.instance;
    source.acknowledge();
    let changes = as_changes(source.output.submitted.safe());
    // The store sends from another thread, so the end of this thread's runtime would not hold the write back.
    if instance.wish().is_abandoned {
        return Ok(());
    }
    let late = |_| Error::TimedOut("offset.flush.timeout.ms has passed".to_owned());
    let written = timeout(source.run.settings.flush_timeout, source.offsets.write(&changes))
        .await
        .map_err(late)
        .flatten();
    if !changes.is_empty() {
        instance.meter.count_commit(written.is_ok());
    }
    match written {
        Ok(()) => {
            let stored = std::mem::take(source.output.submitted.safe());
            instance.health.of_run().clear_warning("worker.offsets");
            source.committed(stored).await?;
        }
        Err(error @ Error::Invalid(_)) => return Err(error.into()),
        Err(error) => {
            instance.health.of_run().warn("worker.offsets", format_args!("Could not store offsets: {error}"))
        }
    }
    Ok(())
}
