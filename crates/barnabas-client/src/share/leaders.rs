//! The sessions with all leaders: which request goes where, and the records that wait for the application. `replies`
//! handles what comes back.

mod replies;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use protocol::messages::share_fetch_response::AcquiredRecords;
use protocol::{ApiRequest, ErrorCode};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;
use types::{NodeId, TopicIdPartition, TopicPartition, Uuid};

use super::acknowledgements::{Acknowledgements, Outcomes};
use super::held::{Held, Source};
use super::membership::{Member, Routes};
use super::session::Session;
use super::{AcknowledgeType, AcquireMode, ShareConsumerConfig, ShareRecord, acquired};
use crate::boxed::{BoxFuture, boxed};
use crate::consumer::fetched::Fetched;
use crate::raw::Connection;
use crate::{Cluster, Error};
use replies::Reply;

/// With `RecordLimit`, the most fetches in a row that go to one leader.
const TURN_FETCHES_MAX: u32 = 8;
/// With `RecordLimit`, a leader that is this late with its response no longer holds up the others.
const LATENESS_MAX: Duration = Duration::from_secs(2);

/// Acquired records of one partition that the application has not got yet.
struct Buffered {
    source: Source,
    received: Instant,
    bytes: Bytes,
    ranges: Vec<AcquiredRecords>,
}

/// With `RecordLimit`, the leaders take turns.
#[derive(Default)]
struct Turn {
    node: Option<NodeId>,
    fetches_left: u32,
    /// The number of fetches in a row that have brought no records.
    empty_fetches: usize,
}

pub struct Leaders {
    pub config: ShareConsumerConfig,
    pub outcomes: Outcomes,
    pub lock_duration: Option<Duration>,
    cluster: Cluster,
    member: Arc<Member>,
    routes: watch::Receiver<Routes>,
    /// The names of all topics that were ever assigned.
    names: BTreeMap<Uuid, Arc<str>>,
    sessions: BTreeMap<NodeId, Session>,
    in_flight: JoinSet<(NodeId, Result<Reply, Error>)>,
    buffered: VecDeque<Buffered>,
    turn: Turn,
    /// The error for the next poll.
    failure: Option<Error>,
}

impl Leaders {
    pub fn new(cluster: Cluster, config: ShareConsumerConfig, member: Arc<Member>) -> Leaders {
        Leaders {
            config,
            outcomes: Outcomes::new(cluster.config().warn),
            lock_duration: None,
            cluster,
            routes: member.routes.subscribe(),
            member,
            names: BTreeMap::new(),
            sessions: BTreeMap::new(),
            in_flight: JoinSet::new(),
            buffered: VecDeque::new(),
            turn: Turn::default(),
            failure: None,
        }
    }

    fn named(&self, id: TopicIdPartition) -> TopicPartition {
        TopicPartition {
            topic: self.names.get(&id.topic_id).cloned().unwrap_or_default(),
            partition: id.partition,
        }
    }

    fn session_of(&mut self, source: Source) -> Option<&mut Session> {
        self.sessions.get_mut(&source.node).filter(|session| session.generation == source.generation)
    }

    pub fn acknowledge(&mut self, source: Source, offset: i64, kind: AcknowledgeType) {
        if let Some(session) = self.session_of(source) {
            return session.unsent.entry(source.partition).or_default().add(offset, kind);
        }
        let mut lost = Acknowledgements::default();
        lost.add(offset, kind);
        let text =
            format!("The session with broker {} has ended, which has released its records.", source.node);
        let error = Error::Broker(ErrorCode::ShareSessionNotFound, Some(text));
        self.outcomes.report(self.named(source.partition), lost, Err(error));
    }

    pub fn has_acknowledgements(&self) -> bool {
        self.sessions.values().any(|session| !session.unsent.is_empty() || !session.sent.is_empty())
    }

    pub fn is_fetching(&self) -> bool {
        self.sessions.values().any(|session| session.fetch_overdue.is_some())
    }

    /// Decodes buffered records, and notes them as held. Records whose lock has ended in the buffer are dropped,
    /// because another member may have them by now.
    pub fn take_records(&mut self, held: &mut Held, enough: usize) -> Result<Vec<ShareRecord>, Error> {
        self.failure.take().map_or(Ok(()), Err)?;
        let mut records = Vec::new();
        while records.len() < enough
            && let Some(Buffered { source, received, bytes, ranges }) = self.buffered.pop_front()
        {
            let partition = self.named(source.partition);
            let mut fetched = Fetched::new(partition.clone(), 0, bytes, None, self.config.check_crcs);
            fetched.batch_bytes_max = self.config.unpacked_bytes_max;
            let is_locked = self.lock_duration.is_none_or(|duration| received.elapsed() < duration);
            let Some(session) = self.session_of(source).filter(|_| is_locked) else { continue };
            let mut decoded = acquired::decode(fetched, ranges);
            for (first, last, kind) in decoded.skipped {
                session.unsent.entry(source.partition).or_default().skip(first, last, kind);
            }
            held.add(partition, source, received, &decoded.records);
            records.append(&mut decoded.records);
            self.failure = self.failure.take().or(decoded.error);
        }
        Ok(records)
    }

