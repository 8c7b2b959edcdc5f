//! A source that writes its records and its offsets in one transaction (KIP-618). Any error fails the task. Its successor
//! gets the same transactional id, which ends the open transaction, and only then reads the offsets.

use std::sync::atomic::Ordering;
use std::time::Duration;

use client::{
    Admin, ClientKind, ErrorCode, Properties, Transaction, TransactionalConfig, TransactionalProducer,
};
use connect_api::{Result, TransactionEnd};
use futures_util::future::try_join_all;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::output::Target;
use super::{SENDING_ENDS, Source, as_changes, producer_properties};
use crate::config::ConnectorConfig;
use crate::offsets::SourceOffsets;
use crate::task::TaskRun;
use crate::{Error, Event, WriteCheck, clients};

/// Kafka's default `transaction.timeout.ms`, and the most that brokers allow by default.
const TRANSACTION_TIMEOUTS: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(900));

/// After a crash, no worker can read the offsets until the open transaction times out. A user who has not asked for
/// transactions should hardly notice that.
const PREFERRED_TRANSACTION_TIMEOUT: Duration = Duration::from_secs(20);

/// `transaction.boundary`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Boundary {
    /// A transaction ends with the first poll that returns after this time. `poll` is the interval 0.
    Interval(Duration),
    Connector,
}

fn boundary(config: &ConnectorConfig) -> Boundary {
    let interval = config.common.optional_integer("transaction.boundary.interval.ms");
    let interval =
        interval.map_or(config.shared.settings.flush_interval, |ms| Duration::from_millis(ms.unsigned_abs()));
    match config.common.string("transaction.boundary").to_lowercase().as_str() {
        "connector" => Boundary::Connector,
        "interval" => Boundary::Interval(interval),
        _ => Boundary::Interval(Duration::ZERO),
    }
}

fn transactional_id(config: &ConnectorConfig, task: u32) -> String {
    format!("{}-{}-{task}", config.shared.settings.group_id.as_deref().unwrap_or_default(), config.name)
}

fn transactional_properties(config: &ConnectorConfig, task: u32) -> Result<Properties, Error> {
    let mut properties = producer_properties(config, task)?;
    properties.insert("transactional.id".to_owned(), transactional_id(config, task));
    properties.insert("enable.idempotence".to_owned(), "true".to_owned());
    if let Boundary::Interval(interval) = boundary(config) {
        let is_preferred = config.shared.settings.prefers_transactions;
        let least = if is_preferred { PREFERRED_TRANSACTION_TIMEOUT } else { TRANSACTION_TIMEOUTS.0 };
        let limit = interval.saturating_mul(2).clamp(least, TRANSACTION_TIMEOUTS.1);
        properties
            .entry("transaction.timeout.ms".to_owned())
            .or_insert_with(|| limit.as_millis().to_string());
    }
    Ok(properties)
}

/// Fences the task's former producer.
pub async fn transactional_producer(
    config: &ConnectorConfig,
    task: u32,
) -> Result<TransactionalProducer, Error> {
    let properties = transactional_properties(config, task)?;
    let options = clients::cluster_options(&properties)?;
    let mut config = TransactionalConfig::from_properties(&properties)?;
    // The worker and the connector have logged them at their starts.
    config.warnings.clear();
    TransactionalProducer::init(options, config).await.map_err(|error| transaction_error(&error.0))
}

pub async fn fence(config: &ConnectorConfig, task_count: u32) -> Result<(), Error> {
    let properties =
        config.client(ClientKind::Admin, &format!("connector-worker-adminclient-{}", config.name))?;
    let admin = Admin::new(clients::cluster(&properties)?);
    let ids: Vec<String> = (0..task_count).map(|task| transactional_id(config, task)).collect();
    try_join_all(ids.iter().map(|id| admin.fence_producer(id))).await?;
    Ok(())
}

pub fn transaction_error(error: &client::Error) -> Error {
    let advice = match error.code() {
        Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch) => {
            " Another instance of the task has started, or the transaction took longer than producer.override.transaction.timeout.ms."
        }
        _ => crate::topics::record_advice(error),
    };
    Error::Failed(format!("The transaction has failed: {error}{advice}"))
}

/// Whether a source uses transactions although nothing asks for them. One that has offsets from before stays as it is,
/// because its readers have not seen transactions.
pub async fn is_preferred(run: &TaskRun<'_>) -> Result<bool> {
    let config = run.connector;
    // A transaction cannot skip a record that the broker refuses.
    if !run.settings.prefers_transactions || run.tolerance.skips || !can_use_transactions(config) {
        return Ok(false);
    }
    let has_used = &run.instance.has_used_transactions;
    if !has_used.load(Ordering::Relaxed) && SourceOffsets::new(config)?.list().await?.is_empty() {
        has_used.store(true, Ordering::Relaxed);
    }
    Ok(has_used.load(Ordering::Relaxed))
}

