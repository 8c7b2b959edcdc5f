//! Writes each batch and its offsets in one Redis transaction.
//!
//! The task watches the offset keys and compares them with what it has last read or written. They differ after a lost
//! answer, after a write of a zombie task, and after Redis has lost its last writes. The task then writes nothing of that
//! partition, and reads on from Redis' offset.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use connect_api::{Error, Result, SinkContext, SinkOffsets, SinkRecord, TopicPartition};
use redis::{Pipeline, Value, cmd};

use super::client::{Client, checked, items, text};
use super::commands::{Encoder, Write};
use super::offsets::{OffsetKeys, parse_refused};
use super::refused::Refused;
use crate::net::Outage;
use crate::progress::Progress;

/// What a sink's keys ask for.
pub struct Plan {
    pub encoder: Encoder,
    pub offsets: OffsetKeys,
    /// How many replicas must confirm a batch, and in what time.
    pub replicas: (i64, Duration),
    pub outage: Outage,
}

/// What becomes of a record that cannot be written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum BadRecords {
    /// The offset in Redis stays before it.
    Stop,
    Skip,
    DeadLetter,
}

pub struct Writer {
    client: Client,
    plan: Plan,
    context: SinkContext,
    pub bad_records: BadRecords,
    pub refused: Refused,
    /// The worker will repeat the last `put`.
    is_retrying: bool,
    /// The offsets that Redis should have.
    expected: SinkOffsets,
    /// The bad records of this batch that are reported.
    reported: Progress,
}

/// A transaction before it is sent.
#[derive(Default)]
struct Transaction<'a> {
    commands: Pipeline,
    /// The record of each command after `MULTI`. The commands for the offsets follow.
    records: Vec<&'a SinkRecord>,
    offsets: SinkOffsets,
    /// The partitions whose offset in Redis is not the expected one.
    moved: BTreeSet<TopicPartition>,
    /// The partitions that end at a bad record.
    stopped: BTreeMap<TopicPartition, (&'a SinkRecord, Error)>,
}

impl Writer {
    pub fn new(client: Client, plan: Plan, context: SinkContext, bad_records: BadRecords) -> Writer {
        Writer {
            client,
            plan,
            context,
            bad_records,
            refused: Refused::default(),
            is_retrying: false,
            expected: SinkOffsets::new(),
            reported: Progress::default(),
        }
    }

    /// A partition without an offset in Redis begins at the offset of the consumer group.
    pub async fn open(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        self.expected.retain(|partition, _| !partitions.contains(partition));
        let mut commands = Pipeline::new();
        for partition in partitions {
            commands.cmd("GET").arg(self.plan.offsets.key(partition));
        }
        let answers = match self.client.ask_all(&commands, Duration::ZERO).await {
            // The connection may have broken while the task had nothing to write.
            Err(error) if error.is_retriable() => self.client.ask_all(&commands, Duration::ZERO).await?,
            answers => answers?,
        };
        for (partition, answer) in partitions.iter().zip(answers) {
            let stored = text(answer);
            if let Some(next) = self.plan.offsets.parse(partition, stored.as_deref())? {
                let first = match (self.bad_records, stored) {
                    (BadRecords::DeadLetter, Some(stored)) => {
                        self.refused.open(partition, next, parse_refused(&stored))
                    }
                    _ => next,
                };
                self.context.seek(partition.clone(), first);
                self.expected.insert(partition.clone(), next);
            }
        }
        Ok(())
    }

