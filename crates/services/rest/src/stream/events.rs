//! Makes the pieces of a streamed response. It polls only when the caller has taken the last piece, so a slow caller
//! makes the server hold no more than one poll.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use client::{
    Cluster, Consumer, ConsumerConfig, ConsumerRecord, IsolationLevel, OffsetReset, TopicPartition, Uuid,
};
use gateway::ApiError;
use tokio::time::Instant;

use super::PARTITIONS_MAX;
use super::position::Position;
use crate::errors::{GONE, TOO_MANY};
use crate::formats::write_json;
use crate::limits::limit_memory;
use crate::lookup;
use crate::typed_records::Formats;
use crate::with_schema::Parts;

const PIECE_BYTES: usize = 64 << 10;
/// How often the topic is looked up, and a silent stream writes something. Only a write notices that the caller is gone.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The markers of transactions move the position without ending a poll.
const POLL_TIME: Duration = Duration::from_millis(250);

pub struct Plan {
    pub topic: Arc<str>,
    pub topic_id: Uuid,
    /// The position after the last record that was written.
    pub position: Position,
    /// Where the stream ends, unless it follows the topic.
    pub end: Option<Position>,
    pub takes_new_partitions: bool,
    pub records_left: u64,
    pub isolation: IsolationLevel,
    pub formats: Formats,
    /// Whether the response has server-sent events instead of lines.
    pub has_events: bool,
}

pub struct Events {
    plan: Plan,
    cluster: Cluster,
    consumer: Consumer,
    polled: VecDeque<ConsumerRecord>,
    /// What their schemas make of the first polled records.
    decoded: VecDeque<Parts>,
    checked: Instant,
    has_started: bool,
    has_ended: bool,
}

impl Events {
    pub fn new(cluster: Cluster, plan: Plan) -> Events {
        let mut config = ConsumerConfig {
            auto_commit: false,
            // Records that are deleted before they are read end the stream, instead of leaving a silent gap.
            offset_reset: OffsetReset::None,
            isolation_level: plan.isolation,
            allow_auto_create_topics: false,
            client_rack: cluster.config().client_rack.clone(),
            ..Default::default()
        };
        limit_memory(&mut config, &client::Properties::new());
        let consumer = Consumer::new(cluster.clone(), config);
        let (polled, decoded, checked) = (VecDeque::new(), VecDeque::new(), Instant::now());
        let mut events = Events {
            plan,
            cluster,
            consumer,
            polled,
            decoded,
            checked,
            has_started: false,
            has_ended: false,
        };
        events.assign();
        events
    }

