//! Publishes records to MQTT. `put` returns when the server has confirmed each message with PUBACK or PUBCOMP.

use std::collections::VecDeque;

use connect_api::{
    Config, ConfigDef, ConfigError, Error, Key, Result, SinkConnector, SinkContext, SinkRecord, SinkTask,
};
use rumqttc::{Packet, PubRel, Publish, QoS};

use super::session::{self, Options, STRING_BYTES_MAX, Session};
use crate::keys;
use crate::net::within;
use crate::progress::Progress;
use crate::wire::{BATCH_BYTES_MAX, MESSAGE_BYTES_MAX};

/// Publishes each record's value to the MQTT topic that has the name of the record's topic.
#[derive(Default)]
pub struct MqttSink;

impl SinkConnector for MqttSink {
    const CLASS: &'static str = "io.confluent.connect.mqtt.MqttSinkConnector";
    const TASK_CLASS: &'static str = "io.confluent.connect.mqtt.MqttSinkTask";
    type Task = Publisher;

    fn config_def() -> ConfigDef {
        own_keys().embed("", &session::config_def())
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        keys::errors(&Self::config_def(), Options::new(config, "", 0))
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        session::test(config).await.map(Some)
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        Options::new(config, "", 0).map(|options| options.tls_warnings()).unwrap_or_default()
    }
}

pub fn own_keys() -> ConfigDef {
    ConfigDef::new()
        .key(Key::boolean("mqtt.retained.enabled").default(true).doc(
            "Whether the server keeps each topic's last message for new subscribers.",
        ))
        .key(Key::int("mqtt.max.inflight").default(10).between(1, 65_535).low().doc(
            "The most messages of QoS 1 or 2 that wait for the server's response. Keep it within the server's limit.",
        ))
        .without_effect(
            &["mqtt.clean.session.enabled"],
            "The sink's session is always clean, because Kafka has all messages that are not confirmed.",
        )
}

pub struct Publisher {
    options: Options,
    session: Option<Session>,
    context: SinkContext,
    progress: Progress,
    retains: bool,
    in_flight_max: usize,
    last_id: u16,
}

/// A message that waits for its confirmation, or for those of earlier messages.
struct Sent<'a> {
    record: &'a SinkRecord,
    id: u16,
    is_confirmed: bool,
}

impl SinkTask for Publisher {
    async fn start(config: Config, context: SinkContext) -> Result<Publisher> {
        let options = Options::new(&config, &context.connector, context.task)?;
        keys::note(options.tls_warnings(), context.health());
        Ok(Publisher {
            session: Some(options.connect().await?),
            options,
            context,
            progress: Progress::default(),
            retains: config.boolean("mqtt.retained.enabled"),
            in_flight_max: config.integer("mqtt.max.inflight") as usize,
            last_id: 0,
        })
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        let outcome = self.write(records).await;
        self.options.outage.judge(outcome)
    }

    async fn stop(&mut self) {
        if let Some(session) = self.session.take() {
            session.close().await;
        }
    }
}

impl Publisher {
    async fn write(&mut self, records: &[SinkRecord]) -> Result<()> {
        let mut session = match self.session.take() {
            Some(session) => session,
            None => self.options.connect().await?,
        };
        self.publish(&mut session, records).await.map_err(|error| error.context("Cannot publish to MQTT"))?;
        self.session = Some(session);
        self.progress.clear();
        Ok(())
    }

    async fn publish(&mut self, session: &mut Session, records: &[SinkRecord]) -> Result<()> {
        let (mut flight, mut bytes) = (VecDeque::new(), 0);
        for record in records {
            if self.progress.has_passed(record) {
                continue;
            }
            let message = match self.message(record) {
                Ok(message) => message,
                Err(error) => {
                    self.settle(session, &mut flight, 0).await?;
                    self.context.report(record, error)?;
                    self.progress.pass(record);
                    continue;
                }
            };
            bytes += message.payload.len();
            flight.push_back(Sent { record, id: message.pkid, is_confirmed: false });
            session.send(&Packet::Publish(message))?;
            if bytes >= BATCH_BYTES_MAX {
                bytes = 0;
                self.settle(session, &mut flight, 0).await?;
            } else if self.options.qos != QoS::AtMostOnce {
                self.settle(session, &mut flight, self.in_flight_max - 1).await?;
            }
        }
        self.settle(session, &mut flight, 0).await
    }

    fn message(&mut self, SinkRecord { record, .. }: &SinkRecord) -> Result<Publish> {
        let (topic, payload) = (&*record.topic, keys::payload(&record.value.value)?);
        let is_forbidden = |one: char| matches!(one, '+' | '#') || one.is_control();
        if topic.is_empty() || topic.len() > STRING_BYTES_MAX || topic.contains(is_forbidden) {
            return Err(Error::data("An MQTT topic has 1 to 65535 bytes, and no +, # or control character."));
        }
        if payload.len() > MESSAGE_BYTES_MAX {
            return Err(Error::data("The value is larger than 128 MiB."));
        }
        self.last_id = self.last_id.checked_add(1).unwrap_or(1);
        let message = Publish::from_bytes(topic, self.options.qos, payload);
        Ok(Publish { pkid: self.last_id, retain: self.retains, ..message })
    }

    /// Waits until at most `left` messages are unconfirmed. QoS 0 has no confirmation, so a ping's answer stands for it.
    async fn settle(
        &mut self,
        session: &mut Session,
        flight: &mut VecDeque<Sent<'_>>,
        left: usize,
    ) -> Result<()> {
        while flight.len() > left {
            let limit = self.options.answer_time_max;
            if self.options.qos == QoS::AtMostOnce {
                within(limit, "PINGRESP", session.synchronize()).await?;
                flight.iter_mut().for_each(|sent| sent.is_confirmed = true);
            } else {
                let id = within(limit, "PUBACK or PUBCOMP", next_confirmed(session)).await?;
                flight
                    .iter_mut()
                    .filter(|sent| sent.id == id)
                    .take(1)
                    .for_each(|sent| sent.is_confirmed = true);
            }
            while let Some(sent) = flight.pop_front_if(|sent| sent.is_confirmed) {
                self.progress.pass(sent.record);
            }
        }
        Ok(())
    }
}

/// The id of the next message that the server has taken over.
async fn next_confirmed(session: &mut Session) -> Result<u16> {
    loop {
        match session.next().await? {
            Packet::PubAck(answer) => return Ok(answer.pkid),
            Packet::PubComp(answer) => return Ok(answer.pkid),
            Packet::PubRec(answer) => session.send(&Packet::PubRel(PubRel::new(answer.pkid)))?,
            _ => {}
        }
    }
}
