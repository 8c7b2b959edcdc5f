//! The connection on which the server sends its binlog, as it does to a replica.

use std::collections::VecDeque;
use std::time::Duration;

use connect_api::{Error, Result};
use connect_db_connections::mysql::{self, quote_text, within};
use futures_util::{FutureExt, StreamExt};
use mysql_async::binlog::events::Event as Frame;
use mysql_async::prelude::Queryable;
use mysql_async::{BinlogStream, BinlogStreamRequest, Sid};
use tokio::time::{Instant, timeout_at};

use super::Event;
use crate::position::Position;
use crate::settings::SourceSettings;

/// The server cannot send its binlog from the requested position.
const CANNOT_READ_BINLOG: u16 = 1236;
const FORMAT_DESCRIPTION: u8 = 15;

pub enum Opened {
    Stream(Box<Stream>),
    /// The server does not have the position, for this reason.
    Lost(String),
}

pub struct Stream {
    frames: BinlogStream,
    /// The frames that `open` has read.
    first: VecDeque<Frame>,
    /// How long the reader has waited since the last frame. The time between two calls does not count.
    silence: Duration,
    silence_max: Duration,
}

impl Stream {
    /// Asks for the binlog from `position`, by its GTIDs if `by_gtids`.
    pub async fn open(
        settings: &SourceSettings,
        is_mariadb: bool,
        position: &Position,
        by_gtids: bool,
    ) -> Result<Opened> {
        let mut connection = settings.options.connect().await?;
        let gtids = position.gtids.as_ref().filter(|_| by_gtids).map(ToString::to_string);
        let heartbeat_ns = (settings.silence_max / 4).as_nanos();
        let mut variables = format!(
            "SET @master_heartbeat_period = {heartbeat_ns}, @source_heartbeat_period = {heartbeat_ns}, \
             @mariadb_slave_capability = 4, net_write_timeout = {}",
            settings.write_timeout_s
        );
        let mut request = BinlogStreamRequest::new(settings.server_id);
        match gtids.filter(|gtids| !gtids.is_empty()) {
            Some(gtids) if is_mariadb => {
                variables += &format!(", @slave_connect_state = {}", quote_text(&gtids))
            }
            Some(gtids) => request = request.with_gtid().with_gtid_set(sids(&gtids)?),
            None => request = request.with_filename(position.file.as_bytes()).with_pos(position.pos),
        }
        let opening = async {
            connection.query_drop(variables).await?;
            match Stream::begin(connection.get_binlog_stream(request).await?, settings.silence_max).await {
                Err(mysql_async::Error::Server(error)) if error.code == CANNOT_READ_BINLOG => {
                    Ok(Opened::Lost(error.message))
                }
                stream => stream.map(|stream| Opened::Stream(Box::new(stream))),
            }
        };
        within(settings.options.answer_timeout, opening)
            .await
            .map_err(|error| error.context("cannot read the binlog"))
    }

    /// The server describes a file's format once it has found the position.
    async fn begin(mut frames: BinlogStream, silence_max: Duration) -> mysql_async::Result<Stream> {
        let mut first = VecDeque::<Frame>::new();
        while first.back().is_none_or(|frame| frame.header().event_type_raw() != FORMAT_DESCRIPTION) {
            first.push_back(frames.next().await.ok_or(mysql_async::DriverError::ConnectionClosed)??);
        }
        Ok(Stream { frames, first, silence: Duration::ZERO, silence_max })
    }

    /// The next event and its size, or `None` if there is none by the deadline, or without one at once.
    pub async fn next(&mut self, deadline: Option<Instant>) -> Result<Option<(Event, usize)>> {
        let frame = match self.first.pop_front() {
            Some(frame) => Some(frame),
            None => self.receive(deadline).await?,
        };
        Ok(frame.map(|frame| (Event::of(&frame), frame.data().len())))
    }

    async fn receive(&mut self, deadline: Option<Instant>) -> Result<Option<Frame>> {
        let started = Instant::now();
        let received = match deadline {
            Some(deadline) => timeout_at(deadline, self.frames.next()).await.ok(),
            None => tokio::task::unconstrained(self.frames.next()).now_or_never(),
        };
        self.silence = if received.is_some() { Duration::ZERO } else { self.silence + started.elapsed() };
        match received {
            Some(Some(Ok(frame))) => Ok(Some(frame)),
            // The next stream tells whether the position is lost.
            Some(Some(Err(error))) if mysql::server_code(&error) == Some(CANNOT_READ_BINLOG) => {
                Err(Error::retriable(mysql::error(error)))
            }
            Some(Some(Err(error))) => Err(mysql::error(error)),
            Some(None) => Err(Error::retriable("the server has ended the binlog's connection")),
            None if self.silence > self.silence_max => Err(Error::retriable(format!(
                "the server has sent nothing for {} ms",
                self.silence.as_millis()
            ))),
            None => Ok(None),
        }
    }
}

fn sids(gtids: &str) -> Result<Vec<Sid<'static>>> {
    let sid =
        |text: &str| text.parse().map_err(|_| Error::config(format!("'{text}' is not a GTID set of MySQL")));
    gtids.split(',').map(sid).collect()
}
