//! Offsets. Those of sources are in a file or in compacted topics, and those of a sink are its consumer group's.

#[cfg(test)]
mod fuzz;
mod java_file;
mod sinks;
mod sources;
mod store;
mod table;

use connect_api::JsonMap;
use serde::{Deserialize, Serialize};

pub use sources::{Reader, SourceOffsets};
pub use store::{WorkerOffsets, replace_private_file};

use crate::config::ConnectorConfig;
use crate::{ConnectorType, Error};

/// Sources store notes beside their offsets, to detect gaps. Scripts expect only the members that Java's connectors have.
const NOTE_PREFIX: &str = "barnabas.";

/// One offset, as in Kafka's REST API.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ConnectorOffset {
    /// A source's partition, or a sink's `kafka_topic` and `kafka_partition`.
    pub partition: Option<JsonMap>,
    /// A source's offset, or a sink's `kafka_offset`. None deletes the offset.
    pub offset: Option<JsonMap>,
}

pub async fn list(config: &ConnectorConfig) -> Result<Vec<ConnectorOffset>, Error> {
    match config.connector_type() {
        ConnectorType::Source => Ok(without_notes(SourceOffsets::new(config)?.list().await?)),
        ConnectorType::Sink => sinks::list(config).await,
    }
}

/// The members of an offset that users see.
pub fn shown(mut offset: JsonMap) -> JsonMap {
    offset.retain(|name, _| !name.starts_with(NOTE_PREFIX));
    offset
}

fn without_notes(mut offsets: Vec<ConnectorOffset>) -> Vec<ConnectorOffset> {
    offsets.retain(|entry| {
        !entry.partition.iter().flat_map(JsonMap::keys).any(|name| name.starts_with(NOTE_PREFIX))
    });
    for entry in &mut offsets {
        entry.offset = entry.offset.take().map(shown);
    }
    offsets
}

/// Sets offsets, or deletes all of them. Returns Kafka's message.
pub async fn change(
    config: &ConnectorConfig,
    offsets: Option<Vec<ConnectorOffset>>,
) -> Result<String, Error> {
    let done = if offsets.is_some() { "altered" } else { "reset" };
    let is_complete = match config.connector_type() {
        ConnectorType::Source => sources::change(config, offsets).await?,
        ConnectorType::Sink => sinks::change(config, offsets).await?,
    };
    Ok(match is_complete {
        true => format!("The offsets for this connector have been {done} successfully"),
        false => format!(
            "The Connect framework-managed offsets for this connector have been {done} successfully. However, if this connector manages offsets externally, they will need to be manually {done} in the system that the connector uses."
        ),
    })
}
