//! Opens a connection: picks a host, agrees on TLS, logs in, and sets up the session.

use std::time::Duration;

use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{ChannelBinding, SCRAM_SHA_256, ScramSha256};
use postgres_protocol::message::frontend;
use rustix::net::sockopt;
use tokio::net::TcpStream;

use super::wire::{Socket, Wire};
use super::{Connection, Error, Options, Reader, Result, SslMode, Target, quote_literal};

/// The parsers of values rely on these, so they override the options.
const FIXED_SETTINGS: [(&str, &str); 5] = [
    ("client_encoding", "UTF8"),
    ("DateStyle", "ISO"),
    ("extra_float_digits", "3"),
    ("bytea_output", "hex"),
    ("standard_conforming_strings", "on"),
];

/// A pooler such as PgBouncer refuses most other settings in the first message.
const STARTUP_SETTINGS: [&str; 2] = ["application_name", "options"];

const KEEPALIVE_IDLE: Duration = Duration::from_secs(30);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
const KEEPALIVE_PROBES: u32 = 3;

impl Connection {
    /// Connects to the first host that answers and fits `options.target`.
    pub async fn connect(options: &Options) -> Result<Connection> {
        let mut error = Error::config("no host of PostgreSQL is set");
        let mut second_choice = None;
        for (host, port) in &options.hosts {
            let attempt =
                tokio::time::timeout(options.connect_timeout, connect_to(host, *port, options)).await;
            let late = || Error::lost(format_args!("no response in {} s", options.connect_timeout.as_secs()));
            let failure = match attempt.unwrap_or_else(|_| Err(late())) {
                Ok((connection, is_standby)) if options.target.fits(is_standby) => return Ok(connection),
                Ok((connection, _))
                    if matches!(options.target, Target::PreferPrimary | Target::PreferSecondary) =>
                {
                    second_choice.get_or_insert(connection);
                    continue;
                }
                Ok(_) => Error::lost("the server does not have the role that targetServerType asks for"),
                Err(failure) => failure,
            };
            error = failure.context(format_args!("cannot connect to PostgreSQL at {host}:{port}"));
        }
        second_choice.ok_or(error)
    }
}

/// Also tells whether the server is a standby.
async fn connect_to(host: &str, port: u16, options: &Options) -> Result<(Connection, bool)> {
    let mode = options.ssl.mode;
    let with_tls = mode >= SslMode::Prefer;
    let mut connection = match log_in(host, port, with_tls, options).await {
        // pg_hba.conf may accept only the other kind of connection.
        Err(error) if matches!(mode, SslMode::Allow | SslMode::Prefer) && error.code() == Some("28000") => {
            log_in(host, port, !with_tls, options).await.map_err(|_| error)?
        }
        other => other?,
    };
    let chosen = options.settings.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let chosen = chosen.filter(|(name, _)| !STARTUP_SETTINGS.contains(name));
    let settings: Vec<(&str, &str)> =
        [("TimeZone", "UTC")].into_iter().chain(chosen).chain(FIXED_SETTINGS).collect();
    let is_direct = match connection.process {
        Some(process) if options.allows_pooler => format!("pg_backend_pid() = {process}"),
        _ => "true".to_owned(),
    };
    // Settings that outlast the transaction would reach the pooler's other clients, and not this one.
    let sql = format!(
        "SELECT current_setting('server_version_num'), pg_is_in_recovery(), {is_direct}, {}",
        set_configs(&settings, &format!("NOT ({is_direct})"))
    );
    let row = connection.query(&sql).await?.pop().ok_or_else(|| Error::protocol("no version"))?;
    connection.server_version = row.parse(0)?;
    if row.text(2) != Some("t") {
        // A default comes too late for the transaction that sets it.
        let is_read_only = |(name, value): &(&str, &str)| {
            *name == "default_transaction_read_only" && value.eq_ignore_ascii_case("true")
        };
        let read_only = settings.iter().any(is_read_only).then_some(("transaction_read_only", "on"));
        let local: Vec<(&str, &str)> = settings.into_iter().chain(read_only).collect();
        connection.local_settings = Some(format!("SELECT {}", set_configs(&local, "true")));
    }
    Ok((connection, row.text(1) == Some("t")))
}

