//! The `kafka` channel: signals in partition 0 of a topic, whose key is the connector's `topic.prefix`.
//!
//! The place in the topic is part of the source's offset, so a signal and its effect are stored together. Without a
//! stored place the reader starts at the offset of Debezium's consumer group, or else at the topic's start.

use std::time::Duration;

use client::{Cluster, Consumer, ConsumerRecord};
use connect_api::{Error, Health, Properties, Result, Str, TopicPartition};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use super::signal::Signal;
use crate::Settings;
use crate::settings::text;

const WAITING_MAX: usize = 16;
const POLL_WAIT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// A local task reads the topic, so that a slow broker never holds up the changes.
pub(super) struct SignalTopic {
    /// Each signal with the offset that follows it.
    pub signals: mpsc::Receiver<(Signal, i64)>,
    reader: JoinHandle<()>,
}

impl SignalTopic {
    pub fn start(settings: &Settings, next_offset: Option<i64>) -> Result<SignalTopic> {
        let config = &settings.config;
        let mut properties: Properties = [
            ("bootstrap.servers", config.string("signal.kafka.bootstrap.servers")),
            ("group.id", config.string("signal.kafka.groupId")),
            ("auto.offset.reset", "earliest"),
        ]
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into();
        properties.extend(config.with_prefix("signal.consumer."));
        for warning in client::remove_librdkafka_names(&mut properties) {
            tracing::warn!("signal.consumer.*: {warning}");
        }
        properties.insert("enable.auto.commit".into(), "false".into());
        let consumer = Cluster::from_properties(&properties)
            .and_then(|cluster| Consumer::from_properties(cluster, &properties));
        let mut consumer = consumer.map_err(|error| Error::config(error).context("signal.consumer"))?;
        let usual_topic = format!("{}-signal", settings.prefix);
        let partition = TopicPartition {
            topic: text(config, "signal.kafka.topic").unwrap_or(&usual_topic).into(),
            partition: 0,
        };
        consumer.assign([partition.clone()]);
        if let Some(offset) = next_offset {
            consumer.seek(&partition, offset);
        }
        let (sender, signals) = mpsc::channel(WAITING_MAX);
        Ok(SignalTopic {
            signals,
            reader: tokio::task::spawn_local(read(
                consumer,
                settings.prefix.clone(),
                sender,
                settings.health(),
            )),
        })
    }
}

impl Drop for SignalTopic {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

async fn read(mut consumer: Consumer, prefix: Str, sender: mpsc::Sender<(Signal, i64)>, health: Health) {
    loop {
        let records = consumer.poll(POLL_WAIT).await;
        // The changes keep flowing, so this is a warning and not a retry of the task.
        if let Err(error) = &records {
            health.warn("signal topic", format_args!("The signal topic cannot be read: {error}"));
            tokio::time::sleep(RETRY_DELAY).await;
        } else {
            health.clear_warning("signal topic");
        }
        let own =
            records.into_iter().flatten().filter(|record| record.key.as_deref() == Some(prefix.as_bytes()));
        for signal in own.filter_map(|record| parse(record, &health)) {
            if sender.send(signal).await.is_err() {
                return;
            }
        }
    }
}

fn parse(record: ConsumerRecord, health: &Health) -> Option<(Signal, i64)> {
    let json = serde_json::from_slice(&record.value?).ok();
    let signal = json.as_ref().and_then(Signal::from_json);
    if signal.is_none() {
        let offset = record.offset;
        health.report_incident(
            "signal",
            format_args!("The signal at offset {offset} is ignored. It must be a JSON object with a type."),
        );
    }
    Some((signal?, record.offset.saturating_add(1)))
}
