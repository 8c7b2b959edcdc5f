//! The task's phases.
//!
//! ```text
//! Starting -> CatchingUp -> Snapshot -> Streaming or Finished
//! ```
//!
//! A task skips the phases that it does not need. A snapshot that loses its connection loses its view of the database,
//! and so goes back to `Starting`. The next attempt has a later position. It first catches up: it writes the changes
//! between the two positions, since a row of the earlier attempt may have been deleted. If no offset of the earlier
//! attempt was stored, the schema history has its position. With `snapshot.mode=always`, a task catches up in the same
//! way from the offset of the run before.

use std::time::Duration;

use connect_api::{Config, Error, ErrorKind, Result, SourceContext, SourceRecord};
use connect_cdc::{Plan, SnapshotMode, Stored, is_refusal};
use tokio::time::sleep;

use crate::capture::Capture;
use crate::position::Position;
use crate::privileges;
use crate::server::Facts;
use crate::settings::{Locking, SourceSettings};
use crate::snapshot::{Definitions, RowReader, View, read_definitions, record_definitions};
use crate::streaming::Reader;

/// Each attempt at a snapshot locks the server and writes its rows again.
const SNAPSHOT_ATTEMPTS_MAX: u32 = 5;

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
    /// Whether the worker has an offset of this connector.
    has_offset: bool,
    /// Why the binlog does not continue at `stored`. The server may stop saying so, but the changes stay lost.
    lost: Option<Error>,
    /// A snapshot has opened its view or waited for it in vain, and has neither ended nor been counted as failed.
    is_attempting: bool,
    failed_attempts: u32,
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
            has_offset: stored.is_some(),
            stored,
            lost: None,
            is_attempting: false,
            failed_attempts: 0,
            phase: Phase::Starting,
            poll_delay: Duration::ZERO,
        })
    }

    /// The records that were emitted before a retriable error are returned by a later poll.
    pub async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        if !self.poll_delay.is_zero() {
            sleep(std::mem::take(&mut self.poll_delay)).await;
        }
        if self.capture.emitter.is_empty()
            && let Err(error) = self.step().await
        {
            return Err(if self.is_attempting { self.on_failed_attempt(error) } else { error });
        }
        if !matches!(self.phase, Phase::Starting) {
            self.capture.emitter.set_snapshot_running(self.is_attempting);
        }
        Ok(self.capture.emitter.take())
    }

    pub async fn on_stored_offset(&mut self) -> Result<()> {
        self.has_offset = true;
        self.capture.confirm_offset().await
    }

    async fn step(&mut self) -> Result<()> {
        let capture = &mut self.capture;
        match &mut self.phase {
            Phase::Starting => self.phase = self.start().await?,
            Phase::CatchingUp(..) => self.catch_up().await?,
            Phase::Snapshot { rows, facts, streams } => {
                let Some(position) = rows.step(capture).await? else { return Ok(()) };
                self.is_attempting = false;
                self.failed_attempts = 0;
                self.phase = if *streams {
                    self.poll_delay = capture.settings.shared.snapshot.streaming_delay;
                    Phase::Streaming(Box::new(
                        Reader::new(facts.clone(), position).after(rows.overlap.take()),
                    ))
                } else {
                    Phase::Finished
                };
            }
            Phase::Streaming(reader) => match reader.connect(capture).await? {
                None => reader.step(capture).await?,
                lost => {
                    self.stored = Some(reader.position().clone());
                    self.lost = lost;
                    self.phase = Phase::Starting;
                }
            },
            Phase::Finished => sleep(capture.settings.shared.poll_interval).await,
        }
        Ok(())
    }

    /// The task repeats a snapshot itself, because it could not count the worker's restarts.
    fn on_failed_attempt(&mut self, error: Error) -> Error {
        self.is_attempting = false;
        self.phase = Phase::Starting;
        self.failed_attempts += 1;
        if error.is_permanent() || error.kind() == ErrorKind::Data {
            return error.permanent();
        }
        if self.failed_attempts >= SNAPSHOT_ATTEMPTS_MAX {
            let message = format!(
                "the snapshot has failed {SNAPSHOT_ATTEMPTS_MAX} times, and each attempt repeats its lock and its rows: \
                 {error}. Remove the cause and restart the task. If something ends long queries, use \
                 snapshot.mode=no_data and an incremental snapshot"
            );
            return Error::failed(message).permanent();
        }
        self.poll_delay = Duration::from_millis(250 << self.failed_attempts);
        Error::retriable(format!("the snapshot starts again: {error}"))
    }

    async fn start(&mut self) -> Result<Phase> {
        let settings = self.capture.settings.clone();
        let rules = &settings.shared.snapshot;
        if let Some(reason) = self.lost.clone() {
            return self.snapshot_after_loss(reason).await;
        }
        let facts = self.capture.server.facts(&settings).await?;
        settings.shared.set_warning("history", self.capture.history.prepare().await?);
        if self.stored.is_none() {
            self.capture.read_history(&facts, |_| {}).await?;
            self.stored.clone_from(&self.capture.unconfirmed);
        }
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
        self.lost = self.recover(&facts, &position).await?;
        if self.lost.is_some() {
            return Ok(Phase::Starting);
        }
        Ok(Phase::Streaming(Box::new(Reader::new(facts, position))))
    }

    async fn snapshot_after_loss(&mut self, reason: Error) -> Result<Phase> {
        let settings = self.capture.settings.clone();
        // After a restart, the server might accept the offset and skip what it has written meanwhile.
        let plan = settings.shared.snapshot.plan(Stored::Lost).map_err(|_| reason.clone().permanent())?;
        let message = format!(
            "The task takes a new snapshot, and deleted rows get no delete record. The cause: {reason}"
        );
        settings.shared.health().report_gap("gap", message);
        self.capture.emitter.coverage().on_lost_log();
        let facts = self.capture.server.facts(&settings).await?;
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
        let definitions = read_definitions(&mut capture.server, &capture.settings, facts).await?;
        record_definitions(capture, facts, &definitions, position, true).await.map(|()| None)
    }

    async fn snapshot(&mut self, facts: &Facts, plan: Plan) -> Result<Phase> {
        let settings = self.capture.settings.clone();
        sleep(settings.shared.snapshot.delay).await;
        let opened = View::open(&settings, facts).await;
        // A lock that times out has kept the writers waiting too.
        self.is_attempting = opened.as_ref().err().is_none_or(Error::is_retriable);
        let mut view = opened?;
        let definitions = read_definitions(&mut view.server, &settings, facts).await?;
        if settings.locking != Locking::Extended {
            view.unlock().await?;
        }
        tracing::info!("takes a snapshot at {}", view.position);
        let attempt = Attempt { view, definitions, facts: facts.clone(), plan };
        let continues = plan.stream && self.lost.is_none();
        if let Some(earlier) = self.stored.clone().filter(|stored| stored.is_in_snapshot || continues) {
            if !attempt.view.position.has_reached(&earlier) {
                let cause = format!("the server has not reached {earlier}. It was restored, or is behind");
                self.warn_of_gap(plan, &Error::failed(cause));
            }
            if self.capture.recover(facts, &earlier).await? {
                let reader = Reader::new(facts.clone(), earlier).until(attempt.view.position.clone());
                return Ok(Phase::CatchingUp(Box::new(reader), Box::new(attempt)));
            }
            self.warn_of_gap(plan, &Error::failed(format!("the schema history has nothing up to {earlier}")));
        }
        self.read_rows(attempt).await
    }

    /// Emits the next changes since the earlier attempt or run. A retriable error leads back to `Starting`.
    async fn catch_up(&mut self) -> Result<()> {
        let Phase::CatchingUp(mut reader, attempt) = std::mem::replace(&mut self.phase, Phase::Starting)
        else {
            return Ok(());
        };
        if !reader.has_arrived() {
            let read = match reader.connect(&mut self.capture).await {
                Ok(None) => reader.step(&mut self.capture).await,
                Ok(Some(error)) | Err(error) => Err(error),
            };
            self.stored = Some(reader.position().clone());
            match read {
                Ok(()) => {
                    self.phase = Phase::CatchingUp(reader, attempt);
                    return Ok(());
                }
                Err(error) if error.is_retriable() || is_refusal(&error) => return Err(error),
                Err(error) => self.warn_of_gap(attempt.plan, &error),
            }
        }
        self.phase = self.read_rows(*attempt).await?;
        Ok(())
    }

    async fn read_rows(&mut self, Attempt { view, definitions, facts, plan }: Attempt) -> Result<Phase> {
        if plan.read_rows {
            let Capture { server, settings, .. } = &mut self.capture;
            privileges::check_named(server, &settings.shared, &definitions.tables).await?;
        }
        record_definitions(&mut self.capture, &facts, &definitions, &view.position, self.has_offset).await?;
        self.lost = None;
        self.stored = Some(view.position.clone());
        self.capture.emitter.advance(view.position.offset());
        self.capture.review.on_connect(None);
        self.capture.review_if_due(&facts).await?;
        let tables = if plan.read_rows { &definitions.tables[..] } else { &[] };
        let rows = Box::new(RowReader::start(&mut self.capture, view, &facts, tables).await?);
        Ok(Phase::Snapshot { rows, facts, streams: plan.stream })
    }

    fn warn_of_gap(&self, plan: Plan, error: &Error) {
        let effect = match plan.read_rows {
            true => "deleted rows may get no delete record",
            false => "those changes get no records",
        };
        let message = format!(
            "The task cannot read the binlog from its earlier position up to the new snapshot, so {effect}. The cause: \
             {error}"
        );
        self.capture.settings.shared.health().report_gap("gap", message);
    }
}
