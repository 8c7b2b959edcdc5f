//! Receives syslog messages over UDP, TCP or TLS, with the keys and the record fields of Confluent's connector.
//! Syslog has no acknowledgements, so a message that waits in the task is lost when the task ends.

pub(crate) mod cef;
pub(crate) mod frames;
pub(crate) mod listener;
pub(crate) mod message;

use std::sync::Arc;
use std::time::Duration;

use connect_api::{
    Config, ConfigDef, ConfigError, Key, Result, Schema, SourceConnector, SourceContext, SourceRecord,
    SourceTask,
};
use tokio::sync::mpsc;

use crate::encoding::{self, Decoder};
use listener::{Listener, Queue, Received};

/// Writes the syslog messages that it receives to a topic.
#[derive(Default)]
pub struct SyslogSource;

impl SourceConnector for SyslogSource {
    const CLASS: &'static str = "io.confluent.connect.syslog.SyslogSourceConnector";
    type Task = SyslogTask;

    fn config_def() -> ConfigDef {
        let is_tls = |config: &Config| config.string("syslog.listener").eq_ignore_ascii_case("TCPSSL");
        let listener = Key::string("syslog.listener").one_of_ignoring_case(&["TCP", "UDP", "TCPSSL"]);
        let size =
            |name, default: i64, doc| Key::int(name).default(default).between(1, 100_000).low().doc(doc);
        let tls = |key: Key, doc| key.visible_if(is_tls).doc(doc);
        ConfigDef::new()
            .key(Key::string("topic").default("syslog").non_empty().high().doc("The topic for the messages."))
            .key(listener.high().doc("The protocol: `TCP`, `UDP` or `TCPSSL`."))
            .key(Key::int("syslog.port").default(5514).between(1, 65_535).high().doc("The port to listen on."))
            .key(Key::string("syslog.listen.address").default("0.0.0.0").doc("The address to listen on."))
            .key(size("syslog.queue.batch.size", 1000, "The most messages in one poll."))
            .key(size("syslog.queue.max.size", 1000, "The most messages that wait for a poll. Then TCP senders wait."))
            .key(encoding::message_key())
            .key(tls(Key::string("syslog.ssl.cert.chain.path").optional(), "A PEM file with the certificates."))
            .key(tls(Key::string("syslog.ssl.key.path").optional(), "A PEM file with the private key."))
            .key(tls(Key::password("syslog.ssl.key.password").optional(), "The password of the private key."))
            .key(tls(
                Key::boolean("syslog.ssl.self.signed.certificate.enable").default(false),
                "Makes a certificate at each start, instead of reading the files.",
            ))
            .refuse_unless("syslog.ssl.provider", &["JDK", "OPENSSL", "OPENSSL_REFCNT"], "TLS is built in.")
            .refuse_unless(
                "syslog.reverse.dns.remote.ip",
                &["false"],
                "The connector does not look up names. A record has the sender's address, and the host that it names.",
            )
            .refuse("syslog.write.timeout.millis", "A message waits until the queue has capacity. Remove this key.")
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        let checked = listener::acceptor(config)
            .map_err(|why| ConfigError::about("syslog.ssl.key.path", why.message()));
        checked.err().into_iter().collect()
    }

    fn supports_exactly_once(_: &Config) -> Option<bool> {
        Some(false)
    }
}

pub struct SyslogTask {
    topic: Arc<str>,
    schema: Schema,
    batch_size: usize,
    received: mpsc::Receiver<Received>,
    _listener: Listener,
}

impl SourceTask for SyslogTask {
    async fn start(config: Config, context: SourceContext) -> Result<SyslogTask> {
        let (messages, received) = mpsc::channel(config.integer("syslog.queue.max.size") as usize);
        let queue = Queue {
            messages,
            decoder: Decoder::for_messages(&config, context.health()),
            health: context.health().clone(),
        };
        Ok(SyslogTask {
            topic: config.string("topic").into(),
            schema: message::schema(),
            batch_size: config.integer("syslog.queue.batch.size") as usize,
            _listener: Listener::start(&config, queue).await?,
            received,
        })
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        let mut batch = Vec::new();
        let _ = tokio::time::timeout(
            Duration::from_secs(1),
            self.received.recv_many(&mut batch, self.batch_size),
        )
        .await;
        Ok(batch
            .into_iter()
            .map(|received| message::record(&self.topic, &self.schema, received).into())
            .collect())
    }
}
