//! Requests and their answers. A request ends with `ReadyForQuery`, and the caller reads to that end before the next
//! request. The server's error is held back until then, so the connection is usable after it.

use std::time::Duration;

use bytes::Bytes;
use postgres_protocol::message::frontend;

use super::wire::Wire;
use super::{Column, Error, Reader, Result, Row, row};

const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// One part of an answer.
#[derive(Debug)]
pub enum Reply {
    /// The columns of the rows that follow. Only simple queries have them.
    Columns(Vec<Column>),
    Row(Row),
    /// A statement has succeeded, with this number of rows.
    Complete(u64),
    /// The answer has ended.
    Ready,
}

/// A session with PostgreSQL.
pub struct Connection {
    pub(super) wire: Wire,
    pub(super) server_version: u32,
    /// The process that the login has named. A pooler names one that the server does not have.
    pub(super) process: Option<u32>,
    pub(super) local_settings: Option<String>,
    /// Requests whose end has not been read.
    pub(super) open_requests: usize,
    in_transaction: bool,
    error: Option<Error>,
}

impl Connection {
    /// The login is the first request.
    pub(super) fn new(wire: Wire) -> Connection {
        Connection {
            wire,
            server_version: 0,
            process: None,
            local_settings: None,
            open_requests: 1,
            in_transaction: false,
            error: None,
        }
    }

    /// The version as a number: 150004 is 15.4.
    pub fn server_version(&self) -> u32 {
        self.server_version
    }

    /// Behind a pooler, the `SELECT` that each transaction must run for the settings. See [`super::Options::allows_pooler`].
    pub fn local_settings(&self) -> Option<&str> {
        self.local_settings.as_deref()
    }

    /// Whether only a new connection helps.
    pub fn is_broken(&self) -> bool {
        self.wire.is_broken
    }

    /// Whether a transaction was open, or had failed, at the end of the last answer.
    pub fn in_transaction(&self) -> bool {
        self.in_transaction
    }

    /// Says goodbye, which keeps a warning out of the server's log. The server rolls an open transaction back.
    pub async fn close(mut self) {
        // The rest of a request could commit a transaction.
        if self.wire.outgoing.is_empty() {
            frontend::terminate(&mut self.wire.outgoing);
            let _ = tokio::time::timeout(CLOSE_TIMEOUT, self.wire.shut_down()).await;
        }
    }

    /// Runs one or more statements, and returns all their rows as text.
    pub async fn query(&mut self, sql: &str) -> Result<Vec<Row>> {
        self.start_query(sql)?;
        self.rows().await
    }

    /// Queues one or more statements. [`Connection::next`] sends them and reads the answer.
    pub fn start_query(&mut self, sql: &str) -> Result<()> {
        self.check_idle()?;
        self.encode(|buffer| frontend::query(sql, buffer))?;
        self.open_requests += 1;
        Ok(())
    }

    /// The next part of the answer. The future may be dropped and made again.
    #[allow(clippy::should_implement_trait, reason = "an iterator cannot wait")]
    pub async fn next(&mut self) -> Result<Reply> {
        while self.open_requests > 0 {
            match self.message().await? {
                (b'T', body) => return row::columns(body).map(Reply::Columns),
                (b'D', body) => return Row::read(body).map(Reply::Row),
                (b'C', body) => return Ok(Reply::Complete(row_count(body)?)),
                (b'Z', _) => break,
                _ => {}
            }
        }
        Ok(Reply::Ready)
    }

    /// The next row of the answer, or `None` at its end. The future may be dropped and made again.
    pub async fn next_row(&mut self) -> Result<Option<Row>> {
        loop {
            match self.next().await? {
                Reply::Row(row) => return Ok(Some(row)),
                Reply::Ready => return Ok(None),
                Reply::Columns(_) | Reply::Complete(_) => {}
            }
        }
    }

    pub(super) async fn rows(&mut self) -> Result<Vec<Row>> {
        let mut rows = Vec::new();
        while let Some(row) = self.next_row().await? {
            rows.push(row);
        }
        Ok(rows)
    }

    /// The next message that is neither an error nor a notice.
    pub(super) async fn message(&mut self) -> Result<(u8, Bytes)> {
        loop {
            let (tag, body) = self.wire.receive().await?;
            match tag {
                b'E' => self.on_error(&body)?,
                b'N' => tracing::debug!("PostgreSQL says: {}", Error::from_server(&body)),
                b'K' => self.process = Some(Reader(body).u32()?),
                b'Z' => {
                    self.open_requests = self.open_requests.saturating_sub(1);
                    self.in_transaction = body.first() != Some(&b'I');
                    return self.error.take().map_or(Ok((tag, body)), Err);
                }
                _ => return Ok((tag, body)),
            }
        }
    }

    fn on_error(&mut self, body: &Bytes) -> Result<()> {
        let error = Error::from_server(body);
        if error.is_fatal {
            self.wire.is_broken = true;
            return Err(error);
        }
        self.error.get_or_insert(error);
        Ok(())
    }

    /// A caller that has dropped a request must not get its answer for the next request.
    pub(super) fn check_idle(&mut self) -> Result<()> {
        self.wire.is_broken |= self.open_requests > 0;
        if self.wire.is_broken {
            return Err(Error::lost(
                "the connection to PostgreSQL is lost: an earlier request has not ended",
            ));
        }
        Ok(())
    }

    /// Queues whole messages, or nothing.
    pub(super) fn encode(
        &mut self,
        write: impl FnOnce(&mut bytes::BytesMut) -> std::io::Result<()>,
    ) -> Result<()> {
        let before = self.wire.outgoing.len();
        write(&mut self.wire.outgoing).map_err(|error| {
            self.wire.outgoing.truncate(before);
            Error::unsendable(error)
        })
    }
}

/// The number at the end of a tag such as `INSERT 0 5`.
fn row_count(body: Bytes) -> Result<u64> {
    Ok(Reader(body).text()?.rsplit(' ').next().and_then(|count| count.parse().ok()).unwrap_or(0))
}
