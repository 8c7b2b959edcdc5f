//! The steps of incremental snapshots: applying signals, reading chunks, and closing windows.

use std::rc::Rc;

use connect_api::{Error, ErrorKind, JsonMap, Loss, Result, Value};
use tracing::info;

use super::progress::{Job, Progress, Range};
use super::signal::Signal;
use super::topic::SignalTopic;
use super::window::Window;
use super::{Chunk, ChunkQuery, Chunks};
use crate::collisions::TopicOwners;
use crate::envelope::{new_id, now_ns};
use crate::logical::zoned_timestamp_text;
use crate::notification::Notification;
use crate::settings::{choice, count};
use crate::{Change, Consent, Coverage, Row, Settings, Table, TableId, is_refusal};

const OPEN: &str = "snapshot-window-open";
const CLOSE: &str = "snapshot-window-close";

pub(crate) struct Incremental {
    /// The notifications that the emitter has not yet sent.
    pub notifications: Vec<Notification>,
    /// The gaps that a snapshot closes.
    pub coverage: Coverage,
    settings: Rc<Settings>,
    owners: TopicOwners,
    progress: Progress,
    window: Option<Window>,
    /// The rows of the current table that this task has read.
    rows_read: usize,
    reads_topic: bool,
    topic: Option<SignalTopic>,
}

impl Incremental {
    pub fn new(settings: Rc<Settings>, stored: &JsonMap) -> Incremental {
        Incremental {
            notifications: Vec::new(),
            coverage: Coverage::new(settings.clone(), stored),
            owners: TopicOwners::default(),
            progress: Progress::read(stored),
            window: None,
            rows_read: 0,
            reads_topic: settings.has_channel("signal", "kafka"),
            topic: None,
            settings,
        }
    }

    /// The members for the offset.
    pub fn stored(&self) -> JsonMap {
        self.progress.write()
    }

    pub fn tables_left(&self) -> usize {
        self.progress.jobs.len()
    }

    pub fn has_work(&self) -> bool {
        let must_open_topic = self.reads_topic && self.topic.is_none();
        must_open_topic
            || self.has_signals()
            || self.next_job().is_some()
            || self.coverage.wants_samples()
            || self.next_missing().is_some()
    }

    /// Refuses a table whose topic has the records of another one, or records with another key.
    pub fn claim_topic(&mut self, table: &Table) -> Result<()> {
        self.owners.claim(&self.settings, table, &mut self.coverage)?;
        self.coverage.claim(table)
    }

    pub fn has_signals(&self) -> bool {
        !self.progress.signals.is_empty()
            || self.topic.as_ref().is_some_and(|topic| !topic.signals.is_empty())
    }

    /// Looks at a change from the log. Returns true if it is the window's close watermark.
    pub fn on_change(&mut self, table: &Table, change: &Change) -> bool {
        if let Some(window) = self.window.as_mut().filter(|window| window.table.id() == table.id()) {
            window.on_change(&self.settings, table, change);
        }
        if let Change::Create(row) = change {
            self.coverage.on_insert(table.definition(), row);
        }
        let (Change::Create(row) | Change::Delete(row)) = change else { return false };
        if self.settings.signal_table.as_ref() != Some(table.id()) {
            return false;
        }
        let [id, kind, data] =
            [0, 1, 2].map(|index| row.get(index).and_then(Value::as_str).unwrap_or_default());
        let is_insert = matches!(change, Change::Create(_));
        if is_insert && ![OPEN, CLOSE].contains(&kind) && self.settings.has_channel("signal", "source") {
            match Signal::new(id, kind, data) {
                Ok(signal) => self.progress.signals.push_back(signal),
                Err(error) => self.warn_of_signal(id, &error),
            }
        }
        let window_id = id.strip_suffix(if is_insert { "-close" } else { "-open" });
        self.window.as_ref().is_some_and(|window| Some(&*window.id) == window_id)
    }

    /// Applies the waiting signals, and reads the next chunk unless a window is open.
    pub async fn step(&mut self, database: &mut impl Chunks) -> Result<()> {
        self.coverage.take_samples(database).await?;
        self.receive_from_topic()?;
        while let Some(signal) = self.progress.signals.front().cloned() {
            match self.apply(&signal, database).await {
                Err(error) if error.is_retriable() => return Err(error),
                Err(error) => self.warn_of_signal(&signal.id, &error),
                Ok(()) => {}
            }
            self.progress.signals.pop_front();
        }
        self.start_missing(database).await?;
        let Some(job) = self.next_job().cloned() else { return Ok(()) };
        match self.read(&job, database).await {
            Ok(Some(window)) => self.window = Some(window),
            Ok(None) => self.finish_table(Ok(())),
            Err(error) if error.is_retriable() || is_refusal(&error) => return Err(error),
            Err(error) if self.closes_gap(&job) => self.give_up(&job.table, error, database).await?,
            Err(error) => self.finish_table(Err(error)),
        }
        Ok(())
    }

