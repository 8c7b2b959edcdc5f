//! The task's phases.
//!
//! ```text
//! Starting -> Snapshot -> Streaming
//!    |  ^--------'  '---> Finished
//!    '------------------> Streaming or Finished
//! ```
//!
//! A snapshot that loses its connection loses its view of the database, and so starts again.

use std::time::Duration;

use connect_api::{Config, Error, Result, SourceContext, SourceRecord};
use connect_changes::{Plan, SnapshotMode, Stored};
use tokio::time::sleep;

use crate::capture::Capture;
use crate::position::Position;
use crate::server::Facts;
use crate::settings::{Locking, SourceSettings};
use crate::snapshot::{RowReader, View, read_definitions, record_definitions};
use crate::streaming::Reader;

enum Phase {
    Starting,
    Snapshot { rows: Box<RowReader>, facts: Facts, streams: bool },
    Streaming(Box<Reader>),
    Finished,
}

pub struct Task {
    capture: Capture,
    /// Where `Starting` starts.
    stored: Option<Position>,
    phase: Phase,
    /// The next poll waits this long.
    pause: Duration,
}

impl Task {
    pub async fn new(config: &Config, context: SourceContext, connector: &'static str) -> Result<Task> {
        let settings = SourceSettings::new(config)?;
        let offset = context.offsets.get(&settings.shared.partition()).await?;
        let stored = offset.as_ref().map(|offset| Position::from_json(&offset.to_json())).transpose()?;
        Ok(Task {
            capture: Capture::new(settings, connector, offset.as_ref(), &context)?,
            stored,
            phase: Phase::Starting,
            pause: Duration::ZERO,
        })
    }

    /// The records that were emitted before a retriable error are returned by a later poll.
    pub async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        if !self.pause.is_zero() {
            sleep(std::mem::take(&mut self.pause)).await;
        }
        let capture = &mut self.capture;
        match &mut self.phase {
            _ if !capture.emitter.is_empty() => {}
            Phase::Starting => self.phase = self.start().await?,
            Phase::Snapshot { rows, facts, streams } => match rows.step(capture).await {
                Ok(None) => {}
                Ok(Some(position)) if *streams => {
                    self.phase = Phase::Streaming(Box::new(Reader::new(facts.clone(), position)));
                    self.pause = capture.settings.shared.snapshot.streaming_delay;
                }
                Ok(Some(_)) => self.phase = Phase::Finished,
                Err(error) => {
                    self.phase = Phase::Starting;
                    return Err(error);
                }
            },
            Phase::Streaming(reader) => reader.step(capture).await?,
            Phase::Finished => sleep(capture.settings.shared.poll_interval).await,
        }
        self.capture.emitter.set_snapshot_running(matches!(self.phase, Phase::Snapshot { .. }));
        Ok(self.capture.emitter.take())
    }

    async fn start(&mut self) -> Result<Phase> {
        let settings = self.capture.settings.clone();
        let (facts, rules) = (self.capture.server.facts(&settings).await?, &settings.shared.snapshot);
        self.capture.history.prepare().await?;
        let position = match self.stored.clone() {
            None => return self.snapshot(&facts, rules.plan(Stored::Nothing)?).await,
            Some(Position { is_in_snapshot: true, .. }) => {
                return self.snapshot(&facts, rules.plan(Stored::SnapshotUnfinished)?).await;
            }
            Some(position) => position,
        };
        let plan = rules.plan(Stored::Streaming)?;
        if plan.read_rows {
            return self.snapshot(&facts, plan).await;
        }
        if !plan.stream {
            return Ok(Phase::Finished);
        }
        let mut reader = Reader::new(facts.clone(), position.clone());
        let lost = match self.recover(&facts, &position).await? {
            None => reader.connect(&mut self.capture).await?,
            lost => lost,
        };
        let Some(reason) = lost else { return Ok(Phase::Streaming(Box::new(reader))) };
        let plan = rules.plan(Stored::Lost).map_err(|_| reason.clone())?;
        tracing::warn!("takes a new snapshot, since {reason}");
        self.snapshot(&facts, plan).await
    }

    /// Builds the catalog at this position. Returns the reason if that is impossible.
    async fn recover(&mut self, facts: &Facts, position: &Position) -> Result<Option<Error>> {
        let capture = &mut self.capture;
        if capture.recover(facts, position).await? {
            return Ok(None);
        }
        if capture.settings.shared.snapshot.mode != SnapshotMode::Recovery {
            return Ok(Some(Error::failed(format!(
                "the topic {} has no schema history up to {position}. If no table has changed since then, set \
                 snapshot.mode=recovery. Otherwise set snapshot.mode=when_needed to take a new snapshot",
                capture.history.name()
            ))));
        }
        let definitions = read_definitions(&mut capture.server, &capture.settings).await?;
        record_definitions(capture, facts, &definitions, position).await.map(|()| None)
    }

    async fn snapshot(&mut self, facts: &Facts, plan: Plan) -> Result<Phase> {
        let settings = self.capture.settings.clone();
        sleep(settings.shared.snapshot.delay).await;
        let mut view = View::open(&settings, facts).await?;
        let definitions = read_definitions(&mut view.server, &settings).await?;
        if settings.locking != Locking::Extended {
            view.unlock().await?;
        }
        tracing::info!("takes a snapshot at {}", view.position);
        self.stored = Some(view.position.clone());
        record_definitions(&mut self.capture, facts, &definitions, &view.position).await?;
        self.capture.emitter.advance(view.position.offset());
        let tables = if plan.read_rows { &definitions.tables[..] } else { &[] };
        let rows = Box::new(RowReader::start(&mut self.capture, view, tables).await?);
        Ok(Phase::Snapshot { rows, facts: facts.clone(), streams: plan.stream })
    }
}