fn can_use_transactions(config: &ConnectorConfig) -> bool {
    // Another login may lack the permissions, and another cluster the coordinator.
    let is_of_connection = |name: &String| {
        clients::is_address(name)
            || ["security.", "sasl.", "ssl."].iter().any(|start| name.starts_with(start))
    };
    let has_own_connection = |kind| clients::overrides(config.values(), kind).keys().any(is_of_connection);
    let is_supported = config.plugin.source().zip(config.of_plugin().ok());
    is_supported.is_some_and(|(class, own)| class.supports_exactly_once(&own) == Some(true))
        && ![ClientKind::Producer, ClientKind::Admin].into_iter().any(has_own_connection)
        && transactional_properties(config, 0)
            .is_ok_and(|properties| TransactionalConfig::from_properties(&properties).is_ok())
}

pub async fn run(run: &TaskRun<'_>) -> Result<()> {
    let boundary = boundary(run.connector);
    let properties = transactional_properties(run.connector, run.id.task)?;
    let (cluster, config) =
        (clients::cluster(&properties)?, TransactionalConfig::from_properties(&properties)?.producer);
    let claiming = async {
        ask(run, WriteCheck::Fence).await?;
        let producer = transactional_producer(run.connector, run.id.task).await?;
        ask(run, WriteCheck::Verify).await.map(|()| producer)
    };
    let claimed = tokio::select! {
        biased;
        () = run.instance.stopping() => return Ok(()),
        claimed = claiming => claimed,
    };
    let mut producer = claimed?;
    let Some(mut source) = Source::start(run, cluster, config, boundary == Boundary::Connector).await? else {
        return Ok(());
    };
    source.output.forbidden_topic = source.offsets.topic.clone();
    let outcome = transact(&mut source, &mut producer, boundary).await;
    // An open transaction would hold up all readers until it times out.
    let _ = timeout(run.settings.flush_timeout, producer.close()).await;
    run.stop_plugin(source.task.stop()).await;
    outcome
}

async fn ask(run: &TaskRun<'_>, check: WriteCheck) -> Result<(), Error> {
    let (answer, answered) = oneshot::channel();
    run.instance.send(Event::MayWrite { id: run.id.clone(), check, answer });
    answered
        .await
        .unwrap_or_else(|_| Err("The worker has not allowed the task to write.".to_owned()))
        .map_err(Error::Failed)
}

async fn transact(
    source: &mut Source<'_>,
    producer: &mut TransactionalProducer,
    boundary: Boundary,
) -> Result<()> {
    let instance = source.run.instance;
    while source.rest().await {
        let mut transaction = producer.begin().await.map_err(|error| transaction_error(&error.0))?;
        let end = instance.within_grace(SENDING_ENDS, fill(source, &mut transaction, boundary)).await;
        match end.transpose()?.flatten() {
            Some(TransactionEnd::Commit) => commit(source, transaction).await?,
            Some(TransactionEnd::Abort) => {
                transaction.abort().await.map_err(|error| transaction_error(&error.0))?;
                source.output.discard_open();
                source.output.submitted.take_all();
                source.acknowledge();
            }
            None => break,
        }
    }
    Ok(())
}

/// Polls and sends up to the boundary. Returns None if the task must stop inside the connector's transaction.
async fn fill(
    source: &mut Source<'_>,
    transaction: &mut Transaction<'_>,
    boundary: Boundary,
) -> Result<Option<TransactionEnd>> {
    let (mut target, started, mut is_empty) = (Target::Transaction(transaction), Instant::now(), true);
    loop {
        if source.polled.len() == 0 {
            source.poll(&mut target).await?;
        }
        is_empty &= source.polled.len() == 0;
        let end = source.dispatch(&mut target).await?.or(match boundary {
            Boundary::Interval(interval) => {
                (started.elapsed() >= interval || source.must_rest()).then_some(TransactionEnd::Commit)
            }
            // A pause waits for the end of the connector's transaction, which would otherwise time out.
            Boundary::Connector => is_empty.then_some(TransactionEnd::Commit),
        });
        if end == Some(TransactionEnd::Commit) {
            source.output.send_open(&mut target).await?;
        }
        if end.is_some() || source.run.instance.is_stopping() {
            return Ok(end);
        }
        source.output.take_outcomes(None, false).await?;
    }
}

async fn commit(source: &mut Source<'_>, transaction: Transaction<'_>) -> Result<()> {
    let offsets = source.output.submitted.take_all();
    let committed = source.offsets.commit(transaction, &as_changes(&offsets)).await;
    if committed.is_err() || !offsets.is_empty() {
        source.run.instance.meter.count_commit(committed.is_ok());
    }
    committed?;
    source.output.take_outcomes(None, true).await?;
    source.acknowledge();
    source.committed(offsets).await
}
