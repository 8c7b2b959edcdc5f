//! Where Redis is and how to log in. Redis' own connectors and the sink that Confluent documents have different keys.

use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use connect_api::{Config, ConfigDef, Error, Key, Result};

use crate::keys;
use crate::net::{self, Endpoint};

pub const NO_CLUSTER: &str = "Redis Cluster is not supported, because one transaction must hold keys of any slot. Use a database with one shard.";

const OWN_TLS: &[(&str, &str)] = &[
    ("redis.cacert", "ssl.truststore.location"),
    ("redis.key.file", "ssl.keystore.key"),
    ("redis.key.cert", "ssl.keystore.certificate.chain"),
    ("redis.key.password", "ssl.key.password"),
];
const CACHE_TLS: &[(&str, &str)] = &[
    ("redis.ssl.truststore.path", "ssl.truststore.location"),
    ("redis.ssl.truststore.password", "ssl.truststore.password"),
    ("redis.ssl.keystore.path", "ssl.keystore.location"),
    ("redis.ssl.keystore.password", "ssl.keystore.password"),
];

fn text(name: &'static str, doc: &str) -> Key {
    Key::string(name).default("").doc(doc)
}

fn secret(name: &'static str, doc: &str) -> Key {
    Key::password(name).default("").doc(doc)
}

/// The keys of Redis' own connectors.
pub fn own_keys() -> ConfigDef {
    let keys = [
        text(
            "redis.uri",
            "`redis://user:password@host:6379/0`, or `rediss://` for TLS. It replaces the host and the port.",
        )
        .high(),
        Key::string("redis.host").default("localhost").high().doc("The server."),
        Key::int("redis.port").default(6379).between(1, 65_535).high().doc("The server's port."),
        text("redis.username", "The user. It overrides the URI's."),
        secret("redis.password", "The password. It overrides the URI's."),
        Key::long("redis.timeout")
            .default(60)
            .between(0, 86_400)
            .doc("The timeout for each response in seconds. 0 is 60."),
        Key::boolean("redis.tls").default(false).doc("Turns TLS on."),
        Key::boolean("redis.insecure").default(false).low().doc("Accepts every certificate of the server."),
        text("redis.cacert", "A file with the trusted certificates. Empty: the system's."),
        text("redis.key.file", "A PEM file with the client's key."),
        text("redis.key.cert", "A PEM file with the client's certificate."),
        secret("redis.key.password", "The password of the client's key."),
    ];
    keys.into_iter()
        .fold(ConfigDef::new(), ConfigDef::key)
        .refuse_unless("redis.cluster", &["false"], NO_CLUSTER)
        .without_effect(&["redis.pool"], "A task has one connection.")
}

/// The keys of the sink that Confluent documents.
pub fn cache_keys() -> ConfigDef {
    let time = |name, doc| Key::int(name).default(10_000).at_least(0).low().doc(doc);
    let keys = [
        Key::list("redis.hosts")
            .default("localhost:6379")
            .items(&[], false)
            .high()
            .doc("The server, as `host:port`. Only the first entry is used."),
        Key::int("redis.database").default(1).at_least(0).doc("The number of the database."),
        secret("redis.password", "The password."),
        time("redis.socket.connect.timeout.ms", "The timeout for connecting. 0 is a minute."),
        time("redis.operation.timeout.ms", "The timeout for each response. 0 is a minute."),
        Key::boolean("redis.auto.reconnect.enabled")
            .default(true)
            .low()
            .doc("Whether a task connects again. With `false` it fails when it loses its connection."),
        Key::boolean("redis.ssl.enabled").default(false).doc("Turns TLS on."),
        text(
            "redis.ssl.truststore.path",
            "The trusted certificates, as JKS, PKCS12 or PEM. Empty: the system's.",
        ),
        secret("redis.ssl.truststore.password", "The password of the trust store."),
        text("redis.ssl.keystore.path", "The client's key and certificate, as JKS, PKCS12 or PEM."),
        secret("redis.ssl.keystore.password", "The password of the key store."),
    ];
    keys.into_iter()
        .fold(ConfigDef::new(), ConfigDef::key)
        .refuse_unless("redis.client.mode", &["Standalone"], NO_CLUSTER)
        .without_effect(
            &["redis.connection.attempts", "redis.connection.retry.delay.ms"],
            "A task connects again with a delay that grows to `errors.retry.delay.max.ms`.",
        )
        .without_effect(
            &[
                "redis.request.queue.size",
                "redis.socket.keep.alive.enabled",
                "redis.socket.tcp.no.delay.enabled",
                "redis.ssl.provider",
            ],
            "It tunes the Java client.",
        )
}

pub struct Server {
    pub endpoint: Endpoint,
    pub username: String,
    pub password: String,
    pub database: i64,
    pub connect_time_max: Duration,
    pub answer_time_max: Duration,
}

