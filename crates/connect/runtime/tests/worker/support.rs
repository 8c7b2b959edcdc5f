//! Workers in the test's process, and requests to them.

use std::time::Duration;

use client::Properties;
use connect::{Connect, Mode, Options, Plan};
use http_client::http::{HeaderMap, Request};
use serde_json::Value;
use testkit::wait_until;

const DISTRIBUTED: &str = "group.id=connect-cluster
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
status.storage.topic=connect-status
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
offset.storage.partitions=1
status.storage.partitions=1
heartbeat.interval.ms=100
session.timeout.ms=60000
offset.flush.interval.ms=100
listeners=http://127.0.0.1:0
rest.allowed.paths=/
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
";

pub struct Worker {
    pub connect: Connect,
    /// The `ssl.*` settings of the caller.
    pub tls: Properties,
}

#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub headers: HeaderMap,
    pub text: String,
    /// Null if the body is not JSON.
    pub json: Value,
}

/// The properties of a distributed worker with this login at its cluster, and with further lines.
pub fn properties(login: Properties, lines: &str) -> Properties {
    login
        .into_iter()
        .chain(client::parse_properties(format!("{DISTRIBUTED}{lines}").as_bytes()).unwrap())
        .collect()
}

impl Worker {
    pub fn distributed(properties: Properties) -> Worker {
        Worker::start(Options::new(Mode::Distributed, properties))
    }

    pub fn start(options: Options) -> Worker {
        let _ = tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_test_writer().try_init();
        Worker { connect: Connect::start(Plan::worker(options).unwrap()).unwrap(), tls: Properties::new() }
    }

    /// `host:port`.
    pub fn id(&self) -> &str {
        self.connect.url().unwrap().rsplit('/').next().unwrap()
    }

    /// Sends `METHOD PATH [Header:value]... [BODY]`, again while the worker is in a rebalance. `~` is a space in a header.
    pub fn ask(&self, request: &str) -> Answer {
        wait_until(|| match self.ask_once(request) {
            answer if answer.status == 409 && !answer.text.contains("already exists") => Err(answer.text),
            answer => Ok(answer),
        })
    }

    #[track_caller]
    pub fn expect(&self, status: u16, request: &str) -> Answer {
        let answer = self.ask(request);
        assert_eq!(answer.status, status, "{request}: {}", answer.text);
        answer
    }

    /// Repeats the request until its answer has this text so many times.
    #[track_caller]
    pub fn wait_for(&self, request: &str, part: &str, count: usize) {
        wait_until(|| {
            let text = self.ask(request).text;
            if text.matches(part).count() == count { Ok(()) } else { Err(format!("{request}: {text}")) }
        });
    }

    fn ask_once(&self, line: &str) -> Answer {
        let (head, body) = line.split_at(line.find(['{', '[']).unwrap_or(line.len()));
        let words: Vec<&str> = head.split_whitespace().collect();
        let mut request =
            Request::builder().method(words[0]).uri(format!("{}{}", self.connect.url().unwrap(), words[1]));
        for (name, value) in words[2..].iter().map(|header| header.split_once(':').unwrap()) {
            request = request.header(name, value.replace('~', " "));
        }
        let tls = (!self.tls.is_empty()).then(|| tls::ClientTls::load(&self.tls).unwrap().config);
        let client = http_client::Client::new(http_client::Options { tls, ..Default::default() });
        let body = (!body.is_empty()).then_some(body.as_bytes());
        let (head, body) = client.send(request, body, Duration::from_secs(120)).unwrap().into_parts();
        let text = String::from_utf8(body.read(10 << 20).unwrap()).unwrap();
        let json = serde_json::from_str(&text).unwrap_or_default();
        Answer { status: head.status.as_u16(), headers: head.headers, text, json }
    }
}