    /// Such tables are queued one at a time, because each record's offset repeats the queue.
    fn next_missing(&self) -> Option<&TableId> {
        if self.progress.jobs.is_empty() { self.coverage.next_missing() } else { None }
    }

    async fn start_missing(&mut self, database: &mut impl Chunks) -> Result<()> {
        let Some(table) = self.next_missing().cloned() else { return Ok(()) };
        if !database.is_streamed(&table).await? {
            self.coverage.clear(&table);
            return Ok(());
        }
        if self.settings.routes_outbox() {
            return self
                .give_up(&table, Error::data("an outbox may have deleted its messages"), database)
                .await;
        }
        if self.settings.snapshot.select_override(&table).is_some() {
            return self
                .give_up(&table, Error::data("it would ignore the table's own SELECT"), database)
                .await;
        }
        if database.is_filtered(&table).await? {
            let leak = Error::data("it would also send the rows or columns that the publication leaves out");
            return self.give_up(&table, leak, database).await;
        }
        info!(
            "An incremental snapshot of {table} starts: {}.",
            self.coverage.cause(&table).unwrap_or_default()
        );
        self.progress.jobs.push_back(Job { table, condition: None, surrogate_key: None });
        self.progress.signal_id = new_id();
        self.notify("STARTED", Vec::new());
        Ok(())
    }

    fn closes_gap(&self, job: &Job) -> bool {
        job.condition.is_none() && job.surrogate_key.is_none() && self.coverage.cause(&job.table).is_some()
    }

    /// Fails the task because the rows that the topic lacks cannot be read, unless the table is gone.
    async fn give_up(&mut self, table: &TableId, error: Error, database: &mut impl Chunks) -> Result<()> {
        if database.is_streamed(table).await? {
            let cause = self.coverage.cause(table).unwrap_or_default();
            let checked = self.settings.check(
                Consent::Listed(Loss::MissingRows),
                format_args!(
                    "The topic of {table} lacks existing rows or their current values: {cause}. An incremental \
                     snapshot cannot read them: {}",
                    error.message().trim_end_matches('.')
                ),
                "remove that cause, or delete the offsets to take a new snapshot",
            );
            // The error of a query may pass, as during DDL, and the next run finds the gap again.
            checked.map_err(|refusal| {
                if error.kind() == ErrorKind::Data { refusal } else { Error::failed(refusal) }
            })?;
        }
        self.coverage.clear(table);
        self.progress.range = None;
        self.rows_read = 0;
        self.notify("ABORTED", Vec::new());
        self.progress.jobs.pop_front();
        Ok(())
    }

    /// The rows to write. The progress counts them as written.
    pub fn close_window(&mut self) -> Option<(Table, Vec<Row>)> {
        let mut window = self.window.take()?;
        match (window.next.take(), &mut self.progress.range) {
            (Some(next), Some(range)) => {
                let details = vec![
                    ("current_collection_in_progress", window.table.id().to_string()),
                    ("maximum_key", range.until.join(",")),
                    ("last_processed_key", next.join(",")),
                ];
                range.after = Some(next);
                self.notify("IN_PROGRESS", details);
            }
            _ => self.finish_table(Ok(())),
        }
        Some(window.into_rows())
    }

    fn warn_of_signal(&self, id: &str, error: &Error) {
        self.settings
            .health()
            .count_incident("signal", format_args!("The signal {id:?} is ignored. {error}"));
    }

    fn receive_from_topic(&mut self) -> Result<()> {
        if self.reads_topic && self.topic.is_none() {
            self.topic = Some(SignalTopic::start(&self.settings, self.progress.topic_offset)?);
        }
        while let Some((signal, next_offset)) =
            self.topic.as_mut().and_then(|topic| topic.signals.try_recv().ok())
        {
            self.progress.signals.push_back(signal);
            self.progress.topic_offset = Some(next_offset);
        }
        Ok(())
    }

