//! The task's phases.
//!
//! ```text
//! Starting -> CatchingUp -> Snapshot -> Streaming or Finished
//! ```
//!
//! A task skips the phases that it does not need. A snapshot that loses its connection loses its view of the database,
//! and so goes back to `Starting`. The next attempt has a later position. It first catches up: it writes the changes
//! between the two positions, since a row of the earlier attempt may have been deleted.

use std::time::Duration;

use connect_api::{Config, Error, Result, SourceContext, SourceRecord};
use connect_cdc::{Plan, SnapshotMode, Stored};
use tokio::time::sleep;

use crate::capture::Capture;
use crate::position::Position;
use crate::server::Facts;
use crate::settings::{Locking, SourceSettings};
use crate::snapshot::{Definitions, RowReader, View, read_definitions, record_definitions};
use crate::streaming::Reader;

enum Phase {
    Starting,
    CatchingUp(Box<Reader>, Box<Attempt>),
    Snapshot { rows: Box<RowReader>, facts: Facts, streams: bool },
    Streaming(Box<Reader>),
    Finished,
}

/// A snapshot that has its view of the database, and has written nothing yet.
struct Attempt {
    view: View,
    definitions: Definitions,
    facts: Facts,
    plan: Plan,
}

pub struct Task {
    capture: Capture,
    /// Where `Starting` starts.
    stored: Option<Position>,
    phase: Phase,
    /// The next poll waits this long.
    poll_delay: Duration,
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
            poll_delay: Duration::ZERO,
        })
    }

    /// The records that were emitted before a retriable error are returned by a later poll.
    pub async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        if !self.poll_delay.is_zero() {
            sleep(std::mem::take(&mut self.poll_delay)).await;
        }
        let capture = &mut self.capture;
        match &mut self.phase {
            _ if !capture.emitter.is_empty() => {}
            Phase::Starting => self.phase = self.start().await?,
            Phase::CatchingUp(..) => self.catch_up().await?,
            Phase::Snapshot { rows, facts, streams } => match rows.step(capture).await {
                Ok(None) => {}
                Ok(Some(position)) if *streams => {
                    self.phase = Phase::Streaming(Box::new(Reader::new(facts.clone(), position)));
                    self.poll_delay = capture.settings.shared.snapshot.streaming_delay;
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
        let is_in_snapshot = matches!(self.phase, Phase::CatchingUp(..) | Phase::Snapshot { .. });
        self.capture.emitter.set_snapshot_running(is_in_snapshot);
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
        let attempt = Attempt { view, definitions, facts: facts.clone(), plan };
        if let Some(earlier) = self.stored.clone().filter(|stored| stored.is_in_snapshot && plan.stream) {
            if self.capture.recover(facts, &earlier).await? {
                let reader = Reader::new(facts.clone(), earlier).until(attempt.view.position.clone());
                return Ok(Phase::CatchingUp(Box::new(reader), Box::new(attempt)));
            }
            warn_of_gap(&Error::failed(format!("the schema history has nothing up to {earlier}")));
        }
        self.read_rows(attempt).await
    }

    /// Emits the next changes since the earlier attempt. A retriable error leads back to `Starting`.
    async fn catch_up(&mut self) -> Result<()> {
        let Phase::CatchingUp(mut reader, attempt) = std::mem::replace(&mut self.phase, Phase::Starting)
        else {
            return Ok(());
        };
        if !reader.has_arrived() {
            let read = reader.step(&mut self.capture).await;
            self.stored = Some(reader.position().clone());
            match read {
                Ok(()) => {
                    self.phase = Phase::CatchingUp(reader, attempt);
                    return Ok(());
                }
                Err(error) if error.is_retriable() => return Err(error),
                Err(error) => warn_of_gap(&error),
            }
        }
        self.phase = self.read_rows(*attempt).await?;
        Ok(())
    }

    async fn read_rows(&mut self, Attempt { view, definitions, facts, plan }: Attempt) -> Result<Phase> {
        record_definitions(&mut self.capture, &facts, &definitions, &view.position).await?;
        self.stored = Some(view.position.clone());
        self.capture.emitter.advance(view.position.offset());
        let tables = if plan.read_rows { &definitions.tables[..] } else { &[] };
        let rows = Box::new(RowReader::start(&mut self.capture, view, tables).await?);
        Ok(Phase::Snapshot { rows, facts, streams: plan.stream })
    }
}

fn warn_of_gap(error: &Error) {
    tracing::warn!("rows that were deleted since the interrupted snapshot may get no delete record: {error}");
}
