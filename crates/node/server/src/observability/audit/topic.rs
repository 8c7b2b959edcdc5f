//! The audit log as a topic. The node writes it as a client of its own cluster, with the login that it uses at other
//! brokers. Each line is the value of one record, and the node's id is the key.
//!
//! The writer's login is an entry too. That entry leaves through the open connection, so it causes no further entry.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use client::messages::create_topics_request::CreatableTopic;
use client::{Admin, Cluster, Error, ErrorCode, Producer, ProducerConfig, ProducerRecord};
use configuration::audit_topic::{SERVERS, TOPIC};
use metadata::configs::{Properties, StaticConfig};
use protocol::extensions::client_ids::AUDIT_PREFIX;
use tokio::runtime::{Builder, Runtime};
use tokio::time::{Instant, sleep};

use super::writer::Destination;

/// How long one attempt waits for a cluster that is starting or electing.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(30);

/// Gives the properties of a client with the login that the node now uses at other brokers.
pub type OwnLogin = Box<dyn Fn() -> Result<Properties> + Send + Sync>;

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
    config: Arc<StaticConfig>,
    own_login: OwnLogin,
}

impl AuditTopic {
    /// Reads the key stores, and opens no connection yet.
    pub fn new(name: &str, config: &Arc<StaticConfig>, own_login: OwnLogin) -> Result<AuditTopic> {
        let target = Target {
            name: name.to_owned(),
            replicas: config.service_replication_factor(),
            node_id: config.node_id,
            config: Arc::clone(config),
            own_login,
        };
        target.cluster().with_context(|| {
            format!("{TOPIC} is written through listener {}", config.inter_broker_listener)
        })?;
        Ok(AuditTopic {
            target,
            producer: None,
            runtime: Builder::new_current_thread().enable_all().build()?,
        })
    }
}

impl Target {
    /// A client with the key stores and the login that this node now uses at other brokers.
    fn cluster(&self) -> Result<Cluster, Error> {
        let mut own = (self.own_login)().map_err(|error| Error::Config(error.to_string()))?;
        if let servers @ [_, ..] = self.config.list(SERVERS) {
            own.insert("bootstrap.servers".to_owned(), servers.join(","));
        }
        if !own.contains_key("bootstrap.servers") {
            return Err(Error::Config(format!("this node does not have that listener. Set {SERVERS}")));
        }
        own.insert("client.id".to_owned(), format!("{AUDIT_PREFIX}{}", self.node_id));
        let mut options = client::ClientConfig::from_properties(&own)?;
        // The audit log reports its own failures.
        options.warn = |text| tracing::debug!("{text}");
        Ok(Cluster::new(options))
    }

    /// Creates the topic if it is missing, and returns a producer for it.
    async fn connect(&self) -> Result<Producer, Error> {
        let cluster = self.cluster()?;
        let deadline = Instant::now() + ATTEMPT_TIMEOUT;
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
        let written = self.runtime.block_on(async {
            let producer = match self.producer.take() {
                Some(producer) => producer,
                None => self.target.connect().await?,
            };
            self.target.send(&producer, lines).await?;
            self.producer = Some(producer);
            Ok::<(), Error>(())
        });
        // The client's message already includes its source.
        written.map_err(|error| anyhow::Error::msg(error.to_string()))
    }
}
