//! Keeps the sink's offsets in a table of the database, in the transactions of the rows.
//!
//! A transaction first locks the row of each of its partitions, and skips the records before the stored offset. So
//! neither a restart, nor a commit whose answer was lost, nor a task that has lost its partition writes a record twice.
//! A refused record has a row too: after a crash it must be reported again, and not be taken as written.
//!
//! The stored offset is void if the topic has another id, or if a record with a known offset is newer than all known
//! records. In the default table it is also void if the group is behind a commit of its own: a user has reset it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use connect_api::{Error, Result, SinkContext, SinkOffsetChanges, SinkOffsets, SinkRecord, TopicPartition};
use md5::{Digest, Md5};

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
/// This row has a hash of the topic's id, or 0 if that is unknown.
const TOPIC_HASH: i64 = -4;
/// This row has an offset that the group has committed.
const COMMITTED: i64 = -5;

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
    topic_hash: i64,
    committed: i64,
    refused: BTreeSet<i64>,
}

pub struct Ledger {
    dialect: Dialect,
    table: String,
    connector: String,
    /// What tells two connectors with one name apart. It is hashed with a topic's id.
    scope: String,
    topic_hashes: BTreeMap<Arc<str>, i64>,
    spans: BTreeMap<TopicPartition, Span>,
}

impl Ledger {
    /// `None` if the sink needs no table, or may not use the default one.
    pub async fn open(settings: &Settings, connection: &mut Connection) -> Result<Option<Ledger>> {
        let Some(name) = &settings.offsets_table else { return Ok(None) };
        if !settings.has_default_ledger() {
            return Ledger::create(settings, connection, name).await.map(Some);
        }
        let opening = async {
            if let Some(ban) = settings.ban_on_tables()
                && connection.table(&settings.table_name(name)).await?.is_none()
            {
                return Err(Error::config(format_args!("it is missing, and the sink has {ban}")));
            }
            let ledger = Ledger::create(settings, connection, name).await?;
            ledger.check_rights(connection).await.map(|()| ledger)
        };
        match opening.await {
            Ok(ledger) => {
                settings.health.clear_warning("offsets table");
                Ok(Some(ledger))
            }
            Err(error) if error.is_retriable() => Err(error),
            // Only a crash would repeat rows, so the task goes on.
            Err(error) => {
                let warning = format!(
                    "A crash can repeat the last rows, because the sink cannot use the table {name}: {error}. Let it \
                     create that table, or name another in offsets.table.name. To accept repeats, set that key to \
                     the empty text."
                );
                settings.health.warn("offsets table", warning);
                Ok(None)
            }
        }
    }

    async fn create(settings: &Settings, connection: &mut Connection, name: &str) -> Result<Ledger> {
        let dialect = settings.dialect;
        let name = settings.table_name(name);
        let text = if dialect == Dialect::MySql { "varchar(255) COLLATE utf8mb4_bin" } else { "text" };
        let definition = format!(
            "connector {text}, topic {text}, kafka_partition integer, refused_offset bigint, next_offset bigint NOT NULL, \
             PRIMARY KEY ({})",
            KEY.join(", ")
        );
        Ddl { settings, connection, name: &name }.create_once(&definition).await?;
        let original = |key: &str| settings.config.originals().get(key).map_or("", String::as_str);
        let mut scope = String::new();
        if settings.has_default_ledger() {
            scope = format!("{} {}", original("consumer.override.group.id"), settings.table_format);
        }
        Ok(Ledger {
            dialect,
            table: name.quoted(dialect),
            connector: dialect.text(original("name")),
            scope,
            topic_hashes: BTreeMap::new(),
            spans: BTreeMap::new(),
        })
    }

    /// The sink of another user may have created the table.
    async fn check_rights(&self, connection: &mut Connection) -> Result<()> {
        let table = &self.table;
        let mut script = Script::new(self.dialect);
        script.statement(&format!("INSERT INTO {table} SELECT * FROM {table} WHERE 1 = 0"));
        script.statement(&format!("UPDATE {table} SET next_offset = 0 WHERE 1 = 0"));
        script.statement(&format!("DELETE FROM {table} WHERE 1 = 0"));
        connection.run(&script).await.map(drop)
    }

    /// Locks the partitions of the records, and reads how far they are written.
    pub async fn lock(
        &mut self,
        connection: &mut Connection,
        records: &[SinkRecord],
        context: &SinkContext,
    ) -> Result<()> {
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
        self.find_topic_hashes(context).await?;
        let is_rewound = self.spans.values().any(|span| span.first < span.committed);
        let committed = if is_rewound { context.committed_offsets().await? } else { SinkOffsets::new() };
        self.forget_void_offsets(connection, records, &committed).await
    }

    /// Asks the brokers again whenever records would be skipped, because the topic may just have been recreated.
    async fn find_topic_hashes(&mut self, context: &SinkContext) -> Result<()> {
        let mut topics = BTreeSet::new();
        for (TopicPartition { topic, .. }, span) in &self.spans {
            if span.first < span.stored || !self.topic_hashes.contains_key(topic) {
                topics.insert(topic.clone());
            }
        }
        for topic in topics {
            let identity = context.topic_id(&topic).await?.unwrap_or_default() + &self.scope;
            let digest = Md5::digest(&identity);
            let hash = if identity.is_empty() {
                0
            } else {
                i64::from_be_bytes(std::array::from_fn(|at| digest[at]))
            };
            self.topic_hashes.insert(topic, hash);
        }
        Ok(())
    }

    /// Also notes the timestamps of the records.
    async fn forget_void_offsets(
        &mut self,
        connection: &mut Connection,
        records: &[SinkRecord],
        committed: &SinkOffsets,
    ) -> Result<()> {
        for run in records.chunk_by(|first, second| first.origin.partition == second.origin.partition) {
            let partition = &run[0].origin.partition;
            let deletion = self.deletion(partition);
            let Some(span) = self.spans.get_mut(partition) else { continue };
            let hash = self.topic_hashes.get(&partition.topic).copied().unwrap_or(0);
            let mut known = run.iter().take_while(|record| record.origin.offset < span.newest_end);
            let is_recreated = (hash != 0 && span.topic_hash != 0 && hash != span.topic_hash)
                || known.any(|record| record.record.timestamp > Some(span.newest_ms));
            // A task that has lost the partition is behind the commit too, but the group is not.
            let is_reset = span.first < span.committed
                && committed.get(partition).is_none_or(|offset| *offset < span.committed);
            if is_recreated || is_reset {
                let cause = if is_recreated { "The topic was recreated" } else { "The group was reset" };
                tracing::warn!("{cause}: forgetting the database's offset of {partition}");
                *span = Span { first: span.first, end: span.end, ..Span::default() };
                connection.execute(&deletion).await?;
            }
            span.topic_hash = hash;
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
                (TOPIC_HASH, span.topic_hash),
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

    /// No crash replays the records before these offsets, so the rows of the refused ones can go.
    pub async fn store_commits(&self, connection: &mut Connection, offsets: &SinkOffsets) -> Result<()> {
        if offsets.is_empty() {
            return Ok(());
        }
        let mut script = Script::new(self.dialect);
        for (partition, &offset) in offsets {
            script.statement(&self.upsert(partition, &[(COMMITTED, offset)], "next_offset"));
            let deletion = self.deletion(partition);
            script.statement(&format!("{deletion} AND refused_offset >= 0 AND refused_offset < {offset}"));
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
            TOPIC_HASH => span.topic_hash = next.parse().ok()?,
            COMMITTED => span.committed = next.parse().ok()?,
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
    if settings.offsets_table.is_none() {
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
