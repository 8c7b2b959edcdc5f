//! Decides where a task starts, from its offset, its slot and `snapshot.mode`, and opens the connections for that.

use connect_api::{Error, Result, SourceContext};
use connect_cdc::{Plan, Stored};
use connect_db_connections::postgres::Lsn;
use tokio::time::Instant;

use crate::database::Database;
use crate::feed::{Feed, now_us};
use crate::position::{Position, Progress};
use crate::setup::Setup;
use crate::slot::{self, Slot, View};
use crate::snapshot::Snapshot;
use crate::stream::Stream;
use crate::timeline::Server;
use crate::{checks, gap, publication};

/// With both, the stream catches up to the snapshot's view before the snapshot reads rows.
#[derive(Default)]
pub struct Session {
    pub stream: Option<Stream>,
    pub snapshot: Option<Snapshot>,
}

impl Session {
    pub async fn close_stream(&mut self) {
        if let Some(stream) = self.stream.take() {
            stream.close().await;
        }
    }

    pub async fn close(mut self) {
        self.close_stream().await;
        if let Some(snapshot) = self.snapshot {
            snapshot.close().await;
        }
    }
}

/// What a task decides once.
pub struct Start {
    pub feed: Feed,
    /// Whether the task follows the log.
    pub streams: bool,
    /// The slot may advance to here, because Kafka has stored it.
    pub stored: Lsn,
    /// The view for the snapshot, if the start has made one.
    pub view: Option<View>,
}

/// Remembers since when the slot has been in use.
#[derive(Default)]
pub struct Opener {
    waits_since: Option<Instant>,
}

impl Opener {
    pub async fn start(&mut self, database: &mut Database, context: &SourceContext) -> Result<Start> {
        let setup = database.setup.clone();
        let streams = setup.shared.snapshot.plan(Stored::Nothing)?.stream;
        // The slot is read first. A predecessor that still runs stores its offset before it advances the slot.
        let slot = if streams { self.free_slot(database).await? } else { None };
        let offset = context.offsets.get(&setup.shared.partition()).await?;
        let mut position = offset.as_ref().map(Position::read).transpose()?;
        let server = match streams {
            true => Some(Server::ask(&setup, position.as_ref().and_then(|known| known.timeline)).await?),
            false => None,
        };
        let plan = plan(&setup, &mut position, server.as_ref(), slot.as_ref())?;
        let stored = position.as_ref().map_or(Lsn(0), Position::needed);
        let has_gap = offset.is_some() && position.is_none();
        let (position, view) = first_position(database, server.as_ref(), slot, position, plan).await?;
        let mut feed = Feed::new(&setup, position, offset.as_ref(), &context.metrics);
        if has_gap {
            feed.emitter.coverage().on_lost_log();
        }
        Ok(Start { feed, streams, stored, view })
    }

    /// Opens the connections from which the position goes on.
    pub async fn open(&mut self, database: &mut Database, start: &mut Start) -> Result<Session> {
        let setup = database.setup.clone();
        let confirmed = if start.streams { self.rejoin(database, start).await? } else { Lsn(0) };
        let view = start.view.take();
        let position = &mut start.feed.position;
        position.commit = position.commit.max(confirmed);
        let mut session = Session::default();
        let mut until = None;
        if let Some(progress) = &position.snapshot {
            let view = match view {
                Some(view) => view,
                None => new_view(&setup, start.streams).await?,
            };
            until = Some(view.lsn);
            let snapshot = session.snapshot.insert(Snapshot::open(database, view, progress).await?);
            start.feed.emitter.coverage().on_snapshot(snapshot.unread_tables());
        }
        if start.streams && until.is_none_or(|until| position.needed() < until) {
            session.stream = Some(Stream::open(setup, position, confirmed, until).await?);
        } else {
            position.commit = position.commit.max(until.unwrap_or_default());
        }
        Ok(session)
    }

    /// Checks the position against the server, which may be another one by now. Returns the slot's position.
    async fn rejoin(&mut self, database: &mut Database, start: &mut Start) -> Result<Lsn> {
        let setup = database.setup.clone();
        let slot = self.free_slot(database).await?;
        let confirmed = slot.as_ref().map_or(Lsn(0), |slot| slot.confirmed);
        let mut position = start.feed.position.clone();
        let server = Server::ask(&setup, position.timeline).await?;
        if let Err(gap) = gap::check(&setup, &server, slot.as_ref(), &mut position) {
            // A restart would not do: by then, the log may have grown past the offset and hidden the gap.
            let plan = plan_after(&setup, gap)?;
            let (position, view) = first_position(database, Some(&server), slot, None, plan).await?;
            let confirmed = position.commit;
            start.view = view;
            start.stored = Lsn(0);
            start.feed.emitter.coverage().on_lost_log();
            start.feed.jump(position);
            return Ok(confirmed);
        }
        if position != start.feed.position {
            start.view = None;
            start.stored = start.stored.min(position.needed());
            start.feed.jump(position);
        }
        Ok(confirmed)
    }

