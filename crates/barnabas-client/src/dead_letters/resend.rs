//! Resends the originals of dead letters. A record and the mark of its letter are written in one transaction.
//!
//! All runs for a topic share one transactional id. A run first takes that id, which ends the transaction of any other
//! run, and only then reads the marks. So a run that can still commit has seen every mark. Safety needs no
//! more. But runs would interrupt each other again and again, so a run waits while another one makes progress.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::ErrorCode;
use tokio::time::{Instant, sleep};

use super::scanner::Scanner;
use super::{DeadLetter, DeadLetters, LetterId, Original, letter, needing, originals};
use crate::boxed::BoxFuture;
use crate::random::SHARED;
use crate::{
    Admin, DELIVER_AFTER, DELIVER_AT, Error, Header, IsolationLevel, ProducerRecord, TransactionError,
    TransactionalConfig, TransactionalProducer, retry,
};

/// The header of a resent record that names its letter, as `TOPIC:PARTITION:OFFSET`.
const RESENT_FROM: &str = "barnabas.resent.from";
const TRANSACTION_LETTERS_MAX: usize = 200;
/// How often a run starts again after another run has taken the transactional id.
const TAKEOVERS_MAX: u32 = 5;
/// A run that begins no transaction for this time has probably ended or crashed. The time grows with each takeover.
const QUIET_MS: usize = 500;
/// The longest wait for another run.
const WAIT_MAX: Duration = Duration::from_secs(600);

/// What `DeadLetters::resend` has done with a letter.
///
/// ```
/// # async fn example(letters: barnabas_client::DeadLetters, ids: &[barnabas_client::LetterId]) -> Result<(), barnabas_client::Error> {
/// for (id, outcome) in letters.resend(ids, None).await? {
///     if let barnabas_client::Resent::Failed(error) = outcome {
///         eprintln!("{id}: {error}");
///     }
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Debug)]
pub enum Resent {
    /// The original is written again.
    Sent,
    /// The original is deleted, so the letter's copy is written, as `with_copies` allows. A copy lacks the original's headers.
    SentCopy,
    /// The letter was resent before.
    AlreadyResent,
    /// The original is deleted, and the letter has no copy.
    Deleted,
    /// Compaction has replaced the original, or its transaction was aborted. Resending it would undo that.
    Withdrawn,
    /// The topic has no letter with this id.
    NotFound,
    /// Another run can try the letter again.
    Failed(Error),
}

type Outcomes = BTreeMap<LetterId, Resent>;

/// A record that is ready to be sent, and its outcome once it is committed.
type Prepared = (LetterId, ProducerRecord, Resent);

impl DeadLetters {
    /// Writes the original of each letter to the end of its partition, or to `to_topic`. Letters that are resent
    /// already are skipped, also if runs overlap or crash. Returns an error only if no letter was dealt with.
    ///
    /// The caller needs the transactional id `barnabas-resend-TOPIC`, and must be allowed to read and write both topics.
    pub async fn resend(
        &self,
        ids: &[LetterId],
        to_topic: Option<&str>,
    ) -> Result<BTreeMap<LetterId, Resent>, Error> {
        if to_topic == Some(&self.topic) {
            return Err(Error::Config("Records cannot be resent to their own dead letter queue.".to_owned()));
        }
        let mut outcomes = Outcomes::new();
        let mut open = ids.to_vec();
        open.sort_unstable();
        open.dedup();
        for tries in 0.. {
            self.wait_for_other_run(tries).await;
            let outcome =
                if open.is_empty() { Ok(()) } else { self.run(&open, to_topic, &mut outcomes).await };
            open.retain(|id| !outcomes.contains_key(id));
            let rest = match outcome {
                Ok(()) => Resent::NotFound,
                Err(error) if is_takeover(&error) && tries < TAKEOVERS_MAX => continue,
                Err(error) if outcomes.is_empty() => return Err(self.explained(error)),
                Err(error) => Resent::Failed(self.explained(error)),
            };
            outcomes.extend(open.iter().map(|id| (*id, rest.clone())));
            break;
        }
        Ok(outcomes)
    }

