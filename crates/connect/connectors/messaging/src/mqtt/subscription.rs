//! One client id of the source. It sends a message's PUBACK or PUBREC only after Kafka has the record, so a server that
//! keeps the session sends everything else again after a crash. Its offset names the filters that the session has.

use std::sync::Arc;
use std::time::Duration;

use connect_api::{
    Acknowledgement, Config, Error, Health, JsonMap, Record, Result, SourceContext, SourceOffset,
    SourcePartition, SourceRecord,
};
use rumqttc::{
    Packet, PubAck, PubComp, PubRec, Publish, QoS, SubAck, Subscribe, SubscribeFilter, SubscribeReasonCode,
    Unsubscribe,
};
use tokio::time::{Instant, timeout_at};

use super::session::{self, Options, Session};
use crate::keys;
use crate::receipts::{Receipts, SEQUENCE};
use crate::wire::BATCH_BYTES_MAX;

const TOPICS: &str = "topics";
/// The member of an offset that says that its session has ended with its connection.
const CLEAN: &str = "clean";
/// MQTT does not tell the length of a session's queue. After so long without a message, it counts as empty.
const DRAINED_AFTER: Duration = Duration::from_secs(10);
/// Two clients with one id end each other's connections. So many short ones in a row give a warning.
const SHORT_CONNECTIONS_MAX: u32 = 5;
const SHORT_CONNECTION: Duration = Duration::from_secs(30);

pub fn partition(config: &Config, context: &SourceContext, task: u32) -> SourcePartition {
    SourcePartition::new([("client.id", session::client_id(config, &context.connector, task))])
}

pub fn stored_filters(stored: Option<&SourceOffset>) -> Vec<String> {
    let topics = stored.and_then(|offset| offset.get(TOPICS)).unwrap_or_default();
    topics.as_str().unwrap_or_default().split_terminator(',').map(str::to_owned).collect()
}

pub fn is_persistent(stored: &SourceOffset) -> bool {
    stored.get(CLEAN).is_none()
}

pub struct Subscription {
    pub partition: SourcePartition,
    /// The filters of an earlier configuration that the session keeps until they are released.
    pub leaving: Vec<String>,
    pub is_deleted: bool,
    options: Options,
    session: Option<Session>,
    filters: Vec<String>,
    /// The released filters, until the UNSUBACK.
    released: Vec<String>,
    /// When the SUBACK is overdue. `None` after it has come.
    subscribed_by: Option<Instant>,
    connected_at: Instant,
    short_connections: u32,
    quiet_since: Instant,
    receipts: Receipts<(QoS, u16)>,
    topic: Arc<str>,
    offset: SourceOffset,
    batch_size: usize,
    /// Whether the server should still have the session of the client id's last subscription.
    has_kept_session: bool,
    /// The ping whose response shows that the session is quiet because it is empty.
    last_ping: Option<u64>,
    health: Health,
}

impl Subscription {
    /// The session of `task`. If that is not the running task, the session gets no filters and is only drained.
    pub fn new(
        config: &Config,
        context: &SourceContext,
        task: u32,
        stored: Option<&SourceOffset>,
    ) -> Result<Subscription> {
        let is_own = task == context.task;
        let mut options = Options::new(config, &context.connector, task)?;
        options.greeting.clean_session = is_own && config.boolean("mqtt.clean.session.enabled");
        keys::note(options.tls_warnings(), context.health());
        let filters = if is_own { config.list("mqtt.topics").to_vec() } else { Vec::new() };
        let mut leaving = stored_filters(stored);
        // The session of a removed task may have been deleted long ago.
        let has_kept_session = is_own && !leaving.is_empty() && stored.is_some_and(is_persistent);
        leaving.retain(|old| !filters.contains(old));
        Ok(Subscription {
            partition: partition(config, context, task),
            leaving,
            is_deleted: false,
            options,
            session: None,
            filters,
            released: Vec::new(),
            subscribed_by: None,
            connected_at: Instant::now(),
            short_connections: 0,
            quiet_since: Instant::now(),
            receipts: Receipts::new(),
            topic: config.string("kafka.topic").into(),
            // Other tasks take a filter in the offset for subscribed, so the new ones wait for the SUBACK.
            offset: SourceOffset::new([(TOPICS, stored_filters(stored).join(","))]),
            batch_size: config.integer("records.buffer.queue.max.batch.size") as usize,
            has_kept_session,
            last_ping: None,
            health: context.health().clone(),
        })
    }

