//! The producer of a stream thread. It takes commands in order, on a thread of its own, so that a punctuator can wait
//! for it. With exactly once it always has a transaction open, which ends with a commit command or, as an
//! abort, when the commands end.

use std::collections::BTreeMap;

use client::raw::{BatchCompletion, ProducerBatch};
use client::{ClientConfig, Cluster, Committed, Error, GroupMetadata, Producer};
use client::{ProducerConfig, TopicPartition, TransactionError, TransactionalConfig, TransactionalProducer};
use tokio::sync::{mpsc, oneshot};

use crate::config::TRANSACTIONS_ADVICE;

pub type Offsets = BTreeMap<TopicPartition, Committed>;
pub type Commands = mpsc::UnboundedReceiver<Command>;

pub enum Command {
    Send(ProducerBatch, BatchCompletion),
    /// Commits the transaction with these offsets. The reply is an error if the member's generation is outdated; the
    /// transaction then stays open. After any other failure, the sender ends without a reply.
    Commit(Offsets, GroupMetadata, oneshot::Sender<Result<(), Error>>),
}

/// Ends when the commands have ended and every batch has an outcome.
pub async fn send_at_least_once(
    cluster: ClientConfig,
    config: ProducerConfig,
    mut commands: Commands,
) -> Result<(), Error> {
    let producer = Producer::new(Cluster::new(cluster), config);
    let mut outcome = Ok(());
    while outcome.is_ok()
        && let Some(Command::Send(batch, completion)) = commands.recv().await
    {
        outcome = producer.send_batch(batch, completion).await;
    }
    _ = producer.try_close().await;
    outcome
}

/// The start fences the thread's previous producer, and ends its transaction.
pub async fn send_exactly_once(
    cluster: ClientConfig,
    config: TransactionalConfig,
    commands: Commands,
) -> Result<(), Error> {
    let init = TransactionalProducer::init(cluster, config).await;
    let mut producer = init.map_err(|error| match error.0 {
        Error::Broker(code, text) => {
            let cause = Error::Broker(code, text).to_string();
            Error::Broker(code, Some(format!("{}. {TRANSACTIONS_ADVICE}", cause.trim_end_matches('.'))))
        }
        error => error,
    })?;
    let outcome = transactions(&mut producer, commands).await;
    // If this abort fails, the next producer or the transaction's timeout aborts it.
    let _ = producer.close().await;
    outcome.map_err(|error| error.reason().clone())
}

async fn transactions(
    producer: &mut TransactionalProducer,
    mut commands: Commands,
) -> Result<(), TransactionError> {
    loop {
        let mut transaction = producer.begin().await?;
        let reply = loop {
            match commands.recv().await {
                Some(Command::Send(batch, completion)) => transaction.send_batch(batch, completion).await?,
                Some(Command::Commit(offsets, member, reply)) => {
                    match transaction.try_send_offsets(&offsets, &member).await? {
                        Some(refusal) => drop(reply.send(Err(refusal))),
                        None => break reply,
                    }
                }
                None => return Ok(()),
            }
        };
        transaction.commit().await?;
        let _ = reply.send(Ok(()));
    }
}
