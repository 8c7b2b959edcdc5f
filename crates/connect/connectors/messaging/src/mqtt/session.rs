//! The keys of an MQTT connection, and the connection itself.
//!
//! Only the packets come from rumqttc. Its event loop cannot send keep-alives without also reading more messages, and
//! it ends a resumed session when the server releases a message that an earlier process has received.

use std::time::Duration;

use bytes::BytesMut;
use connect_api::{Config, ConfigDef, Error, Key, Result};
use rumqttc::{Connect, ConnectReturnCode, Packet, QoS};

use crate::keys;
use crate::net::{self, Endpoint, Outage, within};
use crate::wire::{MESSAGE_BYTES_MAX, Wire};

const PINGREQ: &[u8] = &[0xc0, 0];
/// MQTT counts the bytes of a string in 16 bits.
pub const STRING_BYTES_MAX: usize = u16::MAX as usize;

const TLS_NAMES: &[(&str, &str)] = &[
    ("mqtt.ssl.trust.store.path", "ssl.truststore.location"),
    ("mqtt.ssl.trust.store.password", "ssl.truststore.password"),
    ("mqtt.ssl.key.store.path", "ssl.keystore.location"),
    ("mqtt.ssl.key.store.password", "ssl.keystore.password"),
    ("mqtt.ssl.key.password", "ssl.key.password"),
];

pub fn config_def() -> ConfigDef {
    let (text, secret) = (|name| Key::string(name).default(""), |name| Key::password(name).default(""));
    let keys = [
        Key::list("mqtt.server.uri").items(&[], false).high().doc(
            "The servers, as `tcp://host:1883` or `ssl://host:8883`. A task uses the first that accepts it.",
        ),
        text("mqtt.username").high().doc("The user, if the server requires authentication."),
        secret("mqtt.password").high().doc("The user's password."),
        Key::int("mqtt.qos").default(1).between(0, 2).high().doc("The quality of service. With 0, messages can be lost."),
        text("mqtt.client.id").doc(
            "A task's client id is this text, `-` and the task's number. Empty means `barnabas-` and the connector's name.",
        ),
        Key::int("mqtt.connect.timeout.seconds").default(30).at_least(0).low().doc(
            "The timeout for connecting and for each response of the server. 0 is 60.",
        ),
        Key::int("mqtt.keepalive.interval.seconds").default(60).between(1, 65_535).low().doc(
            "MQTT's keep-alive. A task connects again when the server is silent for twice as long.",
        ),
        Key::long("max.retry.time.ms").default(30_000).at_least(0).low().doc(
            "How long a task tries to connect again. Then it fails, and the worker restarts it.",
        ),
        text("mqtt.ssl.trust.store.path").doc("The trusted certificates, as JKS, PKCS12 or PEM. Empty: the system's."),
        secret("mqtt.ssl.trust.store.password").doc("The password of the trust store."),
        text("mqtt.ssl.key.store.path").doc("The client's key and certificate, as JKS, PKCS12 or PEM."),
        secret("mqtt.ssl.key.store.password").doc("The password of the key store."),
        secret("mqtt.ssl.key.password").doc("The password of the key, if it has its own."),
    ];
    keys::with_licence_keys(keys.into_iter().fold(ConfigDef::new(), ConfigDef::key)).refuse(
        "mqtt.ssl.*.store.file",
        "Only Confluent Cloud has it. Save the store as a file, and set its `path` key.",
    )
}

/// The server of a URI, and whether it needs TLS.
pub fn parse_uri(uri: &str) -> Result<(Endpoint, bool)> {
    let invalid = |why| Error::config(format_args!("A URI in mqtt.server.uri {why}."));
    let malformed = || invalid("does not have the form tcp://host:1883 or ssl://host:8883");
    let url = url::Url::parse(uri).map_err(|_| malformed())?;
    let is_tls = match url.scheme() {
        "tcp" | "mqtt" => false,
        "ssl" | "tls" | "mqtts" => true,
        "ws" | "wss" => {
            return Err(invalid("needs WebSockets, which are not supported. Use tcp:// or ssl://"));
        }
        _ => return Err(malformed()),
    };
    // After a / or a # in the password, the parser takes the start of the login for the server.
    if uri.contains('@') {
        return Err(invalid("has credentials. Move them to mqtt.username and mqtt.password"));
    }
    Ok((Endpoint::of(&url, if is_tls { 8883 } else { 1883 }).ok_or_else(malformed)?, is_tls))
}

/// Connects with a clean session and disconnects. Returns the sentence for a connection test.
pub async fn test(config: &Config) -> Result<String> {
    let mut options = Options::new(config, "connection", 0)?;
    // A task's client id would end that task's session. Those ids end with a number.
    options.greeting.client_id = format!("{}test", options.greeting.client_id.trim_end_matches('0'));
    options.connect().await?.close().await;
    Ok("The MQTT server accepts the connection.".to_owned())
}

pub fn client_id(config: &Config, connector: &str, task: u32) -> String {
    match config.string("mqtt.client.id") {
        "" => format!("barnabas-{connector}-{task}"),
        prefix => format!("{prefix}-{task}"),
    }
}

/// How a task connects.
pub struct Options {
    pub qos: QoS,
    pub answer_time_max: Duration,
    pub outage: Outage,
    pub greeting: Connect,
    servers: Vec<Endpoint>,
}