    fn notify(&mut self, kind: &'static str, mut details: Vec<(&'static str, String)>) {
        let tables: Vec<String> = self.progress.jobs.iter().map(|job| job.table.to_string()).collect();
        if !tables.is_empty() {
            details.push(("data_collections", tables.join(",")));
        }
        let id = Some(self.progress.signal_id.clone()).filter(|id| !id.is_empty()).unwrap_or_else(new_id);
        self.notifications.push(Notification { id, subject: "Incremental Snapshot", kind, details });
    }

    fn pause(&mut self, pauses: bool) {
        if !self.progress.jobs.is_empty() && self.progress.is_paused != pauses {
            self.progress.is_paused = pauses;
            self.notify(if pauses { "PAUSED" } else { "RESUMED" }, Vec::new());
        }
    }

    fn next_job(&self) -> Option<&Job> {
        self.progress.jobs.front().filter(|_| self.window.is_none() && !self.progress.is_paused)
    }

    async fn apply(&mut self, signal: &Signal, database: &mut impl Chunks) -> Result<()> {
        match &*signal.kind {
            "execute-snapshot" => self.start(signal, database.tables().await?)?,
            "stop-snapshot" => self.stop(signal)?,
            "pause-snapshot" => self.pause(true),
            "resume-snapshot" => self.pause(false),
            "log" => info!("The signal {:?} says: {}", signal.id, signal.data["message"]),
            other => return Err(Error::data(format_args!("The type {other:?} is unknown."))),
        }
        Ok(())
    }

    fn start(&mut self, signal: &Signal, mut tables: Vec<TableId>) -> Result<()> {
        tables.retain(|table| {
            self.settings.captures(table) && self.settings.signal_table.as_ref() != Some(table)
        });
        let selected = signal.select(&tables)?;
        if selected.is_empty() {
            return Err(Error::data("Its data-collections name no captured table."));
        }
        for table in selected {
            let job = Job {
                table: table.clone(),
                condition: signal.condition(table),
                surrogate_key: signal.surrogate_key(),
            };
            // The first job may be half done, so it does not stand for a new request.
            if !self.progress.jobs.iter().skip(1).any(|waiting| *waiting == job) {
                info!("The signal {:?} asks for an incremental snapshot of {table}.", signal.id);
                self.progress.jobs.push_back(job);
            }
        }
        self.progress.signal_id.clone_from(&signal.id);
        self.notify("STARTED", Vec::new());
        Ok(())
    }

    fn stop(&mut self, signal: &Signal) -> Result<()> {
        let tables: Vec<TableId> = self.progress.jobs.iter().map(|job| job.table.clone()).collect();
        let stopped =
            if signal.names().is_empty() { tables.iter().collect() } else { signal.select(&tables)? };
        if tables.first().is_some_and(|current| stopped.contains(&current)) {
            (self.window, self.progress.range, self.rows_read) = (None, None, 0);
        }
        if !stopped.is_empty() {
            self.notify("ABORTED", Vec::new());
        }
        self.progress.jobs.retain(|job| !stopped.contains(&&job.table));
        self.progress.is_paused &= !self.progress.jobs.is_empty();
        for table in stopped {
            info!("The incremental snapshot of {table} is stopped.");
            self.coverage.on_stop(table);
        }
        Ok(())
    }

    fn finish_table(&mut self, result: Result<()>) {
        let Some(job) = self.progress.jobs.front() else { return };
        if result.is_ok() && job.condition.is_none() {
            self.coverage.on_last_chunk(&job.table);
        }
        let table = job.table.to_string();
        let status = match (&result, self.progress.range.take()) {
            (Ok(()), None) if self.rows_read == 0 => "EMPTY",
            (Ok(()), _) => "SUCCEEDED",
            (Err(_), _) => "SQL_EXCEPTION",
        };
        if result.is_ok() {
            info!("The incremental snapshot of {table} is complete.");
        }
        let key = format!("snapshot of {table}");
        match result {
            Ok(()) => self.settings.health().clear_warning(&key),
            Err(error) => {
                let warning = format_args!("The incremental snapshot of {table} has failed. {error}");
                self.settings.health().count_incident(&key, warning);
            }
        }
        let rows = std::mem::take(&mut self.rows_read).to_string();
        self.notify(
            "TABLE_SCAN_COMPLETED",
            vec![("scanned_collection", table), ("total_rows_scanned", rows), ("status", status.to_owned())],
        );
        self.progress.jobs.pop_front();
        if self.progress.jobs.is_empty() {
            self.progress.is_paused = false;
            self.notify("COMPLETED", Vec::new());
        }
    }

    /// The next chunk, or `None` if the table is empty.
    async fn read(&mut self, job: &Job, database: &mut impl Chunks) -> Result<Option<Window>> {
        let definition = database.describe(&job.table).await?.filter(|_| self.settings.captures(&job.table));
        let table = Table::new(
            &self.settings,
            definition.ok_or_else(|| Error::data("The table no longer exists or is not captured."))?,
        )?;
        let (key, identity) = match keys(&table, job) {
            // Without a key, a row that has a record already would be in the topic twice.
            Err(error)
                if self.coverage.is_late(&job.table) && !self.coverage.may_have_records(&job.table) =>
            {
                return self.read_whole(table, error, database).await.map(Some);
            }
            keys => keys?,
        };
        let columns: Vec<String> =
            key.iter().map(|index| table.definition().columns[*index].name.clone()).collect();
        let limit = count(&self.settings.config, "incremental.snapshot.chunk.size");
        let condition = job.condition.as_deref();
        // The connector writes into the database only for a snapshot that the user has asked for.
        let is_read_only =
            self.settings.read_only || self.settings.signal_table.is_none() || self.closes_gap(job);
        let query =
            ChunkQuery { key: &key, condition, is_read_only, ..ChunkQuery::new(table.definition(), limit) };
        if self.progress.range.as_ref().is_none_or(|range| range.columns != columns) {
            self.coverage.on_first_chunk(&job.table);
            self.progress.range =
                database.greatest_key(&query).await?.map(|until| Range { columns, after: None, until });
        }
        if self.progress.range.is_none() && !query.may_have_null_keys() {
            return Ok(None);
        }
        let id = new_id();
        self.claim_topic(&table)?;
        if !is_read_only {
            self.write_watermark(database, &id, true).await?;
        }
        let chunk = match &self.progress.range {
            Some(range) => {
                ChunkQuery { after: range.after.as_deref(), until: Some(&range.until), ..query }
                    .read(database)
                    .await?
            }
            None => Chunk { rows: query.read_null_keys(database).await?, last_key: None },
        };
        if !is_read_only {
            self.write_watermark(database, &id, false).await?;
        }
        self.rows_read += chunk.rows.len();
        Ok(Some(Window::new(id, table, identity, chunk)))
    }

    /// A table without a key as a single chunk. One that is too large fails with `keyless`.
    async fn read_whole(
        &mut self,
        table: Table,
        keyless: Error,
        database: &mut impl Chunks,
    ) -> Result<Window> {
        self.coverage.on_first_chunk(table.id());
        let limit = count(&self.settings.config, "incremental.snapshot.chunk.size");
        let query = ChunkQuery { is_read_only: true, ..ChunkQuery::new(table.definition(), limit) };
        let rows = match query.read_all(database).await {
            Err(error) if error.kind() == ErrorKind::Data => return Err(keyless),
            rows => rows?,
        };
        self.claim_topic(&table)?;
        self.rows_read += rows.len();
        Ok(Window::new(new_id(), table, Vec::new(), Chunk { rows, last_key: None }))
    }

    async fn write_watermark(&self, database: &mut impl Chunks, id: &str, opens: bool) -> Result<()> {
        let Some(table) = &self.settings.signal_table else { return Ok(()) };
        let (word, kind) = if opens { ("open", OPEN) } else { ("close", CLOSE) };
        if !opens
            && choice(&self.settings.config, "incremental.snapshot.watermarking.strategy") == "insert_delete"
        {
            return database.delete_signal(table, &format!("{id}-open")).await;
        }
        let data =
            format!("{{\"{word}WindowTimestamp\": \"{}\"}}", zoned_timestamp_text(now_ns() / 1000, None));
        database.insert_signal(table, [&format!("{id}-{word}"), kind, &data]).await
    }
}

/// The columns that order the chunks, and those that identify a row.
fn keys(table: &Table, job: &Job) -> Result<(Vec<usize>, Vec<usize>)> {
    let primary = Some(table.definition().primary_key_indexes()).filter(|key| !key.is_empty());
    let own = primary.or(Some(table.key_columns()).filter(|key| !key.is_empty()));
    let order = match &job.surrogate_key {
        Some(name) => table.definition().index_of(name).map(|index| vec![index]),
        None => own.clone(),
    };
    let order = order.ok_or_else(|| {
        Error::data("It needs a primary key, message.key.columns, or a signal with a surrogate-key.")
    })?;
    Ok((order.clone(), own.unwrap_or(order)))
}
