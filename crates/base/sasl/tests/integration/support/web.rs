//! A web server on 127.0.0.1 that gives prepared answers, and keeps the requests.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use tls::{Authority, ServerTls, Validity};

/// Instead of an answer: the server keeps the connection open until the client closes it.
pub const SILENCE: &str = "";

pub struct Web {
    pub url: String,
    requests: Arc<Mutex<Vec<String>>>,
}

pub fn answer(status: u16, body: impl ToString) -> String {
    let body = body.to_string();
    format!("HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

pub fn redirect(status: u16, to: &str) -> String {
    format!("HTTP/1.1 {status} X\r\nLocation: {to}\r\nContent-Length: 0\r\n\r\n")
}

impl Web {
    /// Speaks https if there is an authority. The last answer is repeated.
    pub fn start(authority: Option<&Authority>, answers: &[String]) -> Web {
        let tls = authority.map(|authority| {
            let issued = authority.issue("provider", &["127.0.0.1"], Validity::days(1)).unwrap();
            ServerTls::load(&issued.properties()).unwrap().config
        });
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url =
            format!("http{}://{}/path", if tls.is_some() { "s" } else { "" }, listener.local_addr().unwrap());
        let (requests, answers) = (Arc::new(Mutex::new(Vec::new())), answers.to_vec());
        let kept = requests.clone();
        std::thread::spawn(move || {
            for (count, socket) in listener.incoming().flatten().enumerate() {
                let answer = &answers[count.min(answers.len() - 1)];
                // A client that gives up is a part of some tests.
                let _ = match tls.clone().map(|config| rustls::ServerConnection::new(config).unwrap()) {
                    Some(connection) => serve(rustls::StreamOwned::new(connection, socket), answer, &kept),
                    None => serve(socket, answer, &kept),
                };
            }
        });
        Web { url, requests }
    }

    pub fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }
}

fn serve(stream: impl Read + Write, answer: &str, requests: &Mutex<Vec<String>>) -> std::io::Result<usize> {
    let (mut reader, mut request) = (BufReader::new(stream), String::new());
    while reader.read_line(&mut request)? > 2 {}
    let length = request.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    reader.by_ref().take(length.unwrap_or(0)).read_to_string(&mut request)?;
    requests.lock().unwrap().push(request);
    reader.get_mut().write_all(answer.as_bytes())?;
    reader.get_mut().flush()?;
    reader.read(&mut [0])
}
