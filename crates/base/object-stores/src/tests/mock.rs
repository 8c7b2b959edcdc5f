//! An HTTP server on loopback whose responses a test writes.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::Store;

pub const SECRET: &str = "c2VjcmV0c2VjcmV0";

#[derive(Clone)]
pub struct Request {
    /// The request line and the headers.
    pub head: String,
    pub body: Vec<u8>,
}

pub enum Reply {
    /// The status, further header lines, and the body.
    Whole(u16, String, Vec<u8>),
    /// These bytes, and then the end of the connection.
    Cut(&'static str),
    Silence,
}

pub fn ok(body: impl Into<Vec<u8>>) -> Reply {
    Reply::Whole(200, String::new(), body.into())
}

pub fn error(status: u16, code: &str) -> Reply {
    let body = format!(
        "<Error><Code>{code}</Code><Message>Said by the mock.</Message><Sent>{SECRET}</Sent></Error>"
    );
    Reply::Whole(status, String::new(), body.into())
}

pub struct Mock {
    pub url: String,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Mock {
    /// `respond` gets all requests so far, and responds to the last one. The object `slow` is received at 40 MiB/s.
    pub fn start(respond: impl Fn(&[Request]) -> Reply + Send + Sync + 'static) -> Mock {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mock =
            Mock { url: format!("http://{}", listener.local_addr().unwrap()), requests: Arc::default() };
        let requests = Arc::clone(&mock.requests);
        let respond = Arc::new(move |request| {
            let mut requests = requests.lock().unwrap();
            requests.push(request);
            respond(&requests)
        });
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let respond = Arc::clone(&respond);
                std::thread::spawn(move || serve(socket, &*respond));
            }
        });
        mock
    }

    pub fn s3(&self) -> Store {
        super::open(&self.settings())
    }

    pub fn settings(&self) -> String {
        format!("url=s3://b/p endpoint={} access.key.id=id secret.access.key={SECRET}", self.url)
    }

    pub fn requests(&self) -> Vec<Request> {
        self.requests.lock().unwrap().clone()
    }

    pub async fn wait_for(&self, start: &str) {
        let waiting = async {
            while !self.requests.lock().unwrap().iter().any(|request| request.head.starts_with(start)) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(super::TIMEOUT, waiting).await.unwrap();
    }
}

fn serve(socket: TcpStream, respond: &dyn Fn(Request) -> Reply) -> Option<()> {
    let mut reader = BufReader::new(socket);
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if reader.read_line(&mut head).ok()? == 0 {
                return None;
            }
        }
        let size = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let mut body = vec![0; size.unwrap_or(0)];
        for piece in body.chunks_mut(1 << 20) {
            reader.read_exact(piece).ok()?;
            if head.starts_with("PUT /b/slow ") {
                std::thread::sleep(Duration::from_millis(25));
            }
        }
        match respond(Request { head, body }) {
            Reply::Whole(status, headers, body) => {
                let size = body.len();
                let head = format!(
                    "HTTP/1.1 {status} Any\r\n{headers}ETag: \"1\"\r\nContent-Length: {size}\r\n\r\n"
                );
                reader.get_mut().write_all(&[head.as_bytes(), &body].concat()).ok()?;
            }
            Reply::Cut(text) => return reader.get_mut().write_all(text.as_bytes()).ok(),
            Reply::Silence => {}
        }
    }
}