impl Options {
    pub fn new(config: &Config, connector: &str, task: u32) -> Result<Options> {
        let mut servers = Vec::new();
        for uri in config.list("mqtt.server.uri") {
            let (server, is_tls) = parse_uri(uri)?;
            let tls = is_tls.then(|| net::load_tls(&net::tls_settings(config, TLS_NAMES), TLS_NAMES));
            servers.push(Endpoint { tls: tls.transpose()?, ..server });
        }
        if servers.iter().all(|server| server.tls.is_none()) {
            net::refuse_unused_tls(config, TLS_NAMES, "Begin the server's address with ssl://")?;
        }
        let is_long = |name: &&str| config.string(name).len() > STRING_BYTES_MAX - 16;
        if let Some(name) = ["mqtt.client.id", "mqtt.username", "mqtt.password"].into_iter().find(is_long) {
            return Err(Error::config(format_args!("{name} is too long for MQTT.")));
        }
        let mut greeting = Connect::new(client_id(config, connector, task));
        greeting.keep_alive = config.integer("mqtt.keepalive.interval.seconds") as u16;
        if !config.string("mqtt.username").is_empty() {
            greeting.set_login(config.string("mqtt.username"), config.string("mqtt.password"));
        } else if !config.string("mqtt.password").is_empty() {
            return Err(Error::config("mqtt.password needs mqtt.username."));
        }
        Ok(Options {
            qos: rumqttc::qos(config.integer("mqtt.qos") as u8).map_err(Error::config)?,
            answer_time_max: keys::limit(keys::seconds(config, "mqtt.connect.timeout.seconds")),
            outage: Outage::new(keys::milliseconds(config, "max.retry.time.ms")),
            greeting,
            servers,
        })
    }

    /// All servers have the same TLS settings.
    pub fn tls_warnings(&self) -> Vec<String> {
        self.servers
            .iter()
            .find(|server| server.tls.is_some())
            .map(Endpoint::tls_warnings)
            .unwrap_or_default()
    }

    /// Connects to the first server that accepts the client.
    pub async fn connect(&self) -> Result<Session> {
        let mut failures: Vec<Error> = Vec::new();
        for server in &self.servers {
            match self.connect_to(server).await {
                Ok(session) => return Ok(session),
                Err(error) => {
                    failures.push(error.context(format_args!("Cannot connect to MQTT at {server}")))
                }
            }
        }
        let message = failures.iter().map(Error::message).collect::<Vec<_>>().join(". ");
        let may_pass = failures.iter().any(Error::is_retriable);
        Err(if may_pass { Error::retriable(message) } else { Error::failed(message) })
    }

    async fn connect_to(&self, server: &Endpoint) -> Result<Session> {
        let mut wire = Wire::new(server.connect(self.answer_time_max).await?, PINGREQ);
        wire.keep_alive(Duration::from_secs(self.greeting.keep_alive.into()));
        let mut session = Session { is_resumed: false, wire, pongs: 0 };
        session.send(&Packet::Connect(self.greeting.clone()))?;
        let Packet::ConnAck(answer) = within(self.answer_time_max, "CONNACK", session.next()).await? else {
            return Err(Error::retriable("the server has not responded with CONNACK"));
        };
        Err(match answer.code {
            ConnectReturnCode::Success => {
                return Ok(Session { is_resumed: answer.session_present, ..session });
            }
            ConnectReturnCode::ServiceUnavailable => Error::retriable("the server is unavailable"),
            ConnectReturnCode::RefusedProtocolVersion => {
                Error::failed("the server does not speak MQTT 3.1.1")
            }
            ConnectReturnCode::BadClientId => {
                Error::failed("the server refuses the client id. Set mqtt.client.id")
            }
            ConnectReturnCode::BadUserNamePassword | ConnectReturnCode::NotAuthorized => {
                Error::failed("the server refuses the credentials. Check mqtt.username and mqtt.password")
            }
        })
    }
}

pub struct Session {
    /// Whether the server still had the subscriptions and the messages of this client id.
    pub is_resumed: bool,
    wire: Wire,
    pongs: u64,
}

impl Session {
    pub fn send(&self, packet: &Packet) -> Result<()> {
        let mut bytes = BytesMut::new();
        packet.write(&mut bytes, usize::MAX).map_err(Error::failed)?;
        self.wire.send(bytes.freeze());
        Ok(())
    }

    /// The next packet. Dropping the future loses nothing.
    pub async fn next(&mut self) -> Result<Packet> {
        loop {
            if let Some(packet) = take_packet(&mut self.wire.input)? {
                self.pongs += u64::from(packet == Packet::PingResp);
                return Ok(packet);
            }
            self.wire.receive().await?;
        }
    }

    /// Returns the number of the ping.
    pub fn ping(&self) -> u64 {
        self.wire.ping()
    }

    pub fn has_responded(&self, ping: u64) -> bool {
        self.pongs >= ping
    }

    /// Waits until the server has read everything that was sent. It drops other packets.
    pub async fn synchronize(&mut self) -> Result<()> {
        let ping = self.ping();
        while !self.has_responded(ping) {
            self.next().await?;
        }
        Ok(())
    }

    pub async fn close(self) {
        let _ = self.send(&Packet::Disconnect);
        self.wire.linger().await;
    }
}

/// Removes the first packet from `input`, if it is complete.
pub fn take_packet(input: &mut BytesMut) -> Result<Option<Packet>> {
    match Packet::read(input, MESSAGE_BYTES_MAX) {
        Ok(packet) => Ok(Some(packet)),
        Err(rumqttc::Error::InsufficientBytes(_)) => Ok(None),
        Err(error) => Err(Error::failed(format_args!(
            "cannot read a packet ({error}). Check the scheme and the port in mqtt.server.uri"
        ))),
    }
}
