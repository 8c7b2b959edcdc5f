//! The keys of a RabbitMQ connection, and a connection with its one channel.

use std::time::Duration;

use bytes::{BufMut, Bytes};
use connect_api::{BARNABAS_VERSION, Config, ConfigDef, Error, Key, Map, Result, Str, Value};

use super::fields::{Reader, put_long_bytes, put_short_string, put_table};
use super::frames::{self, Assembler, Command, Method};
use crate::keys;
use crate::net::{self, Endpoint, Outage, within};
use crate::wire::Wire;

const TLS_PREFIX: &str = "rabbitmq.https.";
const TLS_NAMES: &[(&str, &str)] = &[
    ("rabbitmq.https.ssl.truststore.location", "ssl.truststore.location"),
    ("rabbitmq.https.ssl.keystore.location", "ssl.keystore.location"),
];
/// AMQP's smallest frame size, and RabbitMQ's default.
const FRAME_SIZES: (u32, u32) = (4096, 131_072);

const CONNECTION_FORCED: u16 = 320;
pub const NOT_FOUND: u16 = 404;
pub const PRECONDITION_FAILED: u16 = 406;
const INTERNAL_ERROR: u16 = 541;

pub fn config_def() -> ConfigDef {
    let time = |name, default: i64| Key::int(name).default(default).at_least(0).low();
    let secret = |name, doc| Key::password(name).optional().doc(doc);
    let keys = [
        Key::string("rabbitmq.host").default("localhost").non_empty().high().doc("The server."),
        Key::int("rabbitmq.port").default(5672).between(1, 65_535).doc("The server's port."),
        Key::string("rabbitmq.username").default("guest").high().doc("The user."),
        Key::password("rabbitmq.password").default("guest").high().doc("The user's password."),
        Key::string("rabbitmq.virtual.host").default("/").high().doc("The virtual host."),
        Key::boolean("rabbitmq.automatic.recovery.enabled")
            .default(true)
            .low()
            .doc("Whether a task connects again. With `false` it fails when it loses its connection."),
        time("rabbitmq.connection.timeout.ms", 60_000).doc("The timeout for TCP and TLS. 0 is a minute."),
        time("rabbitmq.handshake.timeout.ms", 10_000).doc("The timeout for authentication. 0 is a minute."),
        time("rabbitmq.requested.heartbeat.seconds", 60)
            .between(0, 65_535)
            .doc("The heartbeat's interval, unless the server asks for a shorter one. 0 is 60."),
        time("rabbitmq.requested.frame.max", 0)
            .doc("The largest frame, unless the server asks for less. 0 is 131072."),
        Key::string("rabbitmq.security.protocol")
            .default("PLAINTEXT")
            .one_of_ignoring_case(&["PLAINTEXT", "SSL"])
            .doc("`SSL` turns TLS on."),
        secret("rabbitmq.https.ssl.truststore.password", "The password of the trust store."),
        secret("rabbitmq.https.ssl.keystore.password", "The password of the key store."),
        secret("rabbitmq.https.ssl.key.password", "The password of the key, if it has its own."),
        secret("rabbitmq.https.ssl.keystore.key", "The client's key as PEM text, in place of a key store."),
    ];
    keys::with_licence_keys(keys.into_iter().fold(ConfigDef::new(), ConfigDef::key))
        .pattern(
            "rabbitmq.https.ssl.*",
            "Kafka's `ssl.*` settings, such as `truststore.location` and `keystore.location`. Stores are JKS, PKCS12 or PEM.",
        )
        .refuse("rabbitmq.https.ssl.*storefile", "Only Confluent Cloud has it. Save the store as a file, and set its `location` key.")
        .without_effect(
            &["rabbitmq.network.recovery.interval.ms", "rabbitmq.topology.recovery.enabled"],
            "A task connects again with a delay that grows to `errors.retry.delay.max.ms`, and a source then subscribes again.",
        )
        .without_effect(
            &["rabbitmq.requested.channel.max", "rabbitmq.shutdown.timeout.ms"],
            "A task has one channel, and closes it within a second.",
        )
}

