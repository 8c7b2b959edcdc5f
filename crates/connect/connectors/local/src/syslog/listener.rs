//! The socket of a syslog task, and its connections. They all end when the listener is dropped.

use std::cell::Cell;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use connect_api::{Config, Error, Health, Result, Str};
use tls::{Authority, Properties, ServerTls, Validity};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::mpsc::Sender;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use super::frames::{Frames, MESSAGE_BYTES_MAX};
use crate::encoding::Decoder;

/// A further connection ends the one that has been silent longest. Senders connect again by themselves.
const CONNECTIONS_MAX: usize = 1024;
const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(10);
/// The backoff after a socket's error, such as a lack of file descriptors.
const BACKOFF: Duration = Duration::from_millis(100);
const DROPS_INTERVAL: Duration = Duration::from_secs(2);

pub struct Received {
    pub text: Str,
    pub sender: IpAddr,
    pub at_ms: i64,
}

/// Where the connections put their messages.
#[derive(Clone)]
pub struct Queue {
    pub messages: Sender<Received>,
    pub decoder: Decoder,
    pub health: Health,
}

pub struct Listener {
    _serving: JoinSet<()>,
}

impl Listener {
    pub async fn start(config: &Config, queue: Queue) -> Result<Listener> {
        let address @ (host, port) =
            (config.string("syslog.listen.address"), config.integer("syslog.port") as u16);
        let failed = |error| Error::failed(format_args!("cannot listen on {host}:{port}: {error}"));
        let mut serving = JoinSet::new();
        if config.string("syslog.listener").eq_ignore_ascii_case("UDP") {
            let socket = UdpSocket::bind(address).await.map_err(failed)?;
            if let Ok(status) = rustix::fs::fstat(&socket) {
                serving.spawn_local(count_drops(status.st_ino.to_string(), queue.health.clone()));
            }
            serving.spawn_local(receive(socket, queue));
        } else {
            serving.spawn_local(accept(
                TcpListener::bind(address).await.map_err(failed)?,
                acceptor(config)?,
                queue,
            ));
        }
        Ok(Listener { _serving: serving })
    }
}

/// The TLS of a `TCPSSL` listener.
pub fn acceptor(config: &Config) -> Result<Option<TlsAcceptor>> {
    let files = [
        ("ssl.keystore.key", "syslog.ssl.key.path"),
        ("ssl.keystore.certificate.chain", "syslog.ssl.cert.chain.path"),
    ];
    let is_self_signed = config.boolean("syslog.ssl.self.signed.certificate.enable");
    if !config.string("syslog.listener").eq_ignore_ascii_case("TCPSSL") {
        if is_self_signed || files.iter().any(|(_, key)| !config.string(key).is_empty()) {
            return Err(Error::config(
                "a certificate needs syslog.listener=TCPSSL. TCP and UDP are not encrypted",
            ));
        }
        return Ok(None);
    }
    let mut store = Properties::from([("ssl.keystore.type".into(), "PEM".into())]);
    if is_self_signed {
        let issued = Authority::new("syslog")
            .and_then(|own| own.issue("CN=syslog", &["localhost"], Validity::days(3650)));
        store.extend(issued.map_err(Error::config)?.properties());
    } else {
        for (setting, key) in files {
            store.insert(setting.into(), crate::read_text(key, config.string(key))?);
        }
        store.insert("ssl.key.password".into(), config.string("syslog.ssl.key.password").into());
    }
    Ok(Some(ServerTls::load(&store).map_err(Error::config)?.config.into()))
}

async fn receive(socket: UdpSocket, queue: Queue) {
    // The kernel drops what does not fit while the task sends a batch. It may grant less.
    let _ = rustix::net::sockopt::set_socket_recv_buffer_size(&socket, 8 << 20);
    let mut buffer = vec![0; 1 << 16];
    loop {
        match socket.recv_from(&mut buffer).await {
            Ok((size, sender)) => {
                for piece in buffer[..size].chunks(MESSAGE_BYTES_MAX) {
                    deliver(piece, sender.ip(), &queue).await;
                }
            }
            Err(_) => sleep(BACKOFF).await,
        }
    }
}

