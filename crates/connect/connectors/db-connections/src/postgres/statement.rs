//! Statements in the extended protocol. They have no names, because a pooler hands each transaction to another session.

use std::io;

use bytes::{BufMut, BytesMut};
use postgres_protocol::message::frontend;

use super::{Column, Connection, Result, Row, row};

/// The code of the format of parameters and rows.
const TEXT: u16 = 0;

impl Connection {
    /// Runs one statement with parameters in text, and returns its rows as text.
    pub async fn query_with(&mut self, sql: &str, parameters: &[Option<&str>]) -> Result<Vec<Row>> {
        self.request(|buffer| execute(sql, parameters, buffer))?;
        self.rows().await
    }

    /// The columns of a statement's result. The statement does not run.
    pub async fn describe(&mut self, sql: &str) -> Result<Vec<Column>> {
        self.request(|buffer| {
            frontend::parse("", sql, [], buffer)?;
            frontend::describe(b'S', "", buffer)
        })?;
        let mut columns = Vec::new();
        loop {
            match self.message().await? {
                (b'T', body) => columns = row::columns(body)?,
                (b'Z', _) => return Ok(columns),
                _ => {}
            }
        }
    }

    /// Queues single statements as one request. [`Connection::next`] sends it and reads the answer. After an error the
    /// server skips the rest.
    pub fn start_statements(&mut self, statements: &[&str]) -> Result<()> {
        self.request(|buffer| statements.iter().try_for_each(|sql| execute(sql, &[], buffer)))
    }

    fn request(&mut self, write: impl FnOnce(&mut BytesMut) -> io::Result<()>) -> Result<()> {
        self.check_idle()?;
        self.encode(write)?;
        frontend::sync(&mut self.wire.outgoing);
        self.open_requests += 1;
        Ok(())
    }
}

/// Writes Parse, Bind and Execute.
fn execute(sql: &str, parameters: &[Option<&str>], buffer: &mut BytesMut) -> io::Result<()> {
    let count =
        u16::try_from(parameters.len()).map_err(|_| io::Error::other("more than 65535 parameters"))?;
    let values: usize = parameters.iter().map(|value| 4 + value.map_or(0, str::len)).sum();
    let length = 14 + values;
    if length >= 1 << 30 {
        return Err(io::Error::other("the parameters have more than 1 GiB"));
    }
    frontend::parse("", sql, [], buffer)?;
    buffer.put_u8(b'B');
    buffer.put_u32(length as u32);
    // The empty names of the portal and the statement, and no list of formats, which means text.
    buffer.put_slice(&[0; 4]);
    buffer.put_u16(count);
    for value in parameters {
        buffer.put_i32(value.map_or(-1, |value| value.len() as i32));
        buffer.put_slice(value.unwrap_or_default().as_bytes());
    }
    buffer.put_u16(1);
    buffer.put_u16(TEXT);
    frontend::execute("", 0, buffer)
}