impl Server {
    fn at(endpoint: Endpoint) -> Server {
        let (username, password, limit) = (String::new(), String::new(), keys::limit(Duration::ZERO));
        Server { endpoint, username, password, database: 0, connect_time_max: limit, answer_time_max: limit }
    }

    /// From [`own_keys`].
    pub fn of_own(config: &Config) -> Result<Server> {
        let (mut server, is_tls) = match config.string("redis.uri") {
            "" => {
                let (host, port) =
                    (config.string("redis.host").to_owned(), config.integer("redis.port") as u16);
                (Server::at(Endpoint { host, port, tls: None }), false)
            }
            uri => Server::of_uri(uri)?,
        };
        for (name, field) in
            [("redis.username", &mut server.username), ("redis.password", &mut server.password)]
        {
            if !config.string(name).is_empty() {
                config.string(name).clone_into(field);
            }
        }
        server.answer_time_max = keys::limit(keys::seconds(config, "redis.timeout"));
        server.connect_time_max = server.answer_time_max.min(Duration::from_secs(10));
        if is_tls || config.boolean("redis.tls") {
            let mut settings = net::tls_settings(config, OWN_TLS);
            for (own, kafkas) in &OWN_TLS[1..3] {
                settings
                    .get_mut(*kafkas)
                    .map(|path| read_pem(own, path).map(|pem| *path = pem))
                    .transpose()?;
            }
            let mut tls = net::load_tls(&settings, OWN_TLS)?;
            if config.boolean("redis.insecure") {
                let verifier = tls::AnyCertificate::new(tls.config.crypto_provider()).with_signature_check();
                Arc::make_mut(&mut tls.config).dangerous().set_certificate_verifier(Arc::new(verifier));
            }
            server.endpoint.tls = Some(tls);
        } else {
            net::refuse_unused_tls(config, OWN_TLS, "Switch it on, or begin the address with rediss://")?;
        }
        Ok(server)
    }

    /// The server, and whether it needs TLS. Errors do not show the URI, which may hold a password.
    pub fn of_uri(uri: &str) -> Result<(Server, bool)> {
        let invalid = || {
            Error::config(
                "redis.uri must have the form redis://user:password@host:6379/0 or begin with rediss://. Sentinel, \
                 sockets and parameters after a ? are not supported. Put a password with /, ? or # into redis.password.",
            )
        };
        let url = url::Url::parse(uri).map_err(|_| invalid())?;
        // A # in a password ends the host early, so errors would show the password's start as the server.
        if !matches!(url.scheme(), "redis" | "rediss") || uri.contains(['?', '#']) {
            return Err(invalid());
        }
        let mut server = Server::at(Endpoint::of(&url, 6379).ok_or_else(invalid)?);
        let decoded = |text| percent_encoding::percent_decode_str(text).decode_utf8_lossy().into_owned();
        // Without a colon, Java's client takes the whole login for the password.
        (server.username, server.password) = match url.password() {
            Some(password) => (decoded(url.username()), decoded(password)),
            None => (String::new(), decoded(url.username())),
        };
        server.database = match url.path().trim_start_matches('/') {
            "" => 0,
            number => number.parse::<u16>().map_err(|_| invalid())?.into(),
        };
        Ok((server, url.scheme() == "rediss"))
    }

    /// From [`cache_keys`].
    pub fn of_cache(config: &Config) -> Result<Server> {
        let first = config.list("redis.hosts").first().filter(|host| !host.contains(['/', '@']));
        let url = first.and_then(|host| url::Url::parse(&format!("redis://{host}")).ok());
        let endpoint = url.and_then(|url| Endpoint::of(&url, 6379));
        let mut endpoint =
            endpoint.ok_or_else(|| Error::config("redis.hosts must have the form host:6379."))?;
        if config.boolean("redis.ssl.enabled") {
            endpoint.tls = Some(net::load_tls(&net::tls_settings(config, CACHE_TLS), CACHE_TLS)?);
        } else {
            net::refuse_unused_tls(config, CACHE_TLS, "Set redis.ssl.enabled to true")?;
        }
        Ok(Server {
            password: config.string("redis.password").to_owned(),
            database: config.integer("redis.database"),
            connect_time_max: keys::limit(keys::milliseconds(config, "redis.socket.connect.timeout.ms")),
            answer_time_max: keys::limit(keys::milliseconds(config, "redis.operation.timeout.ms")),
            ..Server::at(endpoint)
        })
    }
}

/// The error leaves out the path, because people also paste a key there.
fn read_pem(name: &str, path: &str) -> Result<String> {
    let mut pem = String::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(1 << 20).read_to_string(&mut pem));
    read.map_err(|why| Error::config(format_args!("Cannot read the PEM file in {name}: {why}")))?;
    Ok(pem)
}