    fn transactional_id(&self) -> String {
        format!("barnabas-resend-{}", self.topic)
    }

    fn explained(&self, error: Error) -> Error {
        let Some(code) = error.code() else { return error };
        let text = if is_takeover(&error) {
            "Another run is resending letters of this topic. Try again when it has ended.".to_owned()
        } else if code == ErrorCode::TransactionalIdAuthorizationFailed {
            format!("This needs the permission Write on the transactional id {}.", self.transactional_id())
        } else {
            return error;
        };
        Error::Broker(code, Some(text))
    }

    /// Waits until the transactional id has been unchanged for a while. The first try waits only if a transaction is open.
    async fn wait_for_other_run(&self, takeovers: u32) {
        let (admin, id, start) = (Admin::new(self.cluster.clone()), self.transactional_id(), Instant::now());
        let mut last = None;
        while let Ok((_, state)) = admin.describe_transaction(&id).await {
            let is_free = takeovers == 0 && last.is_none() && state.transaction_state != *"Ongoing";
            if is_free || last.as_ref() == Some(&state) || start.elapsed() > WAIT_MAX {
                return;
            }
            last = Some(state);
            // The jitter keeps runs that have waited together apart.
            let quiet = Duration::from_millis((QUIET_MS + SHARED.below(QUIET_MS)) as u64);
            sleep(backoff::exponential(quiet, Duration::MAX, takeovers)).await;
        }
    }

