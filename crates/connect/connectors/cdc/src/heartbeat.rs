//! `heartbeat.interval.ms`: records that show consumers that the task is alive.

use std::sync::Arc;
use std::time::{Duration, Instant};

use connect_api::{Record, Schema, Struct, Type};

use crate::Settings;
use crate::envelope::now_ns;
use crate::settings::{millis, text};

pub(crate) struct Heartbeats {
    interval: Duration,
    last: Option<Instant>,
    topic: Arc<str>,
    key: Struct,
    value: Schema,
}

impl Heartbeats {
    pub fn new(settings: &Settings) -> Heartbeats {
        let config = &settings.config;
        let key = settings.common_struct("ServerNameKey").field("serverName", Type::String).build();
        Heartbeats {
            interval: millis(config, "heartbeat.interval.ms"),
            last: None,
            topic: topic(settings).into(),
            key: Struct::from_values(key, vec![settings.prefix.clone().into()]),
            value: settings.common_struct("Heartbeat").field("ts_ms", Type::Int64).build(),
        }
    }

    /// The next record, if it is due.
    pub fn next(&mut self) -> Option<Record> {
        if self.interval.is_zero() || self.last.is_some_and(|last| last.elapsed() < self.interval) {
            return None;
        }
        self.last = Some(Instant::now());
        let value = Struct::from_values(self.value.clone(), vec![(now_ns() / 1_000_000).into()]);
        Some(Record::new(self.topic.clone(), value).with_key(self.key.clone()))
    }
}

pub(crate) fn topic(settings: &Settings) -> String {
    let config = &settings.config;
    let start = text(config, "heartbeat.topics.prefix").unwrap_or(config.string("topic.heartbeat.prefix"));
    let usual_topic = [start, &settings.prefix].join(config.string("topic.delimiter"));
    text(config, "topic.heartbeat.name").map_or(usual_topic, str::to_owned)
}