/// Counts the datagrams that the kernel drops for the socket with this inode. Only Linux tells them.
async fn count_drops(inode: String, health: Health) {
    let mut counted = 0;
    loop {
        let mut tables = ["/proc/net/udp", "/proc/net/udp6"].into_iter().flat_map(std::fs::read_to_string);
        let drops = tables.find_map(|table| drops_of(&table, &inode)).unwrap_or(counted);
        if drops > counted {
            let text = "The kernel has dropped syslog messages that came too fast. Raise net.core.rmem_max and \
                        syslog.queue.max.size, or use TCP.";
            health.count_loss("dropped", drops - counted, text);
        }
        counted = drops;
        sleep(DROPS_INTERVAL).await;
    }
}

/// The inode is the tenth column, and the drops are the thirteenth.
fn drops_of(table: &str, inode: &str) -> Option<u64> {
    let row = table.lines().find(|row| row.split_whitespace().nth(9) == Some(inode))?;
    row.split_whitespace().nth(12)?.parse().ok()
}

async fn accept(listener: TcpListener, tls: Option<TlsAcceptor>, queue: Queue) {
    let (mut tasks, mut connections) = (JoinSet::new(), Vec::<(AbortHandle, Rc<Cell<Instant>>)>::new());
    loop {
        let Ok((stream, address)) = listener.accept().await else {
            sleep(BACKOFF).await;
            continue;
        };
        while tasks.try_join_next().is_some() {}
        connections.retain(|(task, _)| !task.is_finished());
        if connections.len() >= CONNECTIONS_MAX {
            let quietest = (0..connections.len()).min_by_key(|&index| connections[index].1.get());
            connections.swap_remove(quietest.unwrap_or(0)).0.abort();
        }
        let heard_at = Rc::new(Cell::new(Instant::now()));
        let connection =
            Connection { sender: address.ip(), queue: queue.clone(), heard_at: heard_at.clone() };
        connections.push((tasks.spawn_local(connection.serve(stream, tls.clone())), heard_at));
    }
}

struct Connection {
    sender: IpAddr,
    queue: Queue,
    heard_at: Rc<Cell<Instant>>,
}

impl Connection {
    async fn serve(self, stream: TcpStream, tls: Option<TlsAcceptor>) {
        // A sender may be silent for days, so only the kernel can tell that it is gone.
        let _ = rustix::net::sockopt::set_socket_keepalive(&stream, true);
        let Some(tls) = tls else { return self.read(stream).await };
        match timeout(HANDSHAKE_TIME_MAX, tls.accept(stream)).await {
            Ok(Ok(stream)) => self.read(stream).await,
            Ok(Err(error)) => {
                tracing::info!("the TLS handshake of the syslog sender {} failed: {error}", self.sender)
            }
            Err(_) => tracing::info!("the syslog sender {} did not finish its TLS handshake", self.sender),
        }
    }

    async fn read(&self, mut stream: impl AsyncRead + Unpin) {
        let mut frames = Frames::default();
        loop {
            while let Some(message) = frames.next() {
                self.heard_at.set(Instant::now());
                deliver(&message, self.sender, &self.queue).await;
            }
            frames.buffer.reserve(4096);
            if !stream.read_buf(&mut frames.buffer).await.is_ok_and(|size| size > 0) {
                return deliver(&frames.buffer, self.sender, &self.queue).await;
            }
        }
    }
}

/// Copies the message, so that it keeps no buffer of a connection in memory.
async fn deliver(message: &[u8], sender: IpAddr, queue: &Queue) {
    let Some(last) = message.iter().rposition(|byte| !b"\r\n\0".contains(byte)) else { return };
    if last + 1 == MESSAGE_BYTES_MAX {
        let text = "A syslog message of more than 48 KiB becomes several records. Send shorter ones.";
        queue.health.count_loss("pieces", 1, text);
    }
    let at_ms = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as i64);
    let bytes = Bytes::copy_from_slice(&message[..=last]);
    // A decoder of messages replaces bad bytes, and never fails.
    let Ok(text) = queue.decoder.decode(queue.decoder.usual(), bytes, || format!("A message from {sender}"))
    else {
        return;
    };
    // The queue closes only when the task ends.
    let _ = queue.messages.send(Received { text, sender: sender.to_canonical(), at_ms }).await;
}
