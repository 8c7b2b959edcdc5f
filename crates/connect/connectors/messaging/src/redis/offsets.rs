//! The keys in which a sink keeps its offsets in Redis, in the forms of the two originals.

use connect_api::{Error, Result, TopicPartition};
use redis::{Cmd, cmd};
use serde_json::{Value as Json, json};

pub enum OffsetKeys {
    /// Redis' own sink stores the next offset under a namespace.
    Namespace(String),
    /// The sink that Confluent documents stores the last offset, under a key that all connectors share. So the value
    /// also names this connector, and the values of others do not count.
    Shared { connector: String },
}

impl OffsetKeys {
    pub fn key(&self, TopicPartition { topic, partition }: &TopicPartition) -> String {
        match self {
            OffsetKeys::Namespace(name) => {
                format!("com.redis.kafka.connect.sink.offset.{name}.{topic}.{partition}")
            }
            OffsetKeys::Shared { .. } => format!("__kafka.offset.{topic}.{partition}"),
        }
    }

    /// Stores the offset of the next record to write, and those of the bad records whose dead letters are not safe.
    pub fn store(&self, at: &TopicPartition, next: i64, refused: &[i64]) -> Cmd {
        let mut state = json!({"topic": &*at.topic, "partition": at.partition, "offset": next});
        if let OffsetKeys::Shared { connector } = self {
            (state["offset"], state["connector"]) = ((next - 1).into(), connector.as_str().into());
        }
        if !refused.is_empty() {
            state["refused"] = refused.into();
        }
        let mut command = cmd("SET");
        command.arg(self.key(at)).arg(state.to_string());
        command
    }

    /// The offset of the next record to write.
    pub fn parse(&self, at: &TopicPartition, stored: Option<&str>) -> Result<Option<i64>> {
        let Some(stored) = stored else { return Ok(None) };
        let state: Json = serde_json::from_str(stored).unwrap_or_default();
        let offset = state.get("offset").and_then(Json::as_i64);
        let next = match self {
            OffsetKeys::Namespace(_) => offset,
            OffsetKeys::Shared { connector }
                if state.get("connector").is_some_and(|name| name == connector) =>
            {
                offset.and_then(|last| last.checked_add(1))
            }
            OffsetKeys::Shared { .. } => return Ok(None),
        };
        let damaged =
            || Error::failed(format_args!("The Redis key {} holds no offset. Delete it.", self.key(at)));
        next.filter(|next| *next >= 0).map(Some).ok_or_else(damaged)
    }
}

/// The offsets of bad records in a stored value.
pub fn parse_refused(stored: &str) -> Vec<i64> {
    let state: Json = serde_json::from_str(stored).unwrap_or_default();
    state["refused"].as_array().into_iter().flatten().filter_map(Json::as_i64).collect()
}