/// How a task connects.
pub struct Options {
    pub outage: Outage,
    pub answer_time_max: Duration,
    server: Endpoint,
    connect_time_max: Duration,
    heartbeat_seconds: u16,
    frame_max: u32,
    login: Command,
    open: Command,
}

impl Options {
    /// `name` is the connection's name in RabbitMQ's lists.
    pub fn new(config: &Config, name: &str) -> Result<Options> {
        let mut settings = config.with_prefix(TLS_PREFIX);
        settings.retain(|name, _| name.starts_with("ssl."));
        let is_tls = config.string("rabbitmq.security.protocol").eq_ignore_ascii_case("SSL");
        if !is_tls {
            net::refuse_unused_tls(config, TLS_NAMES, "Set rabbitmq.security.protocol to SSL")?;
        }
        let tls = is_tls.then(|| net::load_tls(&settings, TLS_NAMES)).transpose()?;
        let host = config.string("rabbitmq.host").trim_matches(['[', ']']).to_owned();
        let mut open = Vec::new();
        put_short_string(&mut open, "rabbitmq.virtual.host", config.string("rabbitmq.virtual.host"))?;
        open.put_u16(0);
        Ok(Options {
            outage: Outage::tolerated_if(config.boolean("rabbitmq.automatic.recovery.enabled")),
            answer_time_max: keys::limit(keys::milliseconds(config, "rabbitmq.handshake.timeout.ms")),
            server: Endpoint { host, port: config.integer("rabbitmq.port") as u16, tls },
            connect_time_max: keys::limit(keys::milliseconds(config, "rabbitmq.connection.timeout.ms")),
            heartbeat_seconds: keys::limit(keys::seconds(config, "rabbitmq.requested.heartbeat.seconds"))
                .as_secs() as u16,
            frame_max: config.integer("rabbitmq.requested.frame.max") as u32,
            login: login(config, name)?,
            open: Command::new(frames::OPEN, open),
        })
    }

    pub fn tls_warnings(&self) -> Vec<String> {
        self.server.tls_warnings()
    }

    /// Logs in, opens a channel, and makes the request `setup` on it.
    pub async fn connect(&self, setup: &Command) -> Result<Channel> {
        let connecting = async {
            let wire = Wire::new(self.server.connect(self.connect_time_max).await?, frames::HEARTBEAT);
            let frame_max = FRAME_SIZES.0 as usize;
            let mut channel =
                Channel { wire, assembler: Assembler::default(), frame_max, blocked: None, close_code: 0 };
            within(self.answer_time_max, "authentication", self.shake_hands(&mut channel, setup)).await?;
            Ok(channel)
        };
        let server = &self.server;
        connecting
            .await
            .map_err(|error: Error| error.context(format_args!("Cannot connect to RabbitMQ at {server}")))
    }

    async fn shake_hands(&self, channel: &mut Channel, setup: &Command) -> Result<()> {
        channel.wire.send(Bytes::from_static(frames::GREETING));
        channel.expect(frames::START).await?;
        channel.send(&self.login);
        let mut offer = channel.expect(frames::TUNE).await?;
        offer.u16()?;
        // 0 stands for no wish.
        let least = |a: u32, b: u32| [a, b].into_iter().filter(|wish| *wish > 0).min().unwrap_or(u32::MAX);
        let frame_max = least(offer.u32()?, self.frame_max).clamp(FRAME_SIZES.0, FRAME_SIZES.1);
        let heartbeat = least(offer.u16()?.into(), self.heartbeat_seconds.into()) as u16;
        let agreed = [&1u16.to_be_bytes()[..], &frame_max.to_be_bytes(), &heartbeat.to_be_bytes()].concat();
        channel.send(&Command::new(frames::TUNE_OK, agreed));
        channel.frame_max = frame_max as usize;
        channel.wire.keep_alive(Duration::from_secs(heartbeat.into()));
        for request in [&self.open, &Command::new(frames::CHANNEL_OPEN, vec![0]), setup] {
            channel.ask(request).await?;
        }
        Ok(())
    }
}