    /// The next piece, or None after the last one.
    pub async fn next(&mut self) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        if !std::mem::replace(&mut self.has_started, true) && self.plan.has_events {
            // A caller that reconnects before the first record must not skip what has arrived in between.
            self.write_event("position", b"{}", &mut out);
        }
        while out.is_empty() && !self.has_ended {
            tokio::task::yield_now().await;
            if let Err(error) = self.fill(&mut out).await {
                let mut data = Vec::new();
                write_json(&error, &mut data);
                self.write_event("failure", &data, &mut out);
                self.has_ended = true;
            }
        }
        (!out.is_empty()).then_some(out)
    }

    async fn fill(&mut self, out: &mut Vec<u8>) -> Result<(), ApiError> {
        if self.plan.records_left == 0 || (self.polled.is_empty() && self.is_at_end()) {
            self.has_ended = true;
            if self.plan.has_events {
                self.write_event("end", b"{}", out);
            }
            return Ok(());
        }
        if self.polled.is_empty() {
            let is_due = self.checked.elapsed() >= CHECK_INTERVAL;
            if is_due {
                self.check_topic().await?;
            }
            self.polled = self.consumer.poll(POLL_TIME).await?.into();
            if is_due && self.polled.is_empty() {
                out.extend_from_slice(if self.plan.has_events { b":\n\n" } else { b"\n" });
            }
        }
        while out.len() < PIECE_BYTES && self.plan.records_left > 0 {
            if self.plan.formats.has_schemas() && self.decoded.is_empty() {
                self.decoded = self.plan.formats.decode(self.polled.iter().cloned().collect()).await?.into();
            }
            let Some(record) = self.polled.pop_front() else { break };
            let parts = self.decoded.pop_front().unwrap_or_default();
            if self.end_of(record.partition).is_none_or(|end| record.offset < end) {
                self.plan.formats.check(&parts)?;
                self.write_record(&record, &parts, out);
            }
        }
        Ok(())
    }

    fn partition(&self, partition: i32) -> TopicPartition {
        TopicPartition { topic: Arc::clone(&self.plan.topic), partition }
    }

    fn assign(&mut self) {
        let offsets: Vec<_> =
            self.plan.position.0.iter().map(|(index, offset)| (self.partition(*index), *offset)).collect();
        self.consumer.assign(offsets.iter().map(|(partition, _)| partition.clone()));
        offsets.iter().for_each(|(partition, offset)| self.consumer.seek(partition, *offset));
    }

    fn end_of(&self, partition: i32) -> Option<i64> {
        self.plan.end.as_ref()?.0.get(&partition).copied()
    }

    /// Also stops fetching the partitions that have reached their end.
    fn is_at_end(&mut self) -> bool {
        let Some(end) = &self.plan.end else { return false };
        let mut is_at_end = true;
        for (index, end) in &end.0 {
            let partition = self.partition(*index);
            let has_ended = self.consumer.position(&partition).is_some_and(|position| position >= *end);
            self.consumer.pause(&partition, has_ended);
            is_at_end &= has_ended;
        }
        is_at_end
    }

    /// Fails if the topic was deleted, and starts reading new partitions.
    async fn check_topic(&mut self) -> Result<(), ApiError> {
        self.checked = Instant::now();
        let topic = match lookup::topic(&self.cluster, &self.plan.topic, false).await {
            // The consumer waits for the cluster to come back.
            Err(error) if error.status.is_server_error() => return Ok(()),
            topic => topic?,
        };
        if topic.topic_id != self.plan.topic_id {
            return Err(ApiError::new(GONE, "The topic was deleted, and another one has its name."));
        }
        let has_grown = topic.partitions.len() > self.plan.position.0.len();
        if has_grown && self.plan.takes_new_partitions && self.plan.end.is_none() {
            if topic.partitions.len() > PARTITIONS_MAX {
                return Err(ApiError::new(
                    TOO_MANY,
                    format!("The topic has more than {PARTITIONS_MAX} partitions now."),
                ));
            }
            for partition in &topic.partitions {
                self.plan.position.0.entry(partition.partition_index).or_insert(0);
            }
            self.cluster.forget(&self.plan.topic);
            self.assign();
        }
        Ok(())
    }

    fn write_record(&mut self, record: &ConsumerRecord, parts: &Parts, out: &mut Vec<u8>) {
        self.plan.position.0.insert(record.partition, record.offset.saturating_add(1));
        self.plan.records_left -= 1;
        let position = self.plan.position.to_string();
        if self.plan.has_events {
            out.extend_from_slice(format!("id: {position}\ndata: ").as_bytes());
        }
        out.push(b'{');
        self.plan.formats.write_fields(record, parts, out);
        match self.plan.has_events {
            true => out.extend_from_slice(b"}\n\n"),
            false => out.extend_from_slice(format!(",\"position\":\"{position}\"}}\n").as_bytes()),
        }
    }

    /// Writes something other than a record. As a line, it is only its data.
    fn write_event(&self, name: &str, data: &[u8], out: &mut Vec<u8>) {
        if self.plan.has_events {
            out.extend_from_slice(format!("event: {name}\nid: {}\ndata: ", self.plan.position).as_bytes());
        }
        out.extend_from_slice(data);
        out.extend_from_slice(if self.plan.has_events { b"\n\n" } else { b"\n" });
    }
}
