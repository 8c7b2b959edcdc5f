//! The task. After a retriable error it closes its connections, and the next poll opens new ones at the position.
//!
//! ```text
//! start -> [catch up to the view] -> [snapshot] -> stream
//! ```

use std::rc::Rc;
use std::time::Duration;

use connect_api::{Config, Result, SourceContext, SourceRecord, SourceTask};
use tokio::time::{Instant, sleep_until};
use tracing::warn;

use crate::chunks::ChunkReader;
use crate::database::Database;
use crate::feed::Feed;
use crate::monitor::Monitor;
use crate::opening::{Opener, Session, Start};
use crate::position::Position;
use crate::setup::Setup;
use crate::slot;
use crate::stream::Stream;

/// The worker commits offsets and pauses only between polls, and an empty poll must leave time to read.
const POLL_LIMITS: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

pub struct PostgresTask {
    context: SourceContext,
    database: Database,
    opener: Opener,
    monitor: Monitor,
    start: Option<Start>,
    session: Option<Session>,
    /// The end of `snapshot.delay.ms` or `streaming.delay.ms`.
    resting_until: Instant,
    has_failed: bool,
}

impl SourceTask for PostgresTask {
    async fn start(config: Config, context: SourceContext) -> Result<PostgresTask> {
        let setup = Rc::new(Setup { health: context.health().clone(), ..Setup::new(config)? });
        for warning in setup.ignored() {
            setup.health.note(warning);
        }
        let mut task = PostgresTask {
            monitor: Monitor::new(&context.metrics, &setup.slot),
            context,
            database: Database::new(setup),
            opener: Opener::default(),
            start: None,
            session: None,
            resting_until: Instant::now(),
            has_failed: false,
        };
        // Users take a running task as the sign that the slot exists. The polls repeat what may succeed later.
        match task.decide().await {
            Err(error) if !error.is_retriable() => Err(error),
            _ => Ok(task),
        }
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        let outcome = self.work().await;
        if let Err(error) = &outcome {
            self.has_failed = !error.is_retriable();
            self.disconnect().await;
        }
        let Some(Start { feed, .. }) = &mut self.start else { return outcome.map(|()| Vec::new()) };
        feed.emitter.set_connected(self.session.is_some());
        feed.emitter.set_snapshot_running(feed.position.snapshot.is_some());
        outcome.map(|()| feed.take())
    }

    async fn committed(&mut self, positions: &[connect_api::Position]) -> Result<()> {
        let (Some(start), Some(last)) = (&mut self.start, positions.last()) else { return Ok(()) };
        let stored = Position::read(&last.offset)?;
        // An offset from before a failover or a restore must not move the new server's slot.
        if stored.timeline != start.feed.position.timeline || stored.needed() > start.feed.position.needed() {
            return Ok(());
        }
        start.stored = stored.needed();
        match self.session.as_mut().and_then(|session| session.stream.as_mut()) {
            Some(stream) => stream.confirm(start.stored).await,
            None => Ok(()),
        }
    }

    async fn stop(&mut self) {
        self.disconnect().await;
        let owns_slot = self.start.take().is_some_and(|start| start.streams) && !self.has_failed;
        if owns_slot && self.database.setup.config.boolean("slot.drop.on.stop") {
            if let Err(error) = slot::remove(&mut self.database).await {
                warn!("Cannot drop the replication slot {}: {error}", self.database.setup.slot);
            }
            self.database.close().await;
        }
    }
}

impl PostgresTask {
    async fn decide(&mut self) -> Result<()> {
        if self.start.is_none() {
            let start = self.start.insert(self.opener.start(&mut self.database, &self.context).await?);
            if start.feed.position.snapshot.is_some() {
                self.resting_until = Instant::now() + self.database.setup.shared.snapshot.delay;
            }
            for table in self.database.setup.added_tables.take() {
                start.feed.emitter.coverage().suspect(&table, "the table was added to the publication");
            }
            // DDL is noticed from the first audit on, so that comes before the task counts as running.
            self.monitor.audit(&mut self.database, &mut start.feed, start.streams).await?;
        }
        Ok(())
    }

    async fn work(&mut self) -> Result<()> {
        self.decide().await?;
        let setup = self.database.setup.clone();
        let wait = setup.shared.poll_interval.clamp(POLL_LIMITS.0, POLL_LIMITS.1);
        let Some(start) = &mut self.start else { return Ok(()) };
        if Instant::now() < self.resting_until {
            sleep_until(self.resting_until.min(Instant::now() + wait)).await;
            return Ok(());
        }
        self.monitor.audit(&mut self.database, &mut start.feed, start.streams).await?;
        let session = match &mut self.session {
            Some(session) => session,
            None => self.session.insert(self.opener.open(&mut self.database, start).await?),
        };
        let (feed, database) = (&mut start.feed, &mut self.database);
        if start.streams {
            self.monitor.tick(database, feed).await?;
        }
        match (&mut session.stream, &mut session.snapshot) {
            (Some(stream), None) => {
                stream.confirm(start.stored).await?;
                follow(stream, feed, database, wait).await?;
            }
            (Some(stream), Some(snapshot)) => {
                if stream.read(feed, database, Instant::now() + wait).await? {
                    snapshot.inserted = std::mem::take(&mut stream.decoder.inserted);
                    session.close_stream().await;
                }
            }
            (None, Some(snapshot)) => {
                if snapshot.read(feed, Instant::now() + wait).await? {
                    self.resting_until = Instant::now() + setup.shared.snapshot.streaming_delay;
                    self.disconnect().await;
                }
            }
            (None, None) => self.resting_until = Instant::now() + wait,
        }
        Ok(())
    }

    async fn disconnect(&mut self) {
        if let Some(session) = self.session.take() {
            session.close().await;
        }
        self.database.close().await;
    }
}

/// One poll of the stream, with the heartbeat and the incremental snapshot.
async fn follow(stream: &mut Stream, feed: &mut Feed, database: &mut Database, wait: Duration) -> Result<()> {
    let setup = database.setup.clone();
    if let (true, Some(sql)) = (feed.emitter.heartbeat(), &setup.shared.heartbeat_query) {
        database.query(sql).await.map_err(|error| error.context("heartbeat.action.query"))?;
    }
    if feed.emitter.wants_chunk() {
        let mut reader = ChunkReader::new(database, stream.decoder.last_xid);
        feed.emitter.read_chunk(&mut reader).await?;
        if let Some(end) = reader.window_end {
            feed.window_end = Some(end);
            stream.report().await?;
        }
    }
    stream.read(feed, database, Instant::now() + wait).await.map(drop)
}
