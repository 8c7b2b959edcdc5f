//! Creates, reads and writes the topic of the history.

use std::sync::Arc;
use std::time::Duration;

use client::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use client::{
    Admin, ClientConfig, Cluster, Consumer, ConsumerConfig, ErrorCode, IsolationLevel, LATEST, OffsetReset,
    Producer, ProducerConfig, ProducerRecord, list_offsets,
};
use connect_api::{Config, Error, Properties, Result, TopicPartition};
use tokio::time::Instant;

const PREFIX: &str = "schema.history.internal.";
const TOPIC_RESOURCE: i8 = 2;
const POLL_WAIT: Duration = Duration::from_millis(100);
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// The history must last for ever.
const TOPIC_SETTINGS: [(&str, &str); 3] =
    [("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1")];
/// Debezium creates the topic with the greatest `retention.ms` instead of -1, and accepts five years.
const RETENTION_MS_MIN: i64 = 5 * 365 * 86_400_000;

fn keeps_history(name: &str, value: &str, needed: &str) -> bool {
    value == needed || (name == "retention.ms" && value.parse().is_ok_and(|ms: i64| ms >= RETENTION_MS_MIN))
}

pub struct HistoryTopic {
    name: Arc<str>,
    cluster: Cluster,
    producer: Producer,
    consumer_properties: Properties,
}

impl HistoryTopic {
    pub fn new(config: &Config) -> Result<HistoryTopic> {
        let properties = |client: &str| {
            let servers = config
                .optional_string(&format!("{PREFIX}kafka.bootstrap.servers"))
                .unwrap_or_default()
                .to_owned();
            let mut properties = Properties::from([("bootstrap.servers".to_owned(), servers)]);
            properties.extend(config.with_prefix(&format!("{PREFIX}{client}.")));
            for warning in client::remove_librdkafka_names(&mut properties) {
                tracing::warn!("{PREFIX}{client}.*: {warning}");
            }
            properties
        };
        let mut of_producer = properties("producer");
        of_producer
            .extend([("acks", "all"), ("linger.ms", "0")].map(|(key, value)| (key.into(), value.into())));
        let cluster = cluster(&of_producer)?;
        Ok(HistoryTopic {
            name: config.string(&format!("{PREFIX}kafka.topic")).into(),
            producer: Producer::new(cluster.clone(), ProducerConfig::from_properties(&of_producer)?),
            cluster,
            consumer_properties: properties("consumer"),
        })
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Creates the topic if it is missing. Returns a warning if an existing one will lose its records.
    pub async fn prepare(&self) -> Result<Option<String>> {
        let admin = Admin::new(self.cluster.clone());
        self.cluster.forget(&self.name);
        match self.cluster.topic(&self.name).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
            found => {
                found.map_err(|error| self.error(error))?;
                return Ok(self.check_retention(&admin).await);
            }
        }
        let configs = TOPIC_SETTINGS
            .map(|(name, value)| CreatableTopicConfig { name: name.into(), value: Some(value.into()) });
        let topic = CreatableTopic {
            name: (*self.name).into(),
            num_partitions: 1,
            replication_factor: -1,
            configs: configs.into(),
            ..Default::default()
        };
        for (_, outcome) in admin.create_topics(vec![topic]).await.map_err(|error| self.error(error))? {
            match outcome {
                Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => {
                    return Err(self.error(error));
                }
                _ => self.cluster.forget(&self.name),
            }
        }
        Ok(None)
    }

    async fn check_retention(&self, admin: &Admin) -> Option<String> {
        let mut changes = Vec::new();
        let results =
            admin.configs(TOPIC_RESOURCE, &[self.name.to_string()], false).await.unwrap_or_default();
        for setting in results.iter().flat_map(|result| &result.configs) {
            let Some((name, needed)) = TOPIC_SETTINGS.iter().find(|(name, _)| setting.name == *name) else {
                continue;
            };
            if !keeps_history(name, setting.value.as_deref().unwrap_or_default(), needed) {
                changes.push(format!("{name}={needed}"));
            }
        }
        let advice = changes.join(" and ");
        (!changes.is_empty())
            .then(|| format!("The topic {} may lose the schema history. Set its {advice}", self.name))
    }

    /// Reads the topic from its start to its end.
    pub async fn read(&self, take: &mut dyn FnMut(i64, &[u8]) -> Result<()>) -> Result<()> {
        let cluster = cluster(&self.consumer_properties)?;
        let partition = TopicPartition { topic: self.name.clone(), partition: 0 };
        // A former leader lacks the last changes of the schema.
        if let Err(error) = cluster.confirm_leaders(std::slice::from_ref(&partition)).await {
            tracing::warn!("The schema history may lack its last changes. {error}");
        }
        let ends =
            list_offsets(&cluster, IsolationLevel::ReadUncommitted, &[(partition.clone(), LATEST)]).await;
        let end = ends
            .into_values()
            .next()
            .transpose()
            .map_err(|error| self.error(error))?
            .map_or(0, |end| end.offset);
        let config = ConsumerConfig {
            offset_reset: OffsetReset::Earliest,
            allow_auto_create_topics: false,
            ..Default::default()
        };
        let mut consumer = Consumer::new(cluster, config);
        consumer.assign([partition.clone()]);
        let mut last_record = Instant::now();
        while consumer.position(&partition).unwrap_or(0) < end {
            for record in consumer.poll(POLL_WAIT).await.map_err(|error| self.error(error))? {
                record.value.iter().try_for_each(|value| take(record.offset, value))?;
                last_record = Instant::now();
            }
            if last_record.elapsed() > SILENCE_MAX {
                return Err(Error::retriable(format!("the brokers do not send the topic {}", self.name)));
            }
        }
        Ok(())
    }

    /// Returns when Kafka has all the entries.
    pub async fn write(&self, entries: impl IntoIterator<Item = serde_json::Value>) -> Result<()> {
        let mut deliveries = Vec::new();
        for entry in entries {
            let value = Some(entry.to_string().into());
            let record =
                ProducerRecord { topic: self.name.clone(), partition: Some(0), value, ..Default::default() };
            deliveries.push(self.producer.send(record).await.map_err(|error| self.error(error))?);
        }
        for delivery in deliveries {
            delivery.wait().await.map_err(|error| self.error(error))?;
        }
        Ok(())
    }

    fn error(&self, error: client::Error) -> Error {
        let is_of_settings = matches!(error, client::Error::Config(_) | client::Error::Tls(_))
            || error.code() == Some(ErrorCode::SaslAuthenticationFailed);
        let keys =
            format!(", whose clients take each setting after both {PREFIX}producer. and {PREFIX}consumer.");
        let keys = if is_of_settings { &keys } else { "" };
        Error::from(error).context(format!("the schema history topic {}{keys}", self.name))
    }
}

fn cluster(properties: &Properties) -> Result<Cluster> {
    let mut options = ClientConfig::from_properties(properties)?;
    // Each failure that matters comes back as an error.
    options.warn = |text| tracing::debug!("{text}");
    Ok(Cluster::new(options))
}
