//! A connection to Redis that is opened when it is needed. Errors of the server are sorted by what the task must do.

use std::time::Duration;

use connect_api::{Error, Result};
use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, Cmd, Pipeline, RedisConnectionInfo, Value, cmd};
use tokio::task::JoinSet;

use super::limited::{Limited, Received};
use super::server::{NO_CLUSTER, Server};
use crate::net::within;

/// The answers to one pipeline. Redis itself takes values of up to 512 MiB.
const ANSWER_BYTES_MAX: usize = 1 << 30;

pub struct Client {
    server: Server,
    received: Received,
    /// Dropping the set closes the socket.
    connection: Option<(MultiplexedConnection, JoinSet<()>)>,
}

impl Client {
    /// Connects at once, so that a wrong address or login fails the task's start.
    pub async fn open(server: Server) -> Result<Client> {
        Client::open_with_limit(server, ANSWER_BYTES_MAX).await
    }

    pub async fn open_with_limit(server: Server, answer_bytes_max: usize) -> Result<Client> {
        let mut client = Client { server, received: Received::new(answer_bytes_max), connection: None };
        client.run(&Pipeline::new(), Duration::ZERO).await?;
        Ok(client)
    }

    /// Connects and disconnects. Returns the sentence for a connection test.
    pub async fn test(server: Server) -> Result<String> {
        Client::open(server).await.map(|_| "Redis accepts the connection.".to_owned())
    }

    /// Ends the connection, and with it a transaction or a `WATCH`.
    pub fn disconnect(&mut self) {
        self.connection = None;
    }

    /// An answer for each command. Some may be errors. `blocking` is the time for which the commands may wait.
    pub async fn run(&mut self, commands: &Pipeline, blocking: Duration) -> Result<Vec<Value>> {
        self.received.reset();
        let running = async {
            let (mut connection, driver) = match self.connection.take() {
                Some(connection) => connection,
                None => connect(&self.server, self.received.clone()).await?,
            };
            let answers = send(&mut connection, commands, self.server.answer_time_max + blocking).await?;
            self.connection = Some((connection, driver));
            Ok(answers)
        };
        let mut outcome: Result<_> = running.await;
        if self.received.is_too_large() {
            outcome = Err(Error::failed("a response is larger than 1 GiB. Lower batch.size"));
        }
        outcome.map_err(|error| error.context(format_args!("Redis at {}", self.server.endpoint)))
    }

    /// An answer for each command. The first error fails the call and ends the connection.
    pub async fn ask_all(&mut self, commands: &Pipeline, blocking: Duration) -> Result<Vec<Value>> {
        let answers = self.run(commands, blocking).await?;
        let checked: Result<Vec<Value>> = answers.into_iter().map(checked).collect();
        checked.inspect_err(|_| self.disconnect())
    }

    pub async fn ask(&mut self, command: Cmd) -> Result<Value> {
        Ok(self
            .ask_all(Pipeline::new().add_command(command), Duration::ZERO)
            .await?
            .pop()
            .unwrap_or_default())
    }
}

async fn connect(server: &Server, received: Received) -> Result<(MultiplexedConnection, JoinSet<()>)> {
    let stream = Limited { stream: server.endpoint.connect(server.connect_time_max).await?, received };
    let info = RedisConnectionInfo::default().set_skip_set_lib_name();
    let config = AsyncConnectionConfig::new().set_response_timeout(None);
    let opening = MultiplexedConnection::new_with_config(&info, stream, config);
    let (mut connection, driver) = opening.await.map_err(Error::retriable)?;
    let (mut drivers, mut greeting) = (JoinSet::new(), Pipeline::new());
    drivers.spawn_local(driver);
    if !server.username.is_empty() || !server.password.is_empty() {
        greeting
            .cmd("AUTH")
            .arg(Some(&server.username).filter(|name| !name.is_empty()))
            .arg(&server.password);
    }
    if server.database != 0 {
        greeting.cmd("SELECT").arg(server.database);
    }
    greeting.add_command(cmd("INFO")).arg("cluster");
    let mut answers = send(&mut connection, &greeting, server.answer_time_max).await?;
    match answers.pop() {
        Some(Value::BulkString(info)) if String::from_utf8_lossy(&info).contains("cluster_enabled:1") => {
            return Err(Error::config(NO_CLUSTER));
        }
        // The user may lack the right to ask.
        Some(Value::ServerError(error)) if error.code() != "NOAUTH" => {}
        other => answers.extend(other),
    }
    answers.into_iter().try_for_each(|answer| checked(answer).map(drop))?;
    Ok((connection, drivers))
}

async fn send(
    connection: &mut MultiplexedConnection,
    commands: &Pipeline,
    limit: Duration,
) -> Result<Vec<Value>> {
    if commands.is_empty() {
        return Ok(Vec::new());
    }
    let sending = async {
        connection.send_packed_commands(commands, 0, commands.len()).await.map_err(Error::retriable)
    };
    within(limit, "a response", sending).await
}

/// Turns an answer that is an error into an `Err`.
pub fn checked(answer: Value) -> Result<Value> {
    let Value::ServerError(error) = answer else { return Ok(answer) };
    let details = error.details().unwrap_or_default();
    // Redis repeats the arguments of a command that it does not know.
    let details = details.split(", with args").next().unwrap_or_default();
    let message = format!("Redis says {} {details}", error.code());
    Err(match error.code() {
        "LOADING" | "BUSY" | "OOM" | "READONLY" | "MASTERDOWN" | "MISCONF" | "NOREPLICAS" | "TRYAGAIN"
        | "NOGROUP" | "UNBLOCKED" => Error::retriable(message),
        "MOVED" | "ASK" | "CROSSSLOT" | "CLUSTERDOWN" => {
            Error::config(format_args!("{message}. {NO_CLUSTER}"))
        }
        "NOAUTH" | "WRONGPASS" => Error::failed(format_args!("{message} Check redis.password.")),
        _ if details.starts_with("unknown command") => Error::failed(format_args!(
            "{message}. The server is too old, or lacks the module with this command."
        )),
        _ => Error::failed(message),
    })
}

/// The items of an array. Any other answer has none.
pub fn items(answer: Value) -> std::vec::IntoIter<Value> {
    match answer {
        Value::Array(items) => items.into_iter(),
        _ => Vec::new().into_iter(),
    }
}

/// A string's text. Bytes that are not UTF-8 are replaced.
pub fn text(answer: Value) -> Option<String> {
    match answer {
        Value::BulkString(bytes) => Some(
            String::from_utf8(bytes)
                .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned()),
        ),
        Value::SimpleString(text) => Some(text),
        _ => None,
    }
}
