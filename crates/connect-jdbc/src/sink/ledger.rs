//! Keeps the sink's offsets in a table of the database, in the transactions of the rows.
//!
//! A transaction first locks the row of each of its partitions, and skips the records before the stored offset. So
//! neither a restart, nor a commit whose answer was lost, nor a task that has lost its partition writes a record twice.
//! A refused record has a row too: after a crash it must be reported again, and not be taken as written.

use std::collections::{BTreeMap, BTreeSet};

use connect_api::{Error, Result, SinkOffsetChanges, SinkRecord, TopicPartition};

use super::ddl::Ddl;
use super::settings::Settings;
use crate::database::{Connection, Dialect, Purpose, Script};

const KEY: [&str; 4] = ["connector", "topic", "kafka_partition", "refused_offset"];
/// The `refused_offset` of the row that has a partition's `next_offset`.
const POSITION: i64 = -1;

#[derive(PartialEq)]
pub enum Fate {
    New,
    Written,
    Refused,
}

/// A partition of the open transaction.
struct Span {
    first: i64,
    end: i64,
    stored: i64,
    refused: BTreeSet<i64>,
}

pub struct Ledger {
    dialect: Dialect,
    table: String,
    connector: String,
    spans: BTreeMap<TopicPartition, Span>,
}

impl Ledger {
    /// `None` if the configuration names no table.
    pub async fn open(settings: &Settings, connection: &mut Connection) -> Result<Option<Ledger>> {
        let Some(name) = crate::keys::text(&settings.config, "offsets.table.name") else { return Ok(None) };
        let (dialect, name) = (settings.dialect, settings.table_name(name));
        let text = if dialect == Dialect::MySql { "varchar(255) COLLATE utf8mb4_bin" } else { "text" };
        let definition = format!(
            "connector {text}, topic {text}, kafka_partition integer, refused_offset bigint, next_offset bigint NOT NULL, \
             PRIMARY KEY ({})",
            KEY.join(", ")
        );
        Ddl { settings, connection, name: &name }.create_once(&definition).await?;
        let connector = dialect.text(settings.config.originals().get("name").map_or("", String::as_str));
        Ok(Some(Ledger { dialect, table: name.quoted(dialect), connector, spans: BTreeMap::new() }))
    }

    /// Locks the partitions of the records, and reads how far they are written.
    pub async fn lock(&mut self, connection: &mut Connection, records: &[SinkRecord]) -> Result<()> {
        self.spans.clear();
        for run in records.chunk_by(|one, other| one.origin.partition == other.origin.partition) {
            let (Some(first), Some(last)) = (run.first(), run.last()) else { continue };
            let new = Span { first: first.origin.offset, end: 0, stored: 0, refused: BTreeSet::new() };
            self.spans.entry(first.origin.partition.clone()).or_insert(new).end = last.origin.offset + 1;
        }
        let (mut script, mut conditions) = (Script::new(self.dialect), vec!["1 = 0".to_owned()]);
        for (partition, span) in &self.spans {
            script.statement(&self.upsert(partition, POSITION, 0, "refused_offset"));
            let (place, first, last) = (self.place(partition), span.first, span.end - 1);
            conditions.push(format!(
                "({place} AND (refused_offset = {POSITION} OR refused_offset BETWEEN {first} AND {last}))"
            ));
        }
        connection.run(&script).await?;
        for some in conditions.chunks(200) {
            let query = format!(
                "SELECT topic, kafka_partition, refused_offset, next_offset FROM {} WHERE {}",
                self.table,
                some.join(" OR ")
            );
            for row in connection.texts(&query).await? {
                self.note(&row).ok_or_else(|| {
                    Error::failed("the table of offsets has a row that the sink did not write")
                })?;
            }
        }
        Ok(())
    }

    pub fn fate(&self, record: &SinkRecord) -> Fate {
        match self.spans.get(&record.origin.partition) {
            Some(span) if span.refused.contains(&record.origin.offset) => Fate::Refused,
            Some(span) if record.origin.offset < span.stored => Fate::Written,
            _ => Fate::New,
        }
    }

    pub async fn store(
        &self,
        connection: &mut Connection,
        refused: impl Iterator<Item = &SinkRecord>,
    ) -> Result<()> {
        let mut script = Script::new(self.dialect);
        for (partition, span) in &self.spans {
            if span.first < span.stored {
                tracing::info!(
                    "The database has {}-{} up to offset {}: skipping",
                    partition.topic,
                    partition.partition,
                    span.stored
                );
            }
            script.statement(&self.upsert(partition, POSITION, span.end.max(span.stored), "next_offset"));
        }
        for record in refused {
            script.statement(&self.upsert(&record.origin.partition, record.origin.offset, 0, "next_offset"));
        }
        connection.run(&script).await
    }

    fn note(&mut self, row: &[String]) -> Option<()> {
        let [topic, partition, refused, next] = row else { return None };
        let span = self
            .spans
            .get_mut(&TopicPartition { topic: topic.as_str().into(), partition: partition.parse().ok()? })?;
        match refused.parse().ok()? {
            POSITION => span.stored = next.parse().ok()?,
            offset => drop(span.refused.insert(offset)),
        }
        Some(())
    }

    fn upsert(&self, partition: &TopicPartition, refused: i64, next: i64, updated: &str) -> String {
        let (topic, conflict) =
            (self.dialect.text(&partition.topic), self.dialect.on_conflict(&KEY, &[updated]));
        format!(
            "INSERT INTO {} VALUES ({}, {topic}, {}, {refused}, {next}){conflict}",
            self.table, self.connector, partition.partition
        )
    }

    fn place(&self, partition: &TopicPartition) -> String {
        let topic = self.dialect.text(&partition.topic);
        format!(
            "connector = {} AND topic = {topic} AND kafka_partition = {}",
            self.connector, partition.partition
        )
    }
}

/// A user has changed the offsets of these partitions, so their records may be written again.
pub async fn forget(settings: &Settings, offsets: &SinkOffsetChanges) -> Result<()> {
    if crate::keys::text(&settings.config, "offsets.table.name").is_none() {
        return Ok(());
    }
    let mut connection = Connection::open(&settings.address, Purpose::Write).await?;
    if let Some(ledger) = Ledger::open(settings, &mut connection).await? {
        for partition in offsets.keys() {
            connection
                .execute(&format!("DELETE FROM {} WHERE {}", ledger.table, ledger.place(partition)))
                .await?;
        }
    }
    connection.close().await;
    Ok(())
}