    /// Sends the acknowledgements of all sessions that have no request in flight. With `fetches`, also asks for records.
    pub fn send(&mut self, fetches: bool) {
        let now = Instant::now();
        let closed = |session: &Session| {
            !session.is_busy && session.connection.as_ref().is_some_and(Connection::is_closed)
        };
        while let Some(node) =
            self.sessions.iter().find(|(_, session)| closed(session)).map(|(node, _)| *node)
        {
            self.end_session(
                node,
                &Error::Disconnected(format!("the connection to broker {node} is closed").into()),
            );
        }
        let (only, wait) = match self.config.acquire_mode {
            AcquireMode::RecordLimit if fetches => self.next_turn(now),
            _ => (None, self.config.fetch_max_wait),
        };
        let time_limit = self.cluster.config().request_timeout;
        for (&node, session) in self.sessions.iter_mut().filter(|(_, session)| !session.is_busy) {
            let wants_fetch = fetches && session.wants_fetch(now);
            let has_turn = self.config.acquire_mode == AcquireMode::BatchOptimized || only == Some(node);
            match session.connection.clone() {
                None if wants_fetch => {
                    session.is_busy = true;
                    self.in_flight.spawn(boxed(connect(
                        node,
                        self.cluster.clone(),
                        session.route.address.clone(),
                    )));
                }
                Some(connection) if wants_fetch && has_turn && session.can_fetch_with_acknowledgements() => {
                    let request = session.fetch(&self.member, &self.config, wait);
                    session.fetch_overdue = now.checked_add(wait.saturating_add(LATENESS_MAX));
                    let reply = |response| Reply::Fetched(response, Instant::now());
                    self.in_flight.spawn(boxed(call(
                        node,
                        connection,
                        request,
                        time_limit.saturating_add(wait),
                        reply,
                    )));
                }
                Some(connection) if !session.unsent.is_empty() => {
                    let request = session.acknowledge(&self.member, false);
                    self.in_flight.spawn(boxed(call(
                        node,
                        connection,
                        request,
                        time_limit,
                        Reply::Acknowledged,
                    )));
                }
                _ => {}
            }
        }
    }

    /// The one leader that may get a fetch now, and how long it may hold the fetch. A leader holds a fetch only if all
    /// leaders were empty, so that an empty partition does not slow down a full one.
    fn next_turn(&mut self, now: Instant) -> (Option<NodeId>, Duration) {
        if self.sessions.values().any(|session| session.fetch_overdue.is_some_and(|overdue| now < overdue)) {
            return (None, Duration::ZERO);
        }
        let ready = || {
            let is_ready = |one: &Session| {
                one.connection.is_some() && one.fetch_overdue.is_none() && one.wants_fetch(now)
            };
            self.sessions.iter().filter(move |(_, session)| is_ready(session)).map(|(node, _)| *node)
        };
        let turn = &mut self.turn;
        if turn.fetches_left == 0 || !ready().any(|node| Some(node) == turn.node) {
            turn.node = ready().find(|node| Some(*node) > turn.node).or_else(|| ready().next());
            turn.fetches_left = TURN_FETCHES_MAX;
        }
        let count = ready().count().max(1);
        let waits = count == 1 || turn.empty_fetches >= count;
        (turn.node, if waits { self.config.fetch_max_wait / count as u32 } else { Duration::ZERO })
    }

    /// Ends all sessions, each with its last acknowledgements. A fetch in flight is awaited first, because Kafka would
    /// let it acquire records for a session that has ended.
    pub fn close(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let time_limit = self.cluster.config().request_timeout;
            loop {
                for (&node, session) in
                    self.sessions.iter_mut().filter(|(_, one)| one.is_open() && !one.is_busy)
                {
                    let Some(connection) = session.connection.clone() else { continue };
                    let request = session.acknowledge(&self.member, true);
                    self.in_flight.spawn(boxed(call(
                        node,
                        connection,
                        request,
                        time_limit,
                        Reply::Acknowledged,
                    )));
                }
                if !self.sessions.values().any(|session| session.is_busy && session.connection.is_some()) {
                    return;
                }
                self.wait().await;
            }
        })
    }
}

async fn connect(node: NodeId, cluster: Cluster, address: String) -> (NodeId, Result<Reply, Error>) {
    let opened = Connection::open(&address, cluster.config()).await;
    (node, opened.map(Reply::Connected))
}

async fn call<R: ApiRequest>(
    node: NodeId,
    connection: Connection,
    request: R,
    time_limit: Duration,
    reply: fn(R::Response) -> Reply,
) -> (NodeId, Result<Reply, Error>) {
    let response = async { connection.call_within(&request, connection.version(R::KEY)?, time_limit).await };
    (node, response.await.map(reply))
}
