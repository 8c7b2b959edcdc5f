//! Ends a tool whose bootstrap servers speak HTTP, such as the port of the console or of the registry. The client takes
//! them for brokers that are starting, and would retry for a minute or for ever. Nothing is sent before its first retry.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::SetOnce;

use crate::ToolExit;

/// ApiVersions in version 0, without a client id. A broker responds to it, and an HTTP server refuses it.
const REQUEST: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 0, 0xff, 0xff];
const TIMEOUT: Duration = Duration::from_secs(2);

/// These are global, because a process runs only one tool, and the client's callback for warnings has no context.
static SERVERS: Mutex<Vec<String>> = Mutex::new(Vec::new());
static HAS_RETRIED: SetOnce<()> = SetOnce::const_new();

/// Names the bootstrap servers of a client without TLS.
pub fn watch(servers: &[String]) {
    *SERVERS.lock().unwrap_or_else(PoisonError::into_inner) = servers.to_vec();
}

pub fn note_retry() {
    let _ = HAS_RETRIED.set(());
}

/// Returns only if the client has retried, and its servers speak HTTP.
pub async fn found() -> ToolExit {
    HAS_RETRIED.wait().await;
    match check().await {
        Ok(()) => std::future::pending().await,
        Err(stop) => stop,
    }
}

/// Fails only if all servers speak HTTP, because one broker among them is enough.
pub async fn check() -> Result<(), ToolExit> {
    let servers = SERVERS.lock().unwrap_or_else(PoisonError::into_inner).clone();
    for server in &servers {
        if !speaks_http(server).await {
            return Ok(());
        }
    }
    let Some(first) = servers.first() else { return Ok(()) };
    Err(ToolExit::error(format!(
        "{first} speaks HTTP, not Kafka's protocol. It may be a console, a schema registry or Connect. Use the port of \
         a broker, which is usually 9092."
    )))
}

async fn speaks_http(address: &str) -> bool {
    let ask = async {
        let mut socket = TcpStream::connect(address).await?;
        socket.write_all(&REQUEST).await?;
        let mut start = [0; 5];
        socket.read_exact(&mut start).await.map(|_| start == *b"HTTP/")
    };
    matches!(tokio::time::timeout(TIMEOUT, ask).await, Ok(Ok(true)))
}
