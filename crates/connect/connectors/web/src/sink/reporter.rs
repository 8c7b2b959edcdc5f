//! Confluent's reporter: for each record, the server's answer goes to a result topic or to an error topic.

use std::sync::Arc;

use client::messages::create_topics_request::CreatableTopic;
use client::{Admin, Cluster, Delivery, ErrorCode, Header, Producer, ProducerRecord, Properties};
use connect_api::{Config, ConfigDef, Error, Result, SinkRecord};
use serde_json::json;

use crate::keys::{choice, given, group, number, text, text_or, word};
use crate::transport::Response;

const SERVERS: &str = "reporter.bootstrap.servers";

pub fn with_keys(definition: ConfigDef) -> ConfigDef {
    let topic = |name: &str| {
        let keys = vec![
            text_or("name", name, "The topic. Empty writes none."),
            number("partitions", 1, 1, "Its partitions, if it is created."),
            number("replication.factor", 3, -1, "Its replicas, if it is created."),
            choice("value.format", &["json", "string"], "`json` or `string`."),
        ];
        group(ConfigDef::new(), "Reporter", keys)
    };
    let keys = vec![
        text(SERVERS, "The cluster of the two topics. Without it, the sink reports nothing."),
        choice(
            "report.errors.as",
            &["error_string", "http_response"],
            "`http_response` reports status and body as JSON.",
        ),
    ];
    group(definition, "Reporter", keys)
        .embed("reporter.result.topic.", &topic("${connector}-success"))
        .embed("reporter.error.topic.", &topic("${connector}-error"))
        .pattern("reporter.producer.*", "The settings of the reporter's producer, such as its credentials.")
        .pattern("reporter.admin.*", "The settings of the client that creates the topics.")
        .without_effect(&["reporter.*.topic.key.format*"], "A report has no key.")
        .without_effect(&["reporter.*.topic.value.format.*"], "A report has no schema.")
}

struct Topic {
    name: Arc<str>,
    is_json: bool,
}

pub struct Reporter {
    producer: Producer,
    results: Option<Topic>,
    errors: Option<Topic>,
    reports_responses: bool,
    unconfirmed: Vec<Delivery>,
}

impl Reporter {
    pub async fn open(config: &Config, connector: &str) -> Result<Option<Reporter>> {
        if given(config, SERVERS).is_none() {
            return Ok(None);
        }
        let properties = client_properties(config, "reporter.producer.");
        let results = topic(config, "reporter.result.topic", connector).await?;
        let errors = topic(config, "reporter.error.topic", connector).await?;
        let producer = Producer::from_properties(Cluster::from_properties(&properties)?, &properties)?;
        producer.end_with_runtime();
        let reports_responses = word(config, "report.errors.as") == "http_response";
        Ok(Some(Reporter { producer, results, errors, reports_responses, unconfirmed: Vec::new() }))
    }

    pub async fn report(
        &mut self,
        record: &SinkRecord,
        error: Option<&Error>,
        response: Option<&Response>,
    ) -> Result<()> {
        let Some(topic) = (if error.is_some() { &self.errors } else { &self.results }) else { return Ok(()) };
        let body = response.map(|response| String::from_utf8_lossy(&response.body)).unwrap_or_default();
        let value = match (error, response) {
            (Some(_), Some(response)) if self.reports_responses => {
                json!({"statusCode": response.status, "responseString": body}).to_string()
            }
            _ if topic.is_json => json!(error.map_or(&*body, Error::message)).to_string(),
            _ => error.map_or(&*body, Error::message).to_owned(),
        };
        let headers = [
            ("input_record_offset", Some(record.origin.offset.to_string())),
            ("input_record_timestamp", record.record.timestamp.map(|time| time.to_string())),
            ("input_record_partition", Some(record.origin.partition.partition.to_string())),
            ("input_record_topic", Some(record.origin.partition.topic.to_string())),
            ("status_code", response.map(|response| response.status.to_string())),
        ];
        let headers =
            headers.map(|(key, value)| Header { key: key.to_owned(), value: value.map(Into::into) }).into();
        let topic = topic.name.clone();
        let report = ProducerRecord {
            topic,
            partition: None,
            timestamp: None,
            key: None,
            value: Some(value.into()),
            headers,
        };
        self.unconfirmed.push(self.producer.send(report).await.map_err(unwritten)?);
        Ok(())
    }

    /// Waits until Kafka has all reports.
    pub async fn confirm(&mut self) -> Result<()> {
        // Each record has its own completion, which notes a failure.
        _ = self.producer.try_flush().await;
        for delivery in std::mem::take(&mut self.unconfirmed) {
            delivery.wait().await.map_err(unwritten)?;
        }
        Ok(())
    }
}

fn unwritten(error: client::Error) -> Error {
    Error::failed(format_args!("Could not write to a reporter topic: {error}"))
}

fn client_properties(config: &Config, prefix: &str) -> Properties {
    let mut properties = config.with_prefix(prefix);
    for warning in client::remove_librdkafka_names(&mut properties) {
        tracing::warn!("{prefix}*: {warning}");
    }
    properties.entry("bootstrap.servers".to_owned()).or_insert_with(|| config.string(SERVERS).to_owned());
    properties
}

/// Creates the topic if it is missing.
async fn topic(config: &Config, prefix: &str, connector: &str) -> Result<Option<Topic>> {
    let key = |name| format!("{prefix}.{name}");
    let Some(name) = given(config, &key("name")) else { return Ok(None) };
    let name = name.replace("${connector}", connector);
    let request = CreatableTopic {
        name: name.as_str().into(),
        num_partitions: config.integer(&key("partitions")) as i32,
        replication_factor: config.integer(&key("replication.factor")).try_into().unwrap_or(i16::MAX),
        ..Default::default()
    };
    let admin = Admin::new(Cluster::from_properties(&client_properties(config, "reporter.admin."))?);
    for (_, outcome) in admin.create_topics(vec![request]).await.map_err(unwritten)? {
        // A user who may only write to the topic cannot ask whether it exists.
        let is_harmless = |error: &client::Error| {
            matches!(error.code(), Some(ErrorCode::TopicAlreadyExists | ErrorCode::TopicAuthorizationFailed))
        };
        if let Some(error) = outcome.err().filter(|error| !is_harmless(error)) {
            return Err(Error::failed(format_args!(
                "Could not create the topic '{name}': {error} See {prefix}.*"
            )));
        }
    }
    Ok(Some(Topic { name: name.into(), is_json: word(config, &key("value.format")) == "json" }))
}