    pub async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        let mut new = Vec::with_capacity(records.len());
        for record in records {
            if !self.refused.is_replayed(&record.origin) {
                new.push(record);
            } else if self.refused.is_owed(&record.origin) {
                self.skip(record, Error::data("The sink has refused this record before a restart."))?;
            }
        }
        let outcome = self.write(&new).await.inspect_err(|_| self.client.disconnect());
        self.is_retrying = outcome.is_err();
        self.plan.outage.judge(outcome)?;
        for run in records.chunk_by(|a, b| a.origin.partition == b.origin.partition) {
            self.refused.on_put(&run[run.len() - 1].origin);
        }
        // A command that has failed inside the transaction is not listed yet.
        self.store_refused().await
    }

    /// Brings the lists of bad records in Redis up to date. The next call repeats an attempt that has failed.
    pub async fn store_refused(&mut self) -> Result<()> {
        // A repeated `put` must itself find that its first attempt has moved the offset.
        if self.is_retrying {
            return Ok(());
        }
        match self.write(&[]).await.inspect_err(|_| self.client.disconnect()) {
            Err(error) if error.is_retriable() => Ok(()),
            outcome => outcome,
        }
    }

    async fn write(&mut self, records: &[&SinkRecord]) -> Result<()> {
        if records.is_empty() && self.refused.outdated().next().is_none() {
            return Ok(());
        }
        let mut transaction = loop {
            let mut transaction = self.prepare(records).await?;
            // `None`: another task has written an offset since the watch began.
            if let Some(answers) = self.execute(&mut transaction).await? {
                for partition in transaction.offsets.keys() {
                    self.refused.on_stored(partition);
                }
                self.take_refusals(&mut transaction, answers).await?;
                break transaction;
            }
        };
        self.wait_for_replicas().await?;
        for (partition, next) in transaction.offsets.iter().filter(|(one, _)| transaction.moved.contains(one))
        {
            self.context.seek(partition.clone(), *next);
            self.refused.on_moved(partition, *next);
        }
        self.expected.append(&mut transaction.offsets);
        self.reported.clear();
        transaction.stopped.into_values().try_for_each(|(record, error)| self.context.report(record, error))
    }

    async fn prepare<'a>(&mut self, records: &[&'a SinkRecord]) -> Result<Transaction<'a>> {
        let mut writes: Vec<_> =
            records.iter().map(|record| self.plan.encoder.write(&record.record)).collect();
        let mut transaction = self.watch(records, &mut writes).await?;
        transaction.commands.cmd("MULTI");
        for (record, write) in records.iter().copied().zip(writes) {
            let partition = &record.origin.partition;
            if transaction.stopped.contains_key(partition) {
                continue;
            }
            let mut next = record.origin.offset + 1;
            match write {
                Err(error) if self.bad_records != BadRecords::Stop && !error.is_permanent() => {
                    self.report(record, error, &transaction)?
                }
                _ if transaction.moved.contains(partition) => {}
                Err(error) => {
                    next = record.origin.offset;
                    transaction.stopped.insert(partition.clone(), (record, error));
                }
                Ok(write) => {
                    transaction.records.extend(std::iter::repeat_n(record, write.commands.len()));
                    for command in write.commands {
                        transaction.commands.add_command(command);
                    }
                }
            }
            if !transaction.moved.contains(partition) {
                transaction.offsets.insert(partition.clone(), next);
            }
        }
        Ok(transaction)
    }

    /// Reports a bad record once, however often its batch is tried. A record after Redis' offset comes again.
    fn report(&mut self, record: &SinkRecord, error: Error, transaction: &Transaction<'_>) -> Result<()> {
        let partition = &record.origin.partition;
        let comes_again = transaction.moved.contains(partition)
            && transaction.offsets.get(partition).is_some_and(|next| *next <= record.origin.offset);
        if !comes_again && !self.reported.has_passed(record) {
            self.reported.pass(record);
            self.skip(record, error)?;
        }
        Ok(())
    }

    fn skip(&mut self, record: &SinkRecord, error: Error) -> Result<()> {
        self.context.report(record, error)?;
        if self.bad_records == BadRecords::DeadLetter {
            self.refused.on_reported(&record.origin);
            // An early commit keeps the list in Redis short.
            self.context.request_commit();
        }
        Ok(())
    }

    /// Watches and reads the offsets. It also finds the keys of a wrong type, because Redis would refuse their commands
    /// and still store the offset.
    async fn watch<'a>(
        &mut self,
        records: &[&SinkRecord],
        writes: &mut [Result<Write>],
    ) -> Result<Transaction<'a>> {
        let of_records = records.iter().map(|record| &record.origin.partition);
        let partitions: BTreeSet<_> = of_records.chain(self.refused.outdated()).collect();
        let offset_keys: Vec<String> =
            partitions.iter().map(|partition| self.plan.offsets.key(partition)).collect();
        let typed = writes.iter().flatten().filter(|write| write.key_type.is_some());
        let keys: BTreeSet<Vec<u8>> = typed.map(|write| write.key.clone()).collect();
        let mut commands = Pipeline::new();
        commands.cmd("WATCH").arg(&offset_keys).cmd("MGET").arg(&offset_keys);
        for key in &keys {
            commands.cmd("TYPE").arg(&key[..]);
        }
        let mut answers = self.client.ask_all(&commands, Duration::ZERO).await?.into_iter().skip(1);
        let mut transaction = Transaction::default();
        for (partition, answer) in partitions.into_iter().zip(items(answers.next().unwrap_or_default())) {
            let stored = self.plan.offsets.parse(partition, text(answer).as_deref())?;
            if let Some(next) = stored.filter(|next| self.expected.get(partition) != Some(next)) {
                transaction.moved.insert(partition.clone());
                transaction.offsets.insert(partition.clone(), next);
            } else if let Some(next) = self.expected.get(partition) {
                // The partition may have only a new list of bad records.
                transaction.offsets.insert(partition.clone(), *next);
            }
        }
        check_types(writes, keys.into_iter().zip(answers.map(text)).collect());
        Ok(transaction)
    }

    /// The answer of each command, or `None` if Redis has discarded the transaction.
    async fn execute(&mut self, transaction: &mut Transaction<'_>) -> Result<Option<Vec<Value>>> {
        // An offset that has moved is stored too, so that WAIT covers the writes of an earlier connection.
        for (partition, next) in &transaction.offsets {
            let refused = self.refused.listed(partition);
            transaction.commands.add_command(self.plan.offsets.store(partition, *next, &refused));
        }
        transaction.commands.cmd("EXEC");
        let mut answers = self.client.ask_all(&transaction.commands, Duration::ZERO).await?;
        Ok(answers.pop().filter(|answer| *answer != Value::Nil).map(|answer| items(answer).collect()))
    }

    /// Handles the commands that have failed inside the transaction.
    async fn take_refusals(&mut self, transaction: &mut Transaction<'_>, answers: Vec<Value>) -> Result<()> {
        let mut last = None;
        for (record, answer) in transaction.records.iter().zip(answers) {
            let (Err(error), origin) = (checked(answer), &record.origin) else { continue };
            if last.replace(origin) == Some(origin) {
                continue;
            }
            if self.bad_records != BadRecords::Stop {
                self.skip(record, Error::data(error))?;
            } else if transaction.offsets.get(&origin.partition).is_some_and(|next| *next > origin.offset) {
                transaction.offsets.insert(origin.partition.clone(), origin.offset);
                transaction.stopped.insert(origin.partition.clone(), (record, Error::data(error)));
                self.client.ask(self.plan.offsets.store(&origin.partition, origin.offset, &[])).await?;
            }
        }
        Ok(())
    }

    async fn wait_for_replicas(&mut self) -> Result<()> {
        let (wanted, limit) = self.plan.replicas;
        if wanted == 0 {
            return Ok(());
        }
        let mut commands = Pipeline::new();
        commands.add_command(cmd("WAIT")).arg(wanted).arg(limit.as_millis() as u64);
        match self.client.ask_all(&commands, limit).await?.pop() {
            Some(Value::Int(count)) if count >= wanted => Ok(()),
            _ => Err(Error::retriable(format_args!(
                "Fewer than {wanted} replicas of Redis have confirmed the batch."
            ))),
        }
    }
}

/// Turns each write to a key of another type into an error. `types` has Redis' answer for each key.
fn check_types(writes: &mut [Result<Write>], mut types: BTreeMap<Vec<u8>, Option<String>>) {
    for outcome in writes {
        let Ok(write) = outcome else { continue };
        match (write.key_type, types.get(&write.key).and_then(Option::as_deref)) {
            // A tombstone deletes the key, whatever its type.
            (None, _) => drop(types.remove(&write.key)),
            (Some(needed), Some(found)) if found != needed && found != "none" => {
                let message = format!(
                    "The record's key in Redis holds a {found}, not a {needed}. Delete it, or change redis.keyspace."
                );
                *outcome = Err(Error::data(message));
            }
            _ => {}
        }
    }
}
