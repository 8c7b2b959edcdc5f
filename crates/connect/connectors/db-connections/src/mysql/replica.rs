//! The connection on which a replica gets the binlog. It does not use `mysql_async`, whose binlog stream panics at a
//! short packet and unpacks a compressed transaction all at once.

use std::sync::Arc;

use bytes::BufMut;
use connect_api::{Error, Result};
use rustls::ClientConfig;
use tokio::net::TcpStream;

use super::packets::{Codec, Packets, Piece, unexpected};
use super::{Options, SslMode, handshake, login, within};

const COM_QUERY: u8 = 0x03;
const COM_BINLOG_DUMP: u8 = 0x12;
const COM_REGISTER_SLAVE: u8 = 0x15;
const COM_BINLOG_DUMP_GTID: u8 = 0x1e;
const BINLOG_THROUGH_GTID: u16 = 4;
/// The position of a file's first event.
const FIRST_POSITION: u64 = 4;

/// Where the server starts to send.
pub enum BinlogStart<'a> {
    File {
        name: &'a str,
        position: u64,
    },
    /// After the transactions in this encoded GTID set of MySQL.
    Gtids(Vec<u8>),
}

pub struct ReplicaConnection(Packets);

impl ReplicaConnection {
    /// Connects and logs in, with the same session as [`Options::connect`].
    pub async fn open(options: &Options) -> Result<ReplicaConnection> {
        let tls = tls_config(options)?;
        let login = async {
            let mut connection = match ReplicaConnection::log_in(options, tls).await {
                Err(error) if options.may_drop_tls_after(&error) => {
                    ReplicaConnection::log_in(options, None).await?
                }
                outcome => outcome?,
            };
            for statement in options.session_statements() {
                connection.execute(&statement).await?;
            }
            Ok(connection)
        };
        let connection = within(options.connect_timeout, login).await;
        connection.map_err(|error| error.context(format!("cannot connect to {}", options.address())))
    }

    async fn log_in(options: &Options, tls: Option<ClientConfig>) -> mysql_async::Result<ReplicaConnection> {
        let socket = TcpStream::connect((options.host.as_str(), options.port)).await?;
        socket.set_nodelay(true)?;
        let packets = Packets { socket: Box::new(socket), codec: Codec::default() };
        handshake::log_in(packets, options, tls).await.map(ReplicaConnection)
    }

    /// Runs a statement that returns no rows.
    pub async fn execute(&mut self, sql: &str) -> mysql_async::Result<()> {
        self.call(&[&[COM_QUERY], sql.as_bytes()].concat()).await
    }

    /// Registers the replica, and asks for the binlog. From then on, only `piece` may be called.
    pub async fn request_binlog(
        &mut self,
        server_id: u32,
        start: BinlogStart<'_>,
    ) -> mysql_async::Result<()> {
        // The server sends nothing to a replica that might not understand checksums.
        self.execute("SET @master_binlog_checksum='ALL'").await?;
        let mut register = vec![COM_REGISTER_SLAVE];
        register.put_u32_le(server_id);
        // The replica has no host, user, password, port, rank or source id to report.
        register.put_bytes(0, 1 + 1 + 1 + 2 + 4 + 4);
        self.call(&register).await?;
        let mut dump = Vec::new();
        match start {
            BinlogStart::File { name, position } => {
                dump.put_u8(COM_BINLOG_DUMP);
                dump.put_u32_le(position as u32);
                dump.put_u16_le(0);
                dump.put_u32_le(server_id);
                dump.put_slice(name.as_bytes());
            }
            BinlogStart::Gtids(set) => {
                dump.put_u8(COM_BINLOG_DUMP_GTID);
                dump.put_u16_le(BINLOG_THROUGH_GTID);
                dump.put_u32_le(server_id);
                // The name of the file is empty.
                dump.put_u32_le(0);
                dump.put_u64_le(FIRST_POSITION);
                dump.put_u32_le(set.len() as u32);
                dump.put_slice(&set);
            }
        }
        self.command(&dump).await
    }

    /// The next bytes of the binlog's packets. Dropping the future loses nothing.
    pub async fn piece(&mut self) -> mysql_async::Result<Piece> {
        self.0.piece().await
    }

    async fn call(&mut self, command: &[u8]) -> mysql_async::Result<()> {
        self.command(command).await?;
        match self.0.response().await?.first() {
            Some(0) => Ok(()),
            _ => Err(unexpected("an unknown response to a command")),
        }
    }

    async fn command(&mut self, command: &[u8]) -> mysql_async::Result<()> {
        self.0.codec.sequence = 0;
        Ok(self.0.send(command).await?)
    }
}

fn tls_config(options: &Options) -> Result<Option<ClientConfig>> {
    let load = |stores| tls::ClientTls::load(stores).map(|tls| tls.config).map_err(Error::config);
    let mut stores = options.tls.clone();
    match options.ssl_mode {
        SslMode::Disabled => return Ok(None),
        SslMode::Preferred | SslMode::Required => {
            let mut config = crate::unchecked_tls::config().map_err(Error::failed)?;
            if stores.contains_key(login::KEY_STORE) {
                config.client_auth_cert_resolver = Arc::clone(&load(&options.tls)?.client_auth_cert_resolver);
            }
            return Ok(Some(config));
        }
        SslMode::VerifyCa => {
            stores.insert("ssl.endpoint.identification.algorithm".to_owned(), String::new());
        }
        SslMode::VerifyIdentity => {}
    }
    Ok(Some(Arc::unwrap_or_clone(load(&stores)?)))
}