    pub fn client_id(&self) -> &str {
        &self.options.greeting.client_id
    }

    pub fn is_subscribed(&self) -> bool {
        self.session.is_some() && self.subscribed_by.is_none()
    }

    /// It does not wait for the SUBACK, because a kept session's messages come first.
    pub async fn connect(&mut self) -> Result<()> {
        let session = self.options.connect().await?;
        self.check_session(&session);
        if !session.is_resumed {
            self.leaving.clear();
            self.released.clear();
        }
        if !self.filters.is_empty() {
            let filters =
                self.filters.iter().map(|path| SubscribeFilter::new(path.clone(), self.options.qos));
            session.send(&Packet::Subscribe(Subscribe { pkid: 2, filters: filters.collect() }))?;
            self.subscribed_by = Some(Instant::now() + self.options.answer_time_max);
        }
        self.session = Some(session);
        self.connected_at = Instant::now();
        self.note_activity();
        self.receipts.forget();
        self.unsubscribe()
    }

    /// Unsubscribes from those of `leaving` that pass the test. It does nothing while an earlier request is open.
    pub fn release(&mut self, may_go: impl Fn(&str) -> bool) -> Result<()> {
        if !self.released.is_empty() {
            return Ok(());
        }
        self.released = self.leaving.extract_if(.., |filter| may_go(filter)).collect();
        self.unsubscribe()
    }

    fn unsubscribe(&self) -> Result<()> {
        match &self.session {
            Some(session) if !self.released.is_empty() => {
                session.send(&Packet::Unsubscribe(Unsubscribe { pkid: 1, topics: self.released.clone() }))
            }
            _ => Ok(()),
        }
    }

    /// The messages are gone by now, and a task that failed would lose the next ones too. So it only warns.
    fn check_session(&self, session: &Session) {
        let keeps_messages = !self.options.greeting.clean_session && self.options.qos != QoS::AtMostOnce;
        if keeps_messages && self.has_kept_session && !session.is_resumed {
            let text = format_args!(
                "The MQTT messages that were published while {} was disconnected are lost. The server has lost the \
                 session. Make it store sessions on disk and keep them for longer than an outage, and give no other \
                 connector the same mqtt.client.id.",
                self.client_id()
            );
            self.health.report_gap("lost session", text);
        }
    }

    /// Call it after each read.
    fn check_takeovers(&mut self) {
        if self.connected_at.elapsed() > SHORT_CONNECTION {
            if std::mem::take(&mut self.short_connections) >= SHORT_CONNECTIONS_MAX {
                self.health.clear_warning("takeover");
            }
        } else if self.session.is_none() {
            self.short_connections += 1;
            if self.short_connections == SHORT_CONNECTIONS_MAX {
                let text = format!(
                    "The MQTT server keeps closing the connections of {}. If another client has that id, it gets some \
                     of the messages. Give each connector its own mqtt.client.id.",
                    self.client_id()
                );
                self.health.warn("takeover", text);
            }
        }
    }

    pub fn acknowledge(&mut self, acknowledgement: Acknowledgement<'_>) {
        self.receipts.settle(acknowledgement);
        while let (Some((qos, pkid)), Some(session)) = (self.receipts.pop(), &self.session) {
            let _ = session.send(&match qos {
                QoS::ExactlyOnce => Packet::PubRec(PubRec { pkid }),
                _ => Packet::PubAck(PubAck { pkid }),
            });
        }
        if self.filters.is_empty() {
            // The server may have waited for this before it sends more.
            self.note_activity();
        }
    }

    pub async fn close(&mut self) {
        if let Some(session) = self.session.take() {
            session.close().await;
        }
    }

    fn note_activity(&mut self) {
        self.quiet_since = Instant::now();
        self.last_ping = None;
    }

    /// Takes the messages that have arrived, and deletes the session once it has neither filters nor messages.
    pub async fn drain(&mut self) -> Result<Vec<SourceRecord>> {
        let batch = self.receive(Duration::ZERO).await?;
        let has_filters = !self.leaving.is_empty() || !self.released.is_empty();
        if has_filters || !batch.is_empty() || self.receipts.any(|_| true) {
            self.note_activity();
        } else if let Some(session) = &self.session
            && self.quiet_since.elapsed() > DRAINED_AFTER
            && session.has_responded(*self.last_ping.get_or_insert_with(|| session.ping()))
        {
            self.close().await;
            // MQTT 3.1.1 has no other way to delete a session.
            self.options.greeting.clean_session = true;
            self.options.connect().await?.close().await;
            self.is_deleted = true;
            return Ok(vec![self.store_filters()]);
        }
        Ok(batch)
    }

