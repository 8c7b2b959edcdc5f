//! The connection that follows the slot. It reports to the server, and hands the log's messages to the decoder.

use std::collections::{BTreeSet, VecDeque};
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use connect_api::{Error, Result};
use connect_db_connections::postgres::{self, Connection, Lsn, Replicated, quote_literal, quote_name};
use tokio::time::{Instant, timeout_at};

use crate::database::{Database, connect, one_row};
use crate::decoder::Decoder;
use crate::feed::Feed;
use crate::pgoutput::Message;
use crate::position::Position;
use crate::setup::Setup;
use crate::timeline::Server;
use crate::toast::Prefetched;

/// The limits of one batch of lookups. Each may bring a large value.
const LOOKUPS_MAX: usize = 64;
const AHEAD_BYTES_MAX: usize = 256 << 10;

pub struct Stream {
    setup: Rc<Setup>,
    connection: Connection,
    pub decoder: Decoder,
    /// The messages that were read ahead for a batch of lookups.
    ahead: VecDeque<Replicated>,
    /// The place of the view that the stream catches up to.
    until: Option<Lsn>,
    /// The server has sent all transactions before this place.
    received: Lsn,
    /// The slot's position.
    confirmed: Lsn,
    next_report: Instant,
    /// The server's process for this connection, while the server is a standby.
    standby_process: Option<u32>,
}

impl Stream {
    pub async fn open(
        setup: Rc<Setup>,
        position: &Position,
        confirmed: Lsn,
        until: Option<Lsn>,
    ) -> Result<Stream> {
        let mut connection = connect(&setup, true).await?;
        let server = Server::identify(&mut connection).await?;
        if position.timeline != Some(server.timeline) {
            return Err(Error::retriable("PostgreSQL has changed its timeline while the task connected."));
        }
        let standby_process = match server.is_standby {
            true => Some(one_row(&mut connection, "SELECT pg_backend_pid()").await?.parse(0)?),
            false => None,
        };
        let from = position.needed();
        let mut names = vec![quote_name(&setup.publication)];
        let sql = format!(
            "SELECT 1 FROM pg_catalog.pg_publication WHERE pubname = {}",
            quote_literal(&setup.insert_publication)
        );
        if !connection.query(&sql).await?.is_empty() {
            names.push(quote_name(&setup.insert_publication));
        }
        // The commands of replication know no `E'...'`, and take a backslash as it is.
        let publication = names.join(",").replace('\'', "''");
        let mut options = format!("proto_version '1', publication_names '{publication}'");
        if connection.server_version() >= 140_000 {
            options += ", messages 'true'";
        }
        options.extend(setup.origin.map(|origin| format!(", origin '{origin}'")));
        let command =
            format!("START_REPLICATION SLOT {} LOGICAL {from} ({options})", quote_name(&setup.slot));
        connection.start_replication(&command).await.map_err(|error| explain(&setup, error))?;
        tracing::info!("The task follows the slot {} from {from}.", setup.slot);
        let decoder = Decoder::new(setup.clone());
        Ok(Stream {
            setup,
            connection,
            decoder,
            ahead: VecDeque::new(),
            until,
            received: Lsn(0),
            confirmed,
            next_report: Instant::now(),
            standby_process,
        })
    }