    fn run<'a>(
        &'a self,
        ids: &'a [LetterId],
        to_topic: Option<&'a str>,
        outcomes: &'a mut Outcomes,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let partitions = self.partitions().await?;
            let mut config = TransactionalConfig::new(self.transactional_id());
            // The topic decides how large a record may be.
            config.producer.max_request_bytes = config.producer.buffer_bytes_max;
            let init = TransactionalProducer::init(self.cluster.config().clone(), config);
            let mut producer = init.await.map_err(|error| error.0)?;
            // A former leader lacks the last marks, so their letters would be resent twice.
            let config = self.cluster.config();
            retry::within(config, config.request_timeout, || self.cluster.confirm_leaders(&partitions))
                .await?;
            let mut scanner = Scanner::new(&self.cluster);
            for partition in partitions {
                let offsets = Vec::from_iter(
                    ids.iter().filter(|id| id.partition == partition.partition).map(|id| id.offset),
                );
                let Some(&first) = offsets.first() else { continue };
                // Reading up to the high watermark waits for open transactions, so no mark is missed.
                let end = scanner.end(&partition, IsolationLevel::ReadUncommitted).await?;
                let marks = super::marks(&mut scanner, &partition, first, end).await?;
                for offsets in offsets.chunks(TRANSACTION_LETTERS_MAX) {
                    let letters = super::letters_at(&mut scanner, &partition, offsets, end, &marks).await?;
                    let prepared = self.prepare_all(&mut scanner, letters, to_topic, outcomes).await;
                    if prepared.is_empty() || self.write(&mut producer, &prepared, outcomes).await?.is_none()
                    {
                        continue;
                    }
                    // One record that is refused must not hold up the others.
                    for one in prepared.chunks(1) {
                        let refusal = self.write(&mut producer, one, outcomes).await?;
                        outcomes.extend(refusal.map(|error| (one[0].0, Resent::Failed(error))));
                    }
                }
            }
            Ok(())
        })
    }

    /// Letters with nothing to send get their outcomes. A partition that cannot be read fails only its own letters.
    async fn prepare_all(
        &self,
        scanner: &mut Scanner,
        mut letters: Vec<DeadLetter>,
        to_topic: Option<&str>,
        outcomes: &mut Outcomes,
    ) -> Vec<Prepared> {
        let resent = letters.extract_if(.., |letter| letter.resent_at.is_some());
        outcomes.extend(resent.map(|letter| (letter.id, Resent::AlreadyResent)));
        letters.sort_by(|left, right| left.source.cmp(&right.source));
        let mut prepared = Vec::new();
        for letters in letters.chunk_by(|left, right| left.source == right.source) {
            let originals = originals::read(scanner, letters).await.unwrap_or_else(|error| {
                outcomes.extend(letters.iter().map(|letter| (letter.id, Resent::Failed(error.clone()))));
                *scanner = Scanner::new(&self.cluster);
                Vec::new()
            });
            for (letter, original) in letters.iter().zip(originals) {
                match self.prepare(letter, original, to_topic).await {
                    Ok(one) => prepared.push(one),
                    Err(outcome) => _ = outcomes.insert(letter.id, outcome),
                }
            }
        }
        prepared
    }

    /// Fails with the letter's outcome if there is nothing to send.
    async fn prepare(
        &self,
        letter: &DeadLetter,
        original: Original,
        to_topic: Option<&str>,
    ) -> Result<Prepared, Resent> {
        let (key, value, mut headers, outcome) = match original {
            Original::Found(record) => (record.key, record.value, record.headers, Resent::Sent),
            Original::Deleted if letter.has_copy() && !self.resends_copies => {
                let text =
                    "The original is deleted. Look at the letter's copy, and resend that letter by itself.";
                return Err(Resent::Failed(Error::Config(text.to_owned())));
            }
            Original::Deleted if letter.has_copy() => {
                (letter.key.clone(), letter.value.clone(), Vec::new(), Resent::SentCopy)
            }
            Original::Deleted => return Err(Resent::Deleted),
            Original::Withdrawn => return Err(Resent::Withdrawn),
        };
        let topic = to_topic.unwrap_or(&letter.source.topic);
        // The producer would create a missing topic.
        let metadata = self
            .cluster
            .topic(topic)
            .await
            .map_err(|error| Resent::Failed(needing(error, "Write", topic)))?;
        let partition = Some(letter.source.partition);
        let partition =
            partition.filter(|partition| to_topic.is_none() && metadata.partition(*partition).is_some());
        headers.retain(|header| ![DELIVER_AT, DELIVER_AFTER, RESENT_FROM].contains(&header.key.as_str()));
        headers.push(Header {
            key: RESENT_FROM.to_owned(),
            value: Some(format!("{}:{}", self.topic, letter.id).into()),
        });
        Ok((
            letter.id,
            ProducerRecord { topic: topic.into(), partition, timestamp: None, key, value, headers },
            outcome,
        ))
    }

    /// Writes one transaction. Returns the reason if the transaction was aborted and the producer can go on.
    async fn write(
        &self,
        producer: &mut TransactionalProducer,
        prepared: &[Prepared],
        outcomes: &mut Outcomes,
    ) -> Result<Option<Error>, Error> {
        let mut topic = &*self.topic;
        let written = async {
            let mut transaction = producer.begin().await?;
            // Groups with `read_uncommitted` also get aborted records. So the marks go first: a run that is fenced, or
            // may not write them, then sends no record.
            for (id, ..) in prepared {
                transaction.send(letter::mark(&self.topic, *id)).await?;
            }
            transaction.flush().await?;
            for (_, record, _) in prepared {
                topic = &record.topic;
                transaction.send(record.clone()).await?;
            }
            transaction.commit().await
        };
        let written = written.await;
        match written {
            Ok(()) => {
                outcomes.extend(prepared.iter().map(|(id, _, outcome)| (*id, outcome.clone())));
                Ok(None)
            }
            Err(error) => {
                producer.begin().await.map_err(|fatal| fatal.0).map(drop)?;
                match error {
                    TransactionError::Abortable(error) if !is_takeover(&error.0) => {
                        Ok(Some(needing(error.0, "Write", topic)))
                    }
                    error => Err(needing(error.reason().clone(), "Write", topic)),
                }
            }
        }
    }
}

fn is_takeover(error: &Error) -> bool {
    use ErrorCode::{InvalidProducerEpoch, InvalidTxnState, ProducerFenced, TransactionAbortable};
    matches!(
        error.code(),
        Some(ProducerFenced | InvalidProducerEpoch | InvalidTxnState | TransactionAbortable)
    )
}