fn login(config: &Config, name: &str) -> Result<Command> {
    let capabilities = [
        "authentication_failure_close",
        "basic.nack",
        "connection.blocked",
        "consumer_cancel_notify",
        "publisher_confirms",
    ];
    let client = Map::from_iter([
        ("product", Value::from("Barnabas")),
        ("version", BARNABAS_VERSION.into()),
        ("connection_name", name.into()),
        ("capabilities", Map::from_iter(capabilities.map(|capability| (capability, true))).into()),
    ]);
    let mut arguments = Vec::new();
    put_table(&mut arguments, &client)?;
    arguments.put_slice(b"\x05PLAIN");
    let (user, password) = (config.string("rabbitmq.username"), config.string("rabbitmq.password"));
    put_long_bytes(&mut arguments, format!("\0{user}\0{password}").as_bytes());
    arguments.put_slice(b"\x05en_US");
    Ok(Command::new(frames::START_OK, arguments))
}

/// After an error it must be dropped.
pub struct Channel {
    pub frame_max: usize,
    /// Why the server reads no messages at present.
    pub blocked: Option<Str>,
    /// The code with which the server has closed the channel or the connection, or 0.
    pub close_code: u16,
    wire: Wire,
    assembler: Assembler,
}

impl Channel {
    pub fn send(&self, command: &Command) {
        self.wire.send(command.encode(self.frame_max));
    }

    /// Sends a request, and returns the arguments of its confirmation.
    pub async fn ask(&mut self, request: &Command) -> Result<Reader> {
        self.send(request);
        self.expect((request.method.0, request.method.1 + 1)).await
    }

    /// Whether the server has closed the channel over a request, and not for a reason of its own such as a shutdown.
    pub fn has_refused(&self) -> bool {
        !matches!(self.close_code, 0 | CONNECTION_FORCED | INTERNAL_ERROR)
    }

    /// The next command that is not about the connection's state. Dropping the future loses nothing.
    pub async fn next(&mut self) -> Result<Command> {
        loop {
            let Some(command) = self.assembler.take(&mut self.wire.input)? else {
                self.wire.receive().await?;
                continue;
            };
            match command.method {
                frames::BLOCKED => self.blocked = Some(Reader(command.arguments).short_string()?),
                frames::UNBLOCKED => self.blocked = None,
                frames::CLOSE | frames::CHANNEL_CLOSE => return Err(self.on_close(command)?),
                _ => return Ok(command),
            }
        }
    }

    fn on_close(&mut self, command: Command) -> Result<Error> {
        let mut arguments = Reader(command.arguments);
        self.close_code = arguments.u16()?;
        let reason = format!("the server says {}", arguments.short_string()?);
        if command.method == frames::CLOSE {
            self.send(&Command::new(frames::CLOSE_OK, Vec::new()));
        }
        // A channel also fails a precondition when its acknowledgements are overdue, as after a long pause.
        let may_pass = matches!(self.close_code, CONNECTION_FORCED | PRECONDITION_FAILED | INTERNAL_ERROR);
        Ok(if may_pass { Error::retriable(reason) } else { Error::failed(reason) })
    }

    async fn expect(&mut self, method: Method) -> Result<Reader> {
        match self.next().await? {
            command if command.method == method => Ok(Reader(command.arguments)),
            other => Err(Error::failed(format_args!(
                "the server has sent the method {:?} out of turn",
                other.method
            ))),
        }
    }

    pub async fn close(mut self) {
        // RabbitMQ answers a channel's close only after it has handled the acknowledgements before it.
        let closing = async {
            for method in [frames::CHANNEL_CLOSE, frames::CLOSE] {
                self.send(&Command::new(method, vec![0, 200, 0, 0, 0, 0, 0]));
                while self.next().await?.method != (method.0, method.1 + 1) {}
            }
            Ok(())
        };
        let _ = within(Duration::from_secs(1), "the close", closing).await;
    }
}
