//! The connection on which the server sends its binlog, as it does to a replica.

use std::collections::VecDeque;
use std::time::Duration;

use connect_api::{Error, Result};
use connect_db_connections::mysql::{self, BinlogStart, ReplicaConnection, quote_text, within};
use futures_util::FutureExt;
use tokio::time::{Instant, timeout, timeout_at};

use super::Event;
use super::assembler::{Frame, IsIgnored};
use super::frames::{FORMAT_DESCRIPTION, Frames, Next};
use crate::gtids::Gtids;
use crate::position::Position;
use crate::settings::SourceSettings;

/// The server cannot send its binlog from the requested position.
const CANNOT_READ_BINLOG: u16 = 1236;
/// A server sends a `Rotate` and perhaps some heartbeats before it describes the format.
const FIRST_FRAMES_MAX: usize = 1000;

pub enum Opened {
    Stream(Box<Stream>),
    /// The server does not have the position, for this reason.
    Lost(String),
}

pub struct Stream {
    connection: ReplicaConnection,
    frames: Frames,
    /// The frames that `open` has read.
    first: VecDeque<Frame>,
    /// How long the reader has waited since the last bytes. The time between two calls does not count.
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
        let mut connection = ReplicaConnection::open(&settings.options).await?;
        let heartbeat_ns = (settings.silence_max / 4).as_nanos();
        let mut variables = format!(
            "SET @master_heartbeat_period = {heartbeat_ns}, @source_heartbeat_period = {heartbeat_ns}, \
             @mariadb_slave_capability = 4, net_write_timeout = {}",
            settings.write_timeout_s
        );
        let start = match position.gtids.as_ref().filter(|gtids| by_gtids && **gtids != Gtids::default()) {
            Some(gtids) if is_mariadb => {
                variables += &format!(", @slave_connect_state = {}", quote_text(&gtids.to_string()));
                BinlogStart::File { name: "", position: 4 }
            }
            Some(gtids) => BinlogStart::Gtids(gtids.encode()?),
            None => BinlogStart::File { name: &position.file, position: position.pos },
        };
        let limit = settings.options.answer_timeout;
        let opening = async {
            within(limit, connection.execute(&variables)).await?;
            within(limit, connection.request_binlog(settings.server_id, start)).await?;
            let stream = Stream {
                connection,
                frames: Frames::default(),
                first: VecDeque::new(),
                silence: Duration::ZERO,
                silence_max: settings.silence_max,
            };
            let late =
                |_| Error::retriable(format!("the server did not respond in {} ms", limit.as_millis()));
            timeout(limit, stream.begin()).await.map_err(late)?
        };
        opening.await.map_err(|error: Error| error.context("cannot read the binlog"))
    }

    /// The server describes a file's format once it has found the position.
    async fn begin(mut self) -> Result<Opened> {
        while self.first.back().is_none_or(|frame| frame.header.kind != FORMAT_DESCRIPTION) {
            match self.frames.next(&|_| false)? {
                Next::Frame(_) if self.first.len() == FIRST_FRAMES_MAX => {
                    return Err(Error::failed("the server does not describe the format of its binlog"));
                }
                Next::Frame(frame) => self.first.push_back(frame),
                Next::NeedsPiece => self.frames.push(self.connection.piece().await.map_err(mysql::error)?),
                Next::End(Some(mysql_async::Error::Server(error))) if error.code == CANNOT_READ_BINLOG => {
                    return Ok(Opened::Lost(error.message));
                }
                Next::End(error) => return Err(end(error)),
            }
        }
        Ok(Opened::Stream(Box::new(self)))
    }

    /// When the first file was created. Call it before `next`.
    pub fn file_created_s(&self) -> Option<i64> {
        self.first.back().map(|description| description.header.time_s.into())
    }

    /// The next event and its size, or `None` if there is none by the deadline, or without one at once.
    pub async fn next(
        &mut self,
        deadline: Option<Instant>,
        is_ignored: IsIgnored<'_>,
    ) -> Result<Option<(Event, usize)>> {
        let frame = loop {
            if let Some(frame) = self.first.pop_front() {
                break frame;
            }
            match self.frames.next(is_ignored)? {
                Next::Frame(frame) => break frame,
                Next::NeedsPiece if self.receive(deadline).await? => {}
                Next::NeedsPiece => return Ok(None),
                Next::End(error) => return Err(end(error)),
            }
        };
        let size = frame.header.size as usize;
        Ok(Some((Event::of(frame), size)))
    }

    /// Returns whether a piece has arrived in time.
    async fn receive(&mut self, deadline: Option<Instant>) -> Result<bool> {
        let started = Instant::now();
        let received = match deadline {
            Some(deadline) => timeout_at(deadline, self.connection.piece()).await.ok(),
            None => tokio::task::unconstrained(self.connection.piece()).now_or_never(),
        };
        if let Some(piece) = received {
            self.silence = Duration::ZERO;
            self.frames.push(piece.map_err(mysql::error)?);
            return Ok(true);
        }
        self.silence += started.elapsed();
        if self.silence > self.silence_max {
            let silence_ms = self.silence.as_millis();
            return Err(Error::retriable(format!("the server has sent nothing for {silence_ms} ms")));
        }
        Ok(false)
    }
}

fn end(error: Option<mysql_async::Error>) -> Error {
    match error {
        // The next stream tells whether the position is lost.
        Some(error) if mysql::server_code(&error) == Some(CANNOT_READ_BINLOG) => {
            Error::retriable(mysql::error(error))
        }
        Some(error) => mysql::error(error),
        None => Error::retriable("the server has ended the binlog's connection"),
    }
}
