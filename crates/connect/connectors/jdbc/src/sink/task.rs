//! The sink's task. A `put` returns once its rows are committed, so nothing waits for a flush.

use std::rc::Rc;
use std::time::Duration;

use connect_api::{
    Config, Error, ErrorKind, Result, SinkContext, SinkOffsets, SinkRecord, SinkTask, TopicPartition,
};
use tokio::time::timeout;

use super::DEBEZIUM;
use super::collisions::Collisions;
use super::commits::Commits;
use super::settings::Settings;
use super::writer::Writer;
use crate::keys;

/// How often a task without records checks its connection, and how long it waits for the database then.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// A task that stops must not wait long for a database that is down.
const STORE_TIMEOUT: Duration = Duration::from_secs(2);

pub struct Task<const MAKER: usize>(Retrying);

impl<const MAKER: usize> SinkTask for Task<MAKER> {
    async fn start(config: Config, context: SinkContext) -> Result<Self> {
        let mut settings = Settings::new(&config, MAKER == DEBEZIUM)?;
        settings.health = context.health().clone();
        context.handle_placeholders();
        let settings = Rc::new(settings);
        for warning in settings.address.warnings() {
            context.health().note(warning);
        }
        // A wrong password shows at once. A server that is down is tried again.
        let writer = match Writer::open(settings.clone()).await {
            Ok(writer) => Some(writer),
            Err(error) if error.is_retriable() => {
                context.health().retrying(error);
                None
            }
            Err(error) => return Err(error),
        };
        Ok(Task(Retrying {
            settings,
            context,
            writer,
            collisions: Collisions::default(),
            commits: Commits::default(),
            failures: 0,
            failed_connects: 0,
            is_idle: true,
        }))
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        self.0.put(records).await
    }

    async fn pre_commit(&mut self, mut current: SinkOffsets) -> Result<SinkOffsets> {
        self.0.collisions.hold_back(&mut current);
        self.0.commits.before_commit(&current);
        Ok(current)
    }

    async fn close(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        self.0.collisions.forget(partitions);
        self.0.store_commits().await;
        self.0.commits.forget(partitions);
        Ok(())
    }

    fn tick_interval(&self) -> Option<Duration> {
        Some(CHECK_INTERVAL)
    }

    async fn tick(&mut self) -> Result<()> {
        self.0.collisions.check(self.0.is_idle, self.0.context.health())?;
        self.0.store_commits().await;
        self.0.check_if_idle().await;
        Ok(())
    }

    async fn stop(&mut self) {
        if let Some(writer) = self.0.writer.take() {
            writer.close().await;
        }
    }
}

struct Retrying {
    settings: Rc<Settings>,
    context: SinkContext,
    writer: Option<Writer>,
    collisions: Collisions,
    commits: Commits,
    failures: i64,
    failed_connects: i64,
    /// No `put` has come since the last check.
    is_idle: bool,
}

impl Retrying {
    /// This never fails the task: the next tick tries again.
    async fn store_commits(&mut self) {
        if !self.commits.has_new {
            return;
        }
        let storing = async {
            let mut writer = match self.writer.take() {
                Some(writer) => writer,
                None => Writer::open(self.settings.clone()).await?,
            };
            self.commits.store(&mut writer, &self.context).await?;
            self.writer = Some(writer);
            Ok::<_, Error>(())
        };
        if let Ok(Err(error)) = timeout(STORE_TIMEOUT, storing).await {
            tracing::warn!("Cannot store the group's offsets in the database: {error}");
        }
    }

    /// Shows an outage in the status before a record meets it. This never fails the task.
    async fn check_if_idle(&mut self) {
        let was_idle = std::mem::replace(&mut self.is_idle, true);
        if !was_idle || self.failures > 0 || self.failed_connects > 0 {
            return;
        }
        let writer = self.writer.take();
        let check = async {
            // The server may only have closed this connection.
            if let Some(mut writer) = writer
                && writer.ping().await.is_ok()
            {
                return Ok(writer);
            }
            Writer::open(self.settings.clone()).await
        };
        let health = self.context.health();
        match timeout(CHECK_INTERVAL, check).await {
            Ok(Ok(writer)) => {
                self.writer = Some(writer);
                health.recovered();
            }
            Ok(Err(error)) => health.retrying(error),
            Err(_) => health.retrying(format_args!("The database has not responded for {CHECK_INTERVAL:?}.")),
        }
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        self.is_idle = false;
        // From here on, the worker shows the errors.
        self.context.health().recovered();
        let mut writer = match self.writer.take() {
            Some(writer) => writer,
            None => {
                Writer::open(self.settings.clone()).await.map_err(|error| self.after_connect_error(error))?
            }
        };
        self.failed_connects = 0;
        writer
            .put(records, &self.context, &mut self.collisions)
            .await
            .map_err(|error| self.after_error(error))?;
        (self.writer, self.failures) = (Some(writer), 0);
        if self.settings.has_default_ledger() {
            self.commits.on_written(records);
        }
        self.collisions.check(false, self.context.health())
    }

    fn after_connect_error(&mut self, error: Error) -> Error {
        let (config, has_attempts) =
            (&self.settings.config, !self.settings.is_debezium && error.is_retriable());
        self.failed_connects += 1;
        if has_attempts && self.failed_connects < config.integer("connection.attempts") {
            self.context.retry_after(keys::duration(config, "connection.backoff.ms"));
            return error;
        }
        self.failed_connects = 0;
        self.after_error(error)
    }

    fn after_error(&mut self, error: Error) -> Error {
        self.failures += 1;
        let retries = match error.kind() {
            ErrorKind::Retriable => self.settings.retries,
            // A user may have changed the table, and the next writer looks at it again.
            ErrorKind::Failed => self.settings.retries.min(1),
            ErrorKind::Data | ErrorKind::Config => return error,
        };
        if self.failures > retries {
            return Error::failed(error);
        }
        self.context.retry_after(self.settings.retry_delay);
        Error::retriable(error)
    }
}