    pub async fn read(&mut self, wait_max: Duration) -> Result<Vec<SourceRecord>> {
        let outcome = self.receive(wait_max).await;
        self.options.outage.judge(outcome)
    }

    /// The session stays in the task, because a stop drops this future and then acknowledges the last records.
    async fn receive(&mut self, wait_max: Duration) -> Result<Vec<SourceRecord>> {
        if self.session.is_none() {
            self.connect().await?;
        }
        let mut batch = Vec::new();
        let outcome = self.fill(&mut batch, wait_max).await.inspect_err(|_| self.session = None);
        if !self.filters.is_empty() {
            self.check_takeovers();
        }
        match outcome {
            Ok(()) => {}
            // The server may not send these messages again.
            Err(error) if error.is_retriable() && !batch.is_empty() => {}
            Err(error) => return Err(error.context("Cannot read from MQTT")),
        }
        Ok(batch)
    }

    /// Waits for a message, and then takes those that have arrived.
    async fn fill(&mut self, batch: &mut Vec<SourceRecord>, wait_max: Duration) -> Result<()> {
        let mut until = Instant::now() + self.receipts.poll_time().min(wait_max);
        let mut bytes = 0;
        while batch.len() < self.batch_size && bytes < BATCH_BYTES_MAX {
            let Some(session) = &mut self.session else { break };
            let Ok(packet) = timeout_at(until, session.next()).await else { break };
            match packet? {
                Packet::Publish(message) => {
                    bytes += message.payload.len();
                    batch.extend(self.record(message));
                    until = until.min(Instant::now());
                }
                Packet::PubRel(release) => session.send(&Packet::PubComp(PubComp { pkid: release.pkid }))?,
                Packet::SubAck(answer) => batch.push(self.on_subscribed(&answer)?),
                Packet::UnsubAck(_) => {
                    self.released.clear();
                    batch.push(self.store_filters());
                }
                _ => {}
            }
        }
        if batch.is_empty() && self.subscribed_by.is_some_and(|time| time < Instant::now()) {
            return Err(Error::retriable("the server has not acknowledged the subscription"));
        }
        Ok(())
    }

    fn on_subscribed(&mut self, answer: &SubAck) -> Result<SourceRecord> {
        for (filter, code) in self.filters.iter().zip(&answer.return_codes) {
            match code {
                SubscribeReasonCode::Success(qos) if *qos >= self.options.qos => {}
                SubscribeReasonCode::Success(qos) => {
                    let text = format!(
                        "The MQTT server grants only QoS {} for {filter:?}. With 0 it drops messages while the task \
                         is disconnected. Raise the server's limit, or lower mqtt.qos.",
                        *qos as u8
                    );
                    self.health.warn(&format!("qos {filter}"), text);
                }
                SubscribeReasonCode::Failure => {
                    let message = format!(
                        "the server refuses to subscribe to {filter:?}. Check the user's permissions"
                    );
                    return Err(Error::failed(message));
                }
            }
        }
        self.subscribed_by = None;
        self.has_kept_session = !self.options.greeting.clean_session;
        Ok(self.store_filters())
    }

    fn store_filters(&mut self) -> SourceRecord {
        let filters = [&self.filters[..], &self.leaving, &self.released].concat();
        let mut offset = JsonMap::from_iter([(TOPICS.to_owned(), filters.join(",").into())]);
        if self.options.greeting.clean_session {
            offset.insert(CLEAN.to_owned(), true.into());
        }
        self.offset = offset.into();
        SourceRecord::offset_only(&self.partition, self.offset.clone())
    }

    fn record(&mut self, message: Publish) -> Option<SourceRecord> {
        let Publish { dup, qos, retain, topic, pkid, payload } = message;
        // A second acknowledgement could meet a new message that has got the same id.
        if dup && self.receipts.any(|(_, open)| *open == pkid) {
            return None;
        }
        let record = Record::new(Arc::clone(&self.topic), payload)
            .with_key(topic)
            .with_header("mqtt.message.id", i32::from(pkid))
            .with_header("mqtt.qos", qos as i32)
            .with_header("mqtt.retained", retain)
            .with_header("mqtt.duplicate", dup);
        if qos == QoS::AtMostOnce {
            return Some(record.into());
        }
        let number = self.receipts.add((qos, pkid));
        Some(record.at(&self.partition, self.offset.with_number(SEQUENCE, number)))
    }
}
