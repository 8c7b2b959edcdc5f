//! Prepared statements, and pipelines of their executions.

use std::io;
use std::sync::Arc;

use bytes::{BufMut, BytesMut};
use postgres_protocol::message::frontend;

use super::{Column, Connection, Reader, Result, Row, row};

/// The value of a `$1`.
#[derive(Clone, Copy, Debug)]
pub enum Parameter<'a> {
    Null,
    Text(&'a str),
    /// In the binary format of the parameter's type.
    Binary(&'a [u8]),
}

/// The format of the values in an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Text = 0,
    Binary = 1,
}

/// A statement that one connection has prepared.
#[derive(Clone, Debug)]
pub struct Statement {
    name: Arc<str>,
    parameters: Arc<[u32]>,
    columns: Arc<[Column]>,
}

impl Statement {
    /// The type of each parameter.
    pub fn parameters(&self) -> &[u32] {
        &self.parameters
    }

    pub fn columns(&self) -> &[Column] {
        &self.columns
    }
}

impl Connection {
    /// Runs one statement with parameters in text, and returns its rows as text.
    pub async fn query_with(&mut self, sql: &str, parameters: &[Option<&str>]) -> Result<Vec<Row>> {
        self.check_idle()?;
        let parameters = parameters.iter().map(|text| text.map_or(Parameter::Null, Parameter::Text));
        self.encode(|buffer| {
            frontend::parse("", sql, [], buffer)?;
            execute("", parameters, Format::Text, buffer)
        })?;
        self.sync();
        self.rows().await
    }

    /// The server infers the types that are 0 or missing. Nothing may be queued.
    pub async fn prepare(&mut self, sql: &str, types: &[u32]) -> Result<Statement> {
        self.check_idle()?;
        self.statements += 1;
        let name = format!("s{}", self.statements);
        self.encode(|buffer| {
            frontend::parse(&name, sql, types.iter().copied(), buffer)?;
            frontend::describe(b'S', &name, buffer)
        })?;
        self.sync();
        let mut statement = Statement { name: name.into(), parameters: Arc::new([]), columns: Arc::new([]) };
        loop {
            match self.message().await? {
                (b't', body) => {
                    let mut reader = Reader(body);
                    statement.parameters = (0..reader.u16()?).map(|_| reader.u32()).collect::<Result<_>>()?;
                }
                (b'T', body) => statement.columns = row::columns(body)?.into(),
                (b'Z', _) => return Ok(statement),
                _ => {}
            }
        }
    }

    /// Frees the statement with the next request.
    pub fn deallocate(&mut self, statement: Statement) {
        // Only a zero byte in the name could fail this.
        let _ = self.encode(|buffer| frontend::close(b'S', &statement.name, buffer));
    }

    /// Queues one execution. After an error, nothing of this execution is queued.
    pub fn enqueue<'a>(
        &mut self,
        statement: &Statement,
        parameters: impl IntoIterator<Item = Parameter<'a>>,
        rows: Format,
    ) -> Result<()> {
        self.check_idle()?;
        self.encode(|buffer| execute(&statement.name, parameters, rows, buffer))
    }

    /// Ends the pipeline. [`Connection::next`] sends it and reads the answer. Without a `BEGIN`, the pipeline is one
    /// transaction. After an error the server skips the rest of it.
    pub fn sync(&mut self) {
        frontend::sync(&mut self.wire.outgoing);
        self.open_requests += 1;
    }
}

/// Writes Bind and Execute.
fn execute<'a>(
    statement: &str,
    parameters: impl IntoIterator<Item = Parameter<'a>>,
    rows: Format,
    buffer: &mut BytesMut,
) -> io::Result<()> {
    let parameters: Vec<Parameter<'a>> = parameters.into_iter().collect();
    let count =
        u16::try_from(parameters.len()).map_err(|_| io::Error::other("more than 65535 parameters"))?;
    let bytes = |parameter: &Parameter<'a>| match *parameter {
        Parameter::Null => None,
        Parameter::Text(text) => Some(text.as_bytes()),
        Parameter::Binary(bytes) => Some(bytes),
    };
    let values: usize = parameters.iter().map(|parameter| 6 + bytes(parameter).map_or(0, <[u8]>::len)).sum();
    let length = 14 + statement.len() + values;
    if length >= 1 << 30 {
        return Err(io::Error::other("the parameters have more than 1 GiB"));
    }
    buffer.reserve(length + 16);
    buffer.put_u8(b'B');
    buffer.put_u32(length as u32);
    buffer.put_u8(0);
    buffer.put_slice(statement.as_bytes());
    buffer.put_u8(0);
    buffer.put_u16(count);
    for parameter in &parameters {
        buffer.put_u16(u16::from(matches!(parameter, Parameter::Binary(_))));
    }
    buffer.put_u16(count);
    for value in parameters.iter().map(bytes) {
        buffer.put_i32(value.map_or(-1, |value| value.len() as i32));
        buffer.put_slice(value.unwrap_or_default());
    }
    buffer.put_u16(1);
    buffer.put_u16(rows as u16);
    frontend::execute("", 0, buffer)
}
