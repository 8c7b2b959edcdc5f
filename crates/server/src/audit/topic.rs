//! The audit log as a topic. The node writes it as a client of its own cluster, with the login that it uses at other
//! brokers. Each line is the value of one record, and the node's id is the key.
//!
//! The writer's login is an entry too. That entry leaves through the open connection, so it causes no further entry.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};
use client::messages::create_topics_request::CreatableTopic;
use client::{
    Admin, ClientConfig, Cluster, Error, ErrorCode, Producer, ProducerConfig, ProducerRecord, Properties,
};
use metadata::configs::{ConfigError, SecurityProtocol, StaticConfig};
use tokio::runtime::{Builder, Runtime};
use tokio::time::{Instant, sleep};

use super::writer::Destination;

const TOPIC: &str = "barnabas.audit.topic";
const SERVERS: &str = "barnabas.audit.topic.bootstrap.servers";
/// How long one attempt waits for a cluster that is starting or electing.
const PATIENCE: Duration = Duration::from_secs(30);

/// The node's configuration with its dynamic configs, once they are known.
static RECONFIGURED: Mutex<Option<Arc<Properties>>> = Mutex::new(None);

pub fn name(config: &StaticConfig) -> Option<&str> {
    config.str(TOPIC).filter(|name| !name.is_empty())
}

pub fn check(config: &StaticConfig) -> Result<(), ConfigError> {
    let Some(name) = name(config) else { return Ok(()) };
    if let Err(reason) = metadata::configs::topic::validate_name(name) {
        return Err(ConfigError::about(TOPIC, format!("{TOPIC}: {reason}")));
    }
    let servers = config.list(SERVERS).join(",");
    if servers.is_empty() && !config.roles.broker {
        let advice = "to host:port of their inter-broker listeners, or use barnabas.audit.file";
        let message = format!("{TOPIC}: a controller does not know the brokers. Set {SERVERS} {advice}");
        return Err(ConfigError::about(TOPIC, message));
    }
    let only_servers = Properties::from([("bootstrap.servers".to_owned(), servers.clone())]);
    if !servers.is_empty() && ClientConfig::from_properties(&only_servers).is_err() {
        let message =
            format!("Invalid value {servers} for configuration {SERVERS}: expected host:port,host:port");
        return Err(ConfigError::about(SERVERS, message));
    }
    Ok(())
}

pub struct AuditTopic {
    target: Target,
    /// `None` before the first write and after a failure. A new producer reads the key stores again.
    producer: Option<Producer>,
    runtime: Runtime,
}

struct Target {
    name: String,
    replicas: i16,
    node_id: i32,
    servers: String,
    listener: String,
    protocol: SecurityProtocol,
    /// The node's configuration at its start.
    started_with: Arc<Properties>,
    /// What `KAFKA_OPTS` adds to it.
    java_options: Properties,
}

impl AuditTopic {
    /// Reads the key stores, and opens no connection yet. `ports` has the bound port of each entry of `listeners`.
    pub fn new(name: &str, config: &StaticConfig, ports: &[u16]) -> Result<AuditTopic> {
        let listener = config.inter_broker_listener.clone();
        let protocol = config.listener_security.get(&listener).copied();
        let protocol =
            protocol.with_context(|| format!("{TOPIC}: listener.security.protocol.map lacks {listener}"))?;
        let target = Target {
            name: name.to_owned(),
            replicas: config.i32("offsets.topic.replication.factor") as i16,
            node_id: config.node_id,
            servers: servers(config, ports),
            listener,
            protocol,
            started_with: Arc::new(config.given.clone()),
            java_options: if protocol.has_sasl() {
                sasl::java_options_from_environment()?
            } else {
                Properties::new()
            },
        };
        target
            .cluster()
            .with_context(|| format!("{TOPIC} is written through listener {}", target.listener))?;
        Ok(AuditTopic {
            target,
            producer: None,
            runtime: Builder::new_current_thread().enable_all().build()?,
        })
    }
}

/// The configured servers, or else the address that this broker advertises to other brokers.
fn servers(config: &StaticConfig, ports: &[u16]) -> String {
    let own = config.listeners.iter().zip(ports).find(|(own, _)| own.name == config.inter_broker_listener);
    let Some((own, port)) = own.filter(|_| config.list(SERVERS).is_empty()) else {
        return config.list(SERVERS).join(",");
    };
    let advertised = crate::node_config::listener(config, own, *port);
    let (host, port) = (advertised.advertised_host, advertised.advertised_port);
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// The next connection uses the key stores and the login of this configuration.
pub fn reconfigure(properties: &Arc<Properties>) {
    *RECONFIGURED.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::clone(properties));
}

