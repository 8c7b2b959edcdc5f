//! Serves `/metrics` for Prometheus, `/healthz` (the process is running) and `/ready` (the node is serving clients).
//! Each connection gets its own thread and carries a single request and response. No HTTP library is used, because it
//! would start more threads than this server has requests to handle.

use std::io::{self, BufWriter, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use crate::metrics::Scrape;
use crate::reactor::Notice;

const STACK: usize = 192 << 10;
/// The maximum number of connections that are served concurrently, each on its own thread. Beyond this limit, the
/// accepting thread serves the connection itself, so further connections have to wait.
const READERS_MAX: usize = 16;
/// The maximum size of an HTTP request line and headers.
const HEAD_MAX: usize = 8 << 10;
const TIMEOUT: Duration = Duration::from_secs(5);

pub fn start(listener: TcpListener, notices: mpsc::Sender<Notice>, ready: Arc<AtomicBool>) -> io::Result<()> {
    thread::Builder::new().name("http".to_owned()).stack_size(STACK).spawn(move || {
        let readers = Arc::new(());
        for socket in listener.incoming().flatten() {
            let reader = Reader { socket, notices: notices.clone(), ready: Arc::clone(&ready) };
            // Each reader thread holds a clone of `readers`, so its reference count tracks the number of threads. At
            // the limit, serve the request on this thread instead of spawning another.
            if Arc::strong_count(&readers) > READERS_MAX {
                reader.serve();
                continue;
            }
            let reference = Arc::clone(&readers);
            let own_thread = thread::Builder::new().name("http-reader".to_owned()).stack_size(STACK);
            let spawned = own_thread.spawn(move || {
                reader.serve();
                drop(reference);
            });
            if let Err(error) = spawned {
                tracing::debug!("http: {error}");
            }
        }
    })?;
    Ok(())
}

struct Reader {
    socket: TcpStream,
    notices: mpsc::Sender<Notice>,
    ready: Arc<AtomicBool>,
}

impl Reader {
    fn serve(self) {
        if let Err(error) = serve(self.socket, &self.notices, &self.ready) {
            tracing::debug!("http: {error}");
        }
    }
}

fn serve(socket: TcpStream, notices: &mpsc::Sender<Notice>, ready: &AtomicBool) -> io::Result<()> {
    socket.set_write_timeout(Some(TIMEOUT))?;
    let line = read_head(&socket)?;
    let mut words = line.split(' ');
    let (status, kind, body) = match (words.next(), words.next()) {
        (Some("GET" | "HEAD"), Some("/metrics")) => match collect_metrics(notices) {
            Some(scrape) => return send_metrics(&socket, &line, &scrape),
            None => ("503 Service Unavailable", TEXT, "the node did not answer in time\n".to_owned()),
        },
        (Some("GET" | "HEAD"), Some("/healthz")) => ("200 OK", TEXT, "ok\n".to_owned()),
        (Some("GET" | "HEAD"), Some("/ready")) if ready.load(Ordering::Acquire) => {
            ("200 OK", TEXT, "ready\n".to_owned())
        }
        (Some("GET" | "HEAD"), Some("/ready")) => ("503 Service Unavailable", TEXT, "not ready\n".to_owned()),
        (Some("GET" | "HEAD"), _) => {
            ("404 Not Found", TEXT, "not found. Available paths: /metrics, /healthz, /ready\n".to_owned())
        }
        _ => ("405 Method Not Allowed", TEXT, "only GET and HEAD are supported\n".to_owned()),
    };
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
        body.len()
    );
    (&socket).write_all(head.as_bytes())?;
    if !line.starts_with("HEAD") {
        (&socket).write_all(body.as_bytes())?;
    }
    Ok(())
}

const TEXT: &str = "text/plain; charset=utf-8";
const PROMETHEUS: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Reads the request and returns its first line. A slow client cannot delay others for longer than `TIMEOUT`.
fn read_head(socket: &TcpStream) -> io::Result<String> {
    let deadline = Instant::now() + TIMEOUT;
    let mut head = Vec::new();
    let mut buffer = [0u8; 1024];
    while !head.windows(4).any(|end| end == b"\r\n\r\n") {
        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() || head.len() > HEAD_MAX {
            return Err(io::ErrorKind::TimedOut.into());
        }
        socket.set_read_timeout(Some(left))?;
        let mut reader = socket;
        match reader.read(&mut buffer)? {
            0 => break,
            count => head.extend_from_slice(&buffer[..count]),
        }
    }
    let text = String::from_utf8_lossy(&head);
    Ok(text.lines().next().unwrap_or_default().to_owned())
}

fn collect_metrics(notices: &mpsc::Sender<Notice>) -> Option<Arc<Scrape>> {
    let (reply, answer) = mpsc::channel();
    notices.send(Notice::Scrape(reply)).ok()?;
    answer.recv_timeout(TIMEOUT).ok()
}

/// Streams the metrics to the socket as they are formatted. Closing the connection marks the end of the response.
fn send_metrics(socket: &TcpStream, line: &str, scrape: &Scrape) -> io::Result<()> {
    let mut out = BufWriter::with_capacity(64 << 10, socket);
    write!(out, "HTTP/1.1 200 OK\r\nContent-Type: {PROMETHEUS}\r\nConnection: close\r\n\r\n")?;
    if !line.starts_with("HEAD") {
        scrape.write(&mut out)?;
    }
    out.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn get(address: std::net::SocketAddr, path: &str) -> String {
        let mut socket = TcpStream::connect(address).unwrap();
        socket.write_all(format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes()).unwrap();
        let mut answer = String::new();
        socket.read_to_string(&mut answer).unwrap();
        answer
    }

    #[test]
    fn a_slow_client_does_not_delay_others() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let (notices, asked) = mpsc::channel();
        start(listener, notices, Arc::default()).unwrap();
        thread::spawn(move || {
            for notice in asked {
                if let Notice::Scrape(reply) = notice {
                    reply.send(Arc::new(Scrape::default())).unwrap();
                }
            }
        });
        let silent: Vec<TcpStream> = (1..READERS_MAX).map(|_| TcpStream::connect(address).unwrap()).collect();
        for (path, expected) in [
            ("/metrics", "HTTP/1.1 200"),
            ("/healthz", "HTTP/1.1 200"),
            ("/ready", "HTTP/1.1 503"),
            ("/else", "HTTP/1.1 404"),
        ] {
            let answer = get(address, path);
            assert!(answer.starts_with(expected), "{path}: {answer}");
        }
        for mut socket in silent {
            socket.set_nonblocking(true).unwrap();
            let read = socket.read(&mut [0]);
            assert_eq!(read.unwrap_err().kind(), io::ErrorKind::WouldBlock, "still waited for");
        }
    }
}
