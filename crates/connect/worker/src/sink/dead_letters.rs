//! The dead letter topic of a sink. It gets the bytes of a bad record as they were read. No offset is committed before
//! the dead letters up to it are acknowledged, and a dead letter that cannot be written fails the task.

use std::sync::{Arc, Mutex};

use client::{ClientKind, ConsumerRecord, Header, Producer, ProducerRecord};
use connect_api::{Error, Result};

use crate::task::TaskRun;
use crate::tolerance::Failure;
use crate::topics::NewTopic;
use crate::{clients, lock};

const REPLICATION_KEY: &str = "errors.deadletterqueue.topic.replication.factor";

pub struct DeadLetters<'a> {
    run: &'a TaskRun<'a>,
    topic: Arc<str>,
    producer: Producer,
    outcomes: Arc<Mutex<Outcomes>>,
}

#[derive(Default)]
struct Outcomes {
    /// The dead letters that the metrics do not have yet.
    written: u64,
    error: Option<client::Error>,
}

impl<'a> DeadLetters<'a> {
    /// Creates the topic if it is missing. None if the sink has no dead letter topic.
    pub async fn open(run: &'a TaskRun<'a>) -> Result<Option<DeadLetters<'a>>> {
        let config = run.connector;
        let topic = config.common.string("errors.deadletterqueue.topic.name");
        if topic.is_empty() {
            return Ok(None);
        }
        run.instance.meter.update(|totals| totals.dead_letter_topic = Some(run.instance.scrub(topic)));
        let settings = NewTopic {
            partitions: 1,
            replication_factor: config.common.integer(REPLICATION_KEY) as i16,
            replication_key: REPLICATION_KEY.to_owned(),
            configs: Default::default(),
        };
        let admin = config.client(ClientKind::Admin, &format!("connector-dlq-adminclient-{}", run.id))?;
        settings.ensure(&admin, topic).await?;
        let properties =
            config.client(ClientKind::Producer, &format!("connector-dlq-producer-{}", run.id))?;
        let producer = clients::producer(&clients::with_producer_defaults(properties))?;
        Ok(Some(DeadLetters { run, topic: topic.into(), producer, outcomes: Arc::default() }))
    }

    pub async fn send(&self, raw: &ConsumerRecord, failure: &Failure) -> Result<()> {
        let mut record = ProducerRecord {
            topic: Arc::clone(&self.topic),
            partition: None,
            timestamp: Some(raw.timestamp).filter(|timestamp| *timestamp >= 0),
            key: raw.key.clone(),
            value: raw.value.clone(),
            headers: raw.headers.clone(),
        };
        if self.run.connector.common.boolean("errors.deadletterqueue.context.headers.enable") {
            record.headers.extend(self.context(raw, failure));
        }
        let outcomes = Arc::clone(&self.outcomes);
        let completion = Box::new(move |outcome| match outcome {
            Ok(_) => lock(&outcomes).written += 1,
            Err(error) => lock(&outcomes).error = Some(error),
        });
        self.producer.send_with(record, completion).await.map_err(|error| self.refused(&error))
    }

    fn context(&self, raw: &ConsumerRecord, failure: &Failure) -> [Header; 10] {
        let (class, message) = (failure.error.java_class(), self.run.tolerance.text(&failure.error));
        let texts = [
            ("topic", raw.topic.to_string()),
            ("partition", raw.partition.to_string()),
            ("offset", raw.offset.to_string()),
            ("connector.name", self.run.id.connector.clone()),
            ("task.id", self.run.id.task.to_string()),
            ("stage", failure.stage.name().to_owned()),
            ("class.name", failure.class.to_string()),
            ("exception.class.name", class.to_owned()),
            ("exception.message", message.clone()),
            ("exception.stacktrace", format!("{class}: {message}\n")),
        ];
        texts.map(|(name, text)| Header { key: format!("__connect.errors.{name}"), value: Some(text.into()) })
    }

    /// Waits until all dead letters are acknowledged.
    pub async fn flush(&self) -> Result<()> {
        // Each record has its own completion, which notes a failure.
        _ = self.producer.try_flush().await;
        self.check()
    }

    /// Counts the acknowledged dead letters. Fails from the first one on that was not written.
    pub fn check(&self) -> Result<()> {
        let mut outcomes = lock(&self.outcomes);
        let written = std::mem::take(&mut outcomes.written);
        self.run.instance.meter.update(|totals| totals.dead_letters += written);
        outcomes.error.as_ref().map_or(Ok(()), |error| Err(self.refused(error)))
    }

    fn refused(&self, error: &client::Error) -> Error {
        Error::failed(format_args!(
            "Could not write a record to the dead letter queue '{}': {error}{}",
            self.topic,
            crate::topics::record_advice(error)
        ))
    }
}