impl Target {
    /// A client with the login that this node uses at other brokers.
    fn cluster(&self) -> Result<Cluster, Error> {
        let reconfigured = RECONFIGURED.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let mut all = Properties::clone(reconfigured.as_ref().unwrap_or(&self.started_with));
        all.extend(self.java_options.clone());
        let mechanism = all.get("sasl.mechanism.inter.broker.protocol").map_or("GSSAPI", |name| name.trim());
        let mut own = sasl::listener_properties(&all, &self.listener, mechanism);
        own.retain(|key, _| {
            ["ssl.", "sasl.", "java.", "org.apache."].iter().any(|start| key.starts_with(start))
        });
        own.insert("security.protocol".to_owned(), self.protocol.name().to_owned());
        own.insert("bootstrap.servers".to_owned(), self.servers.clone());
        own.insert("client.id".to_owned(), format!("barnabas-audit-{}", self.node_id));
        Cluster::from_properties(&own)
    }

    /// Creates the topic if it is missing, and returns a producer for it.
    async fn connect(&self) -> Result<Producer, Error> {
        let cluster = self.cluster()?;
        let deadline = Instant::now() + PATIENCE;
        let mut tries = 0;
        while let Err(error) = self.find_or_create(&cluster).await {
            let lacks_brokers = error.code() == Some(ErrorCode::InvalidReplicationFactor);
            if !(error.is_retriable() || lacks_brokers) || Instant::now() >= deadline {
                return Err(error);
            }
            sleep(cluster.config().backoff(tries)).await;
            tries += 1;
        }
        Ok(Producer::new(cluster, ProducerConfig::default()))
    }

    async fn find_or_create(&self, cluster: &Cluster) -> Result<(), Error> {
        match cluster.topic(&self.name).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
            found => return found.map(drop),
        }
        // A request that cannot succeed would only add an entry to the audit log.
        if cluster.metadata().brokers.len() < self.replicas.unsigned_abs().into() {
            let text = format!("offsets.topic.replication.factor asks for {} brokers", self.replicas);
            return Err(Error::Broker(ErrorCode::InvalidReplicationFactor, Some(text)));
        }
        let topic = CreatableTopic {
            name: self.name.as_str().into(),
            num_partitions: 1,
            replication_factor: self.replicas,
            ..CreatableTopic::default()
        };
        match Admin::new(cluster.clone()).create_topics(vec![topic]).await?.pop() {
            Some((_, Err(error))) if error.code() != Some(ErrorCode::TopicAlreadyExists) => Err(error),
            _ => cluster.topic(&self.name).await.map(drop),
        }
    }

    /// Sends the lines, and removes those that are acknowledged.
    async fn send(&self, producer: &Producer, lines: &mut VecDeque<String>) -> Result<(), Error> {
        let (mut deliveries, mut outcome) = (Vec::new(), Ok(()));
        for line in lines.iter() {
            let (key, value) = (Some(self.node_id.to_string().into()), Some(line.clone().into()));
            let record =
                ProducerRecord { topic: self.name.as_str().into(), key, value, ..Default::default() };
            match producer.send(record).await {
                Ok(delivery) => deliveries.push(delivery),
                Err(error) => {
                    outcome = Err(error);
                    break;
                }
            }
        }
        let mut acknowledged = Vec::new();
        for delivery in deliveries {
            let result = delivery.wait().await.map(drop);
            acknowledged.push(result.is_ok());
            outcome = outcome.and(result);
        }
        let mut acknowledged = acknowledged.into_iter();
        lines.retain(|_| acknowledged.next() != Some(true));
        outcome
    }
}

impl fmt::Display for AuditTopic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the topic {}", self.target.name)
    }
}

impl Destination for AuditTopic {
    fn write(&mut self, lines: &mut VecDeque<String>) -> Result<()> {
        self.runtime.block_on(async {
            let producer = match self.producer.take() {
                Some(producer) => producer,
                None => self.target.connect().await?,
            };
            self.target.send(&producer, lines).await?;
            self.producer = Some(producer);
            Ok(())
        })
    }
}