    /// Emits the changes that have arrived. It waits until `deadline` only while there is no record. Returns true when
    /// the stream has caught up to the view.
    pub async fn read(
        &mut self,
        feed: &mut Feed,
        database: &mut Database,
        mut deadline: Instant,
    ) -> Result<bool> {
        let start = Instant::now();
        if start >= self.next_report {
            self.report().await?;
            // The server may have no second connection to spare. An old timeline can only refuse a later start.
            if let Err(error) = self.follow_standby(feed).await {
                tracing::debug!("Cannot ask the standby for its timeline: {error}");
            }
            // A login that takes longer than the interval would otherwise leave no time to read.
            deadline += start.elapsed();
            self.next_report += start.elapsed();
        }
        while !feed.is_full() && Instant::now() < deadline {
            let has_work = !feed.emitter.is_empty() || self.until.is_none() && feed.emitter.wants_chunk();
            let is_fresh = self.ahead.is_empty();
            let next = match self.ahead.pop_front() {
                None => self.next((!has_work).then_some(deadline)).await?,
                waiting => waiting,
            };
            let Some(next) = next else { break };
            match next {
                Replicated::Keepalive { lsn, wants_reply } => {
                    self.on_keepalive(lsn, wants_reply, feed).await?
                }
                Replicated::Data { lsn, data } => {
                    feed.bytes += data.len();
                    let mut message = Message::read(data)?;
                    if is_fresh {
                        self.decoder.prefetched = match self.decoder.query_for(&mut message) {
                            Some(sql) => self.read_ahead(sql, database).await?,
                            None => Prefetched::default(),
                        };
                    }
                    self.on_message(lsn, message, feed, database).await?;
                }
            }
            if !self.decoder.in_transaction() {
                feed.close_window();
            }
            if let Some(until) = self.until.filter(|until| self.received >= *until) {
                feed.position.commit = until;
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Lets the slot advance to a place that Kafka has stored.
    pub async fn confirm(&mut self, stored: Lsn) -> Result<()> {
        if stored <= self.confirmed || !self.setup.confirms() {
            return Ok(());
        }
        self.confirmed = stored;
        Ok(self.connection.send_status(self.received, stored, false).await?)
    }

    /// Shows the server that the task is alive, and asks it how far it has read the log.
    pub async fn report(&mut self) -> Result<()> {
        self.next_report = Instant::now() + self.setup.millis("status.update.interval.ms");
        let flushed = if self.setup.confirms() { self.confirmed } else { Lsn(0) };
        Ok(self.connection.send_status(self.received, flushed, true).await?)
    }

    pub async fn close(self) {
        self.connection.close().await;
    }

    /// A standby changes its timeline without ending the stream, when it or another standby is promoted.
    async fn follow_standby(&mut self, feed: &mut Feed) -> Result<()> {
        let Some(process) = self.standby_process else { return Ok(()) };
        let mut connection = connect(&self.setup, true).await?;
        let server = Server::identify(&mut connection).await?;
        let sql = format!(
            "SELECT 1 FROM pg_catalog.pg_replication_slots WHERE slot_name = {} AND active_pid = {process}",
            quote_literal(&self.setup.slot)
        );
        let is_same_server = !connection.query(&sql).await?.is_empty();
        connection.close().await;
        if is_same_server && feed.position.timeline != Some(server.timeline) {
            feed.position.timeline = Some(server.timeline);
            feed.save();
            if !server.is_standby {
                self.standby_process = None;
            }
        }
        Ok(())
    }

    /// Queues the messages that have arrived, and runs their lookups together with the `first`.
    async fn read_ahead(&mut self, first: String, database: &mut Database) -> Result<Prefetched> {
        let mut queries = BTreeSet::from([first]);
        let mut xids = Vec::from_iter(self.decoder.xid());
        let mut bytes = 0;
        while queries.len() < LOOKUPS_MAX
            && bytes < AHEAD_BYTES_MAX
            && let Some(next) = self.next(None).await?
        {
            if let Replicated::Data { data, .. } = &next {
                bytes += data.len();
                match Message::read(data.clone())? {
                    Message::Begin { xid, .. } => xids.push(xid),
                    mut message => queries.extend(self.decoder.query_for(&mut message)),
                }
            }
            self.ahead.push_back(next);
        }
        // An answer must not be older than any change that uses it.
        for xid in xids {
            database.wait_for(xid).await?;
        }
        Prefetched::read(database, queries).await
    }

    /// Without a deadline, only a message that has already arrived.
    async fn next(&mut self, deadline: Option<Instant>) -> Result<Option<Replicated>> {
        let mut next = pin!(self.connection.replicated());
        let next = match (poll_fn(|context| Poll::Ready(next.as_mut().poll(context))).await, deadline) {
            (Poll::Ready(next), _) => Some(next),
            (Poll::Pending, Some(deadline)) => timeout_at(deadline, next).await.ok(),
            (Poll::Pending, None) => None,
        };
        next.transpose().map_err(|error| explain(&self.setup, error))
    }

    async fn on_keepalive(&mut self, lsn: Lsn, wants_reply: bool, feed: &mut Feed) -> Result<()> {
        if !self.decoder.in_transaction() {
            self.received = self.received.max(lsn);
            feed.position.commit = feed.position.commit.max(lsn);
        }
        if wants_reply {
            // A server that shuts down waits until `flushed` has reached the log's end, unless the answer has none.
            self.connection.send_status(self.received, Lsn(0), false).await?;
        }
        Ok(())
    }

    async fn on_message(
        &mut self,
        lsn: Lsn,
        message: Message,
        feed: &mut Feed,
        database: &mut Database,
    ) -> Result<()> {
        // What ends after the view is left for the stream that follows the snapshot.
        let (reached, is_after_view) = match &message {
            Message::Begin { commit, .. } => (*commit, self.until.is_some_and(|until| *commit >= until)),
            Message::Commit { end } => (*end, false),
            Message::Logical(logical) if !logical.is_transactional => {
                (lsn, self.until.is_some_and(|until| lsn > until))
            }
            _ => (self.received, false),
        };
        self.received = self.received.max(reached);
        if is_after_view { Ok(()) } else { self.decoder.on_message(lsn, message, feed, database).await }
    }
}

fn explain(setup: &Setup, error: postgres::Error) -> Error {
    match error.code() {
        Some("42704") => Error::failed(format_args!(
            "{error}. A publication must exist before the changes that its slot sends. Drop the \
             slot {}, set snapshot.mode=when_needed and restart the task.",
            setup.slot
        ))
        // A restart would create the publication again.
        .permanent(),
        _ => error.into(),
    }
}
