//! The source's task. It runs one query at a time, for the table that has waited longest.

use std::time::Duration;

use connect_api::{Config, Error, Health, Record, Result, SourceContext, SourceRecord, SourceTask};
use tokio::time::{Instant, sleep_until};

use super::reader::{Reader, Round};
use super::settings::Settings;
use crate::database::{Connection, Purpose};
use crate::keys;

const WAIT_MAX: Duration = Duration::from_millis(500);

pub struct Task {
    settings: Settings,
    health: Health,
    /// The first is being read, or is the next.
    readers: Vec<Reader>,
    connection: Option<Connection>,
    round: Option<Round>,
    /// An error that waits until the rows before it are handed out.
    error: Option<Error>,
    failed_connects: i64,
    failed_queries: i64,
}

impl SourceTask for Task {
    async fn start(config: Config, context: SourceContext) -> Result<Task> {
        let settings = Settings::new(&config)?;
        for warning in settings.address.warnings() {
            context.health().note(warning);
        }
        let tables = match settings.query {
            Some(_) => vec![None],
            None => super::tables_of_task(&config).into_iter().map(Some).collect(),
        };
        let mut readers = Vec::new();
        for table in tables {
            readers.push(Reader::new(&settings, table, &context).await?);
        }
        Ok(Task {
            settings,
            health: context.health().clone(),
            readers,
            connection: None,
            round: None,
            error: None,
            failed_connects: 0,
            failed_queries: 0,
        })
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        self.error.take().map_or(Ok(()), Err)?;
        let mut records = Vec::new();
        if self.round.is_none() && !self.wait_until_due().await {
            return Ok(records);
        }
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.connect().await?,
        };
        self.error =
            self.read(connection, &mut records).await.err().map(|error| self.after_query_error(error));
        Ok(records)
    }

    fn row_hash(&self, record: &Record) -> Option<u32> {
        self.readers.first()?.row_key.hash(record)
    }

    async fn stop(&mut self) {
        if let Some(connection) = self.connection.take().filter(|_| self.round.is_none()) {
            connection.close().await;
        }
    }
}

impl Task {
    async fn wait_until_due(&mut self) -> bool {
        self.readers.sort_by_key(|reader| reader.due);
        let (limit, due) = (Instant::now() + WAIT_MAX, self.readers.first().map(|reader| reader.due));
        sleep_until(due.map_or(limit, |due| due.min(limit))).await;
        due.is_some_and(|due| due <= limit)
    }

    async fn connect(&mut self) -> Result<Connection> {
        let config = &self.settings.config;
        match open(&self.settings).await {
            Ok(connection) => {
                self.failed_connects = 0;
                Ok(connection)
            }
            Err(error) if error.is_retriable() => {
                // The polls until the next attempt succeed, so the worker alone would take the outage for over.
                self.health.retrying(&error);
                self.failed_connects += 1;
                let next = Instant::now() + keys::duration(config, "connection.backoff.ms");
                self.readers.iter_mut().for_each(|reader| reader.due = reader.due.max(next));
                Err(if self.failed_connects < config.integer("connection.attempts") {
                    error
                } else {
                    Error::failed(error)
                })
            }
            Err(error) => Err(error),
        }
    }

    /// Keeps the connection and the round only if all goes well.
    async fn read(&mut self, mut connection: Connection, records: &mut Vec<SourceRecord>) -> Result<()> {
        let Some(reader) = self.readers.first_mut() else { return Ok(()) };
        if self.round.is_none() && !reader.audit(&self.settings, &mut connection).await? {
            connection = open(&self.settings).await?;
        }
        let round = match self.round.take() {
            Some(round) => Some(round),
            None => reader.begin(&self.settings, &mut connection, records).await?,
        };
        if let Some(mut round) = round
            && reader.read(&self.settings, &mut round, &mut connection, records).await?
        {
            self.round = Some(round);
        } else {
            reader.schedule(&self.settings);
            self.failed_queries = 0;
        }
        self.connection = Some(connection);
        match self.readers.iter().find_map(Reader::stall) {
            Some(stall) => self.health.retrying(stall),
            None => self.health.recovered(),
        }
        Ok(())
    }

    fn after_query_error(&mut self, error: Error) -> Error {
        self.failed_queries += 1;
        // A table whose query always times out must not keep the other tables waiting.
        if let Some(reader) = self.readers.first_mut() {
            reader.due = Instant::now();
        }
        let error = match self.readers.first().and_then(|reader| reader.table.as_ref()) {
            Some(table) => error.context(format_args!("Cannot read the table {table}")),
            None => error.context("Cannot run the query"),
        };
        if error.is_retriable() {
            self.health.retrying(&error);
        }
        let retries = self.settings.config.integer("query.retry.attempts");
        if error.is_retriable() && (0..self.failed_queries).contains(&retries) {
            Error::failed(error)
        } else {
            error
        }
    }
}

async fn open(settings: &Settings) -> Result<Connection> {
    let mut connection = Connection::open(&settings.address, Purpose::Read).await?;
    let level = settings.config.string("transaction.isolation.mode").to_ascii_uppercase().replace('_', " ");
    if level != "DEFAULT" {
        connection.set_isolation(&level).await?;
    }
    Ok(connection)
}
