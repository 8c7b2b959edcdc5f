//! The bytes of an MQTT or AMQP connection. Local tasks own the socket, so keep-alives go on while the worker calls
//! neither `poll` nor `put`. They stop reading when the connector does not take the bytes, which holds the server back.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use connect_api::{Error, Result};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter, ReadHalf, WriteHalf};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::net::{Stream, lost, within};

const CHUNK_BYTES: usize = 64 << 10;
const CHUNKS_MAX: usize = 64;
/// The largest message that a connector accepts. RabbitMQ 3 has the same limit.
pub const MESSAGE_BYTES_MAX: usize = 128 << 20;
/// A poll ends when its messages have this size, and so does a sink's batch.
pub const BATCH_BYTES_MAX: usize = 8 << 20;

/// Dropping it closes the connection.
pub struct Wire {
    /// What has been received and not yet parsed.
    pub input: BytesMut,
    chunks: mpsc::Receiver<Result<Bytes>>,
    output: mpsc::UnboundedSender<Bytes>,
    ping: &'static [u8],
    pings: Rc<Cell<u64>>,
    silence_max: Rc<Cell<Duration>>,
    tasks: JoinSet<()>,
}

impl Wire {
    /// `ping` is the protocol's keep-alive.
    pub fn new(stream: Box<dyn Stream>, ping: &'static [u8]) -> Wire {
        let (reader, writer) = tokio::io::split(stream);
        let ((received, chunks), (output, queued)) = (mpsc::channel(CHUNKS_MAX), mpsc::unbounded_channel());
        let (silence_max, mut tasks) = (Rc::new(Cell::new(Duration::MAX)), JoinSet::new());
        tasks.spawn_local(read(reader, received, Rc::clone(&silence_max)));
        // The reader reports a broken connection, after the bytes in which the server may have said why.
        tasks.spawn_local(async move { drop(write(writer, queued).await) });
        Wire { input: BytesMut::new(), chunks, output, ping, pings: Rc::default(), silence_max, tasks }
    }

    /// Pings twice in each `interval`, and ends the connection when the server is silent for two intervals. The limit
    /// counts from the server's next bytes on.
    pub fn keep_alive(&mut self, interval: Duration) {
        self.silence_max.set(interval * 2);
        let (output, ping, pings) = (self.output.clone(), self.ping, Rc::clone(&self.pings));
        self.tasks.spawn_local(async move {
            loop {
                sleep(interval / 2).await;
                pings.set(pings.get() + 1);
                let _ = output.send(Bytes::from_static(ping));
            }
        });
    }

    /// Pings now. Returns the number of all pings so far.
    pub fn ping(&self) -> u64 {
        self.send(Bytes::from_static(self.ping));
        self.pings.set(self.pings.get() + 1);
        self.pings.get()
    }

    /// Queues bytes. The caller bounds their amount by waiting for the server's answers.
    pub fn send(&self, bytes: Bytes) {
        let _ = self.output.send(bytes);
    }

    /// Adds to `input`. Dropping the future loses nothing.
    pub async fn receive(&mut self) -> Result<()> {
        let chunk = self.chunks.recv().await.unwrap_or_else(|| Err(closed()))?;
        self.input.extend_from_slice(&chunk);
        Ok(())
    }

    /// Waits a moment for the server to close the connection. Closing it first could discard the last acknowledgements.
    pub async fn linger(mut self) {
        let drained = async { while let Some(Ok(_)) = self.chunks.recv().await {} };
        let _ = timeout(Duration::from_secs(1), drained).await;
    }
}

fn closed() -> Error {
    Error::retriable("the server has closed the connection")
}

async fn read(
    mut reader: ReadHalf<Box<dyn Stream>>,
    received: mpsc::Sender<Result<Bytes>>,
    silence_max: Rc<Cell<Duration>>,
) {
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        let reading = async { reader.read(&mut buffer).await.map_err(lost) };
        let chunk = match within(silence_max.get(), "a sign of life from the server", reading).await {
            Ok(0) => Err(closed()),
            outcome => outcome.map(|count| Bytes::copy_from_slice(&buffer[..count])),
        };
        let is_last = chunk.is_err();
        if received.send(chunk).await.is_err() || is_last {
            return;
        }
    }
}

async fn write(
    writer: WriteHalf<Box<dyn Stream>>,
    mut queued: mpsc::UnboundedReceiver<Bytes>,
) -> std::io::Result<()> {
    let mut writer = BufWriter::with_capacity(CHUNK_BYTES, writer);
    while let Some(bytes) = queued.recv().await {
        writer.write_all(&bytes).await?;
        if queued.is_empty() {
            writer.flush().await?;
        }
    }
    Ok(())
}
