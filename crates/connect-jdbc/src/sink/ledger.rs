//! Keeps the sink's offsets in a table of the database, in the transactions of the rows.
//!
//! A transaction first locks the row of each of its partitions, and skips the records before the stored offset. So
//! neither a restart, nor a commit whose answer was lost, nor a task that has lost its partition writes a record twice.
//! A refused record has a row too: after a crash it must be reported again, and not be taken as written.
//! A record with a known offset that is newer than all known records shows that its topic was recreated.

use std::collections::{BTreeMap, BTreeSet};

use connect_api::{Error, Result, SinkOffsetChanges, SinkRecord, TopicPartition};

use super::ddl::Ddl;
use super::settings::Settings;
use crate::database::{Connection, Dialect, Purpose, Script};

const KEY: [&str; 4] = ["connector", "topic", "kafka_partition", "refused_offset"];
/// The `refused_offset` of the row that has a partition's `next_offset`.
const POSITION: i64 = -1;
/// These rows have the greatest timestamp of the partition's records, and the offset up to which that holds. A worker
/// of an older release moves only the position.
const NEWEST: i64 = -2;
const NEWEST_END: i64 = -3;

#[derive(PartialEq)]
pub enum Fate {
    New,
    Written,
    Refused,
}

/// A partition of the open transaction.
#[derive(Default)]
struct Span {
    first: i64,
    end: i64,
    stored: i64,
    newest_ms: i64,
    newest_end: i64,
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
            let new = Span { first: first.origin.offset, ..Span::default() };
            self.spans.entry(first.origin.partition.clone()).or_insert(new).end = last.origin.offset + 1;
        }
        let (mut script, mut conditions) = (Script::new(self.dialect), vec!["1 = 0".to_owned()]);
        for (partition, span) in &self.spans {
            script.statement(&self.upsert(partition, &[(POSITION, 0)], "refused_offset"));
            let (place, first, last) = (self.place(partition), span.first, span.end - 1);
            conditions.push(format!(
                "({place} AND (refused_offset < 0 OR refused_offset BETWEEN {first} AND {last}))"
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
        self.check_timestamps(connection, records).await
    }

    /// Forgets the partitions of recreated topics, and notes the timestamps of the records.
    async fn check_timestamps(&mut self, connection: &mut Connection, records: &[SinkRecord]) -> Result<()> {
        for run in records.chunk_by(|one, other| one.origin.partition == other.origin.partition) {
            let partition = &run[0].origin.partition;
            let deletion = self.deletion(partition);
            let Some(span) = self.spans.get_mut(partition) else { continue };
            let mut known = run.iter().take_while(|record| record.origin.offset < span.newest_end);
            if known.any(|record| record.record.timestamp > Some(span.newest_ms)) {
                tracing::warn!(
                    "The topic {} was recreated: forgetting the offset of its partition {}",
                    partition.topic,
                    partition.partition
                );
                *span = Span { first: span.first, end: span.end, ..Span::default() };
                connection.execute(&deletion).await?;
            }
            span.newest_ms =
                run.iter().filter_map(|record| record.record.timestamp).fold(span.newest_ms, i64::max);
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
            let rows = [
                (POSITION, span.end.max(span.stored)),
                (NEWEST, span.newest_ms),
                (NEWEST_END, span.end.max(span.newest_end)),
            ];
            script.statement(&self.upsert(partition, &rows, "next_offset"));
        }
        for record in refused {
            script.statement(&self.upsert(
                &record.origin.partition,
                &[(record.origin.offset, 0)],
                "next_offset",
            ));
        }
        connection.run(&script).await.map(drop)
    }

    fn note(&mut self, row: &[String]) -> Option<()> {
        let [topic, partition, refused, next] = row else { return None };
        let span = self
            .spans
            .get_mut(&TopicPartition { topic: topic.as_str().into(), partition: partition.parse().ok()? })?;
        match refused.parse().ok()? {
            POSITION => span.stored = next.parse().ok()?,
            NEWEST => span.newest_ms = next.parse().ok()?,
            NEWEST_END => span.newest_end = next.parse().ok()?,
            offset => drop(span.refused.insert(offset)),
        }
        Some(())
    }

    /// Each row is a `refused_offset` and a `next_offset`.
    fn upsert(&self, partition: &TopicPartition, rows: &[(i64, i64)], updated: &str) -> String {
        let key =
            format!("{}, {}, {}", self.connector, self.dialect.text(&partition.topic), partition.partition);
        let rows: Vec<String> =
            rows.iter().map(|(refused, next)| format!("({key}, {refused}, {next})")).collect();
        format!(
            "INSERT INTO {} VALUES {}{}",
            self.table,
            rows.join(","),
            self.dialect.on_conflict(&KEY, &[updated])
        )
    }

    fn deletion(&self, partition: &TopicPartition) -> String {
        format!("DELETE FROM {} WHERE {}", self.table, self.place(partition))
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
            connection.execute(&ledger.deletion(partition)).await?;
        }
    }
    connection.close().await;
    Ok(())
}