/// `is_local` is SQL for whether the settings end with the transaction.
fn set_configs(settings: &[(&str, &str)], is_local: &str) -> String {
    let call = |(name, value): &(&str, &str)| {
        format!("set_config({}, {}, {is_local})", quote_literal(name), quote_literal(value))
    };
    settings.iter().map(call).collect::<Vec<_>>().join(", ")
}

async fn log_in(host: &str, port: u16, with_tls: bool, options: &Options) -> Result<Connection> {
    let stream = open_socket(host, port, options.keepalive).await.map_err(Error::lost)?;
    let socket: Box<dyn Socket> =
        if with_tls { options.ssl.negotiate(stream, host).await? } else { Box::new(stream) };
    let mut connection = Connection::new(Wire::new(socket, options.silence_timeout));
    let mut startup = vec![("user", options.user.as_str()), ("client_encoding", "UTF8")];
    startup.extend((!options.database.is_empty()).then_some(("database", options.database.as_str())));
    startup.extend(options.replication.then_some(("replication", "database")));
    let chosen = options.settings.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    startup.extend(chosen.filter(|(name, _)| STARTUP_SETTINGS.contains(name)));
    connection.encode(|buffer| frontend::startup_message(startup, buffer))?;
    authenticate(&mut connection, options).await?;
    connection.rows().await?;
    Ok(connection)
}

async fn open_socket(host: &str, port: u16, keepalive: bool) -> std::io::Result<TcpStream> {
    let stream = TcpStream::connect((host.trim_start_matches('[').trim_end_matches(']'), port)).await?;
    stream.set_nodelay(true)?;
    if keepalive {
        sockopt::set_socket_keepalive(&stream, true)?;
        sockopt::set_tcp_keepidle(&stream, KEEPALIVE_IDLE)?;
        sockopt::set_tcp_keepintvl(&stream, KEEPALIVE_INTERVAL)?;
        sockopt::set_tcp_keepcnt(&stream, KEEPALIVE_PROBES)?;
    }
    Ok(stream)
}

/// The code and the data of the server's next demand.
async fn challenge(connection: &mut Connection) -> Result<(u32, Reader)> {
    match connection.message().await? {
        (b'R', body) => {
            let mut reader = Reader(body);
            Ok((reader.u32()?, reader))
        }
        _ => Err(Error::protocol("an unexpected message during authentication")),
    }
}

async fn authenticate(connection: &mut Connection, options: &Options) -> Result<()> {
    let password = options.password.as_bytes();
    loop {
        match challenge(connection).await? {
            (0, _) => return Ok(()),
            (3 | 5 | 10, _) if password.is_empty() => {
                return Err(Error::config("the server requires a password, but none is set"));
            }
            (3, _) => connection.encode(|buffer| frontend::password_message(password, buffer))?,
            (5, mut salt) => {
                let hash = md5_hash(options.user.as_bytes(), password, salt.u32()?.to_be_bytes());
                connection.encode(|buffer| frontend::password_message(hash.as_bytes(), buffer))?;
            }
            (10, mechanisms)
                if mechanisms.0.split(|&byte| byte == 0).any(|name| name == SCRAM_SHA_256.as_bytes()) =>
            {
                scram(connection, password).await?;
            }
            _ => {
                return Err(Error::config(
                    "the server requires GSSAPI, SSPI or OAuth authentication, which Barnabas does not support. Let \
                     pg_hba.conf accept this user with scram-sha-256 or cert",
                ));
            }
        }
    }
}

async fn scram(connection: &mut Connection, password: &[u8]) -> Result<()> {
    let failed = |error| Error::failed(format_args!("SCRAM authentication has failed: {error}"));
    let skipped = || Error::protocol("no proof that it knows the password");
    let mut scram = ScramSha256::new(password, ChannelBinding::unsupported());
    connection.encode(|buffer| frontend::sasl_initial_response(SCRAM_SHA_256, scram.message(), buffer))?;
    let (11, first) = challenge(connection).await? else { return Err(skipped()) };
    scram.update(&first.0).map_err(failed)?;
    connection.encode(|buffer| frontend::sasl_response(scram.message(), buffer))?;
    let (12, last) = challenge(connection).await? else { return Err(skipped()) };
    scram.finish(&last.0).map_err(failed)
}