    async fn free_slot(&mut self, database: &mut Database) -> Result<Option<Slot>> {
        checks::wal_level(database).await?;
        let slot = slot::read_when_free(database).await?;
        let Some(process) = slot.as_ref().and_then(|slot| slot.user) else {
            self.waits_since = None;
            return Ok(slot);
        };
        let setup = &database.setup;
        let timeout = setup
            .millis("slot.retry.delay.ms")
            .saturating_mul(setup.config.integer("slot.max.retries") as u32);
        let message = format!(
            "The replication slot {} is in use by PostgreSQL's process {process}. If this connector takes over from \
             another, stop that one. Otherwise each connector needs its own slot.name.",
            setup.slot
        );
        let has_time = self.waits_since.get_or_insert_with(Instant::now).elapsed() < timeout;
        Err(if has_time { Error::retriable(message) } else { Error::failed(message) })
    }
}

async fn new_view(setup: &Setup, streams: bool) -> Result<View> {
    if streams { View::of_now(setup).await } else { View::without_slot(setup).await }
}

/// Applies `snapshot.mode`. Removes a position from which the slot cannot go on.
fn plan(
    setup: &Setup,
    position: &mut Option<Position>,
    server: Option<&Server>,
    slot: Option<&Slot>,
) -> Result<Plan> {
    let rules = &setup.shared.snapshot;
    let Some(known) = position else { return rules.plan(Stored::Nothing) };
    let plan =
        rules.plan(if known.snapshot.is_some() { Stored::SnapshotUnfinished } else { Stored::Streaming })?;
    let Some(Err(gap)) = server.map(|server| gap::check(setup, server, slot, known)) else { return Ok(plan) };
    *position = None;
    if slot.is_none() && setup.config.boolean("slot.drop.on.stop") {
        setup
            .health
            .report_gap("gap", "slot.drop.on.stop has dropped the slot. The changes since then are missing.");
        return Ok(plan);
    }
    plan_after(setup, gap)
}

/// The new snapshot that `snapshot.mode` allows after a gap, or else the gap's error.
fn plan_after(setup: &Setup, gap: Error) -> Result<Plan> {
    let plan = setup.shared.snapshot.plan(Stored::Lost).map_err(|_| gap)?;
    let warning = format!(
        "The slot {} could not continue from the offset, so the task has started a new snapshot. Rows that were deleted \
         in the gap, or lost in a failover, are still in the topics.",
        setup.slot
    );
    setup.health.report_gap("gap", warning);
    Ok(plan)
}

/// The position to start from, and the view of its snapshot. Only a task that follows the log has a `server`.
async fn first_position(
    database: &mut Database,
    server: Option<&Server>,
    slot: Option<Slot>,
    known: Option<Position>,
    plan: Plan,
) -> Result<(Position, Option<View>)> {
    let (mut position, mut view) = match server {
        Some(_) => prepare_slot(database, slot, known, plan).await?,
        None => (known.unwrap_or_default(), None),
    };
    if !plan.read_rows {
        position.snapshot = None;
        if let Some(unused) = view.take() {
            unused.connection.close().await;
        }
    } else if position.snapshot.is_none() {
        let first = match view.take() {
            Some(view) => view,
            None => new_view(&database.setup, server.is_some()).await?,
        };
        position.snapshot = Some(Progress::new(first.lsn));
        view = Some(first);
    }
    if position.time_us == 0 {
        position.time_us = now_us();
    }
    position.timeline = server.map(|server| server.timeline).or(position.timeline);
    Ok((position, view))
}

/// Sets up the publication and the slot. Without a position, the task starts at the slot: an earlier task may have
/// written rows without storing an offset, and their changes must not be skipped.
async fn prepare_slot(
    database: &mut Database,
    slot: Option<Slot>,
    position: Option<Position>,
    plan: Plan,
) -> Result<(Position, Option<View>)> {
    let is_new_publication =
        publication::prepare(database, slot.is_some(), position.is_some() && !plan.read_rows).await?;
    let at = |commit| Position { commit, snapshot: Some(Progress::new(commit)), ..Position::default() };
    let view = match (position, slot) {
        (Some(position), _) => return Ok((position, None)),
        (None, Some(slot)) if slot.invalidation.is_some() => {
            slot::remove(database).await?;
            View::of_new_slot(&database.setup).await?
        }
        (None, None) => View::of_new_slot(&database.setup).await?,
        (None, Some(slot)) if !is_new_publication => return Ok((at(slot.confirmed), None)),
        // The slot cannot send the changes from before its publication.
        (None, Some(_)) if plan.read_rows => View::of_now(&database.setup).await?,
        (None, Some(_)) => return Ok((at(database.log_end().await?), None)),
    };
    Ok((at(view.lsn), Some(view)))
}
