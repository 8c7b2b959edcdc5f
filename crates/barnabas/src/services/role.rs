//! The kinds of services, and what the process of each must know besides the node's configuration.

use serde::{Deserialize, Serialize};
use server::services::NodeHandle;

use super::memory;
use crate::connect::NodeConnect;
use crate::console::Links;

#[derive(Clone, Serialize, Deserialize)]
pub enum Role {
    /// The console and the REST API.
    Console(Links),
    /// The node's own registry, and the answers to schema validation from that or another registry.
    Registry,
    Connect(NodeConnect),
    Backup,
    Mirror,
}

pub const CONSOLE_MEMORY: &str = "barnabas.console.memory.max.bytes";
pub const REGISTRY_MEMORY: &str = "barnabas.schema.registry.memory.max.bytes";
pub const CONNECT_MEMORY: &str = "barnabas.connect.memory.max.bytes";

impl Role {
    /// The name of the process, and the label in the metrics.
    pub fn name(&self) -> &'static str {
        match self {
            Role::Console(_) => "console",
            Role::Registry => "schema-registry",
            Role::Connect(_) => "connect",
            Role::Backup => "backup",
            Role::Mirror => "mirror",
        }
    }

    /// The name in a sentence.
    pub fn title(&self) -> &'static str {
        match self {
            Role::Console(_) => "the console",
            Role::Registry => "the schema registry",
            Role::Connect(_) => "Kafka Connect",
            Role::Backup => "the backup service",
            Role::Mirror => "the mirror service",
        }
    }

    pub fn memory_key(&self) -> &'static str {
        match self {
            Role::Console(_) => CONSOLE_MEMORY,
            Role::Registry => REGISTRY_MEMORY,
            Role::Connect(_) => CONNECT_MEMORY,
            Role::Backup => "barnabas.backup.memory.max.bytes",
            Role::Mirror => "barnabas.mirror.memory.max.bytes",
        }
    }

    pub fn memory_bytes_max(&self, node: &NodeHandle) -> u64 {
        match (node.config.optional_i64(self.memory_key()), self) {
            (Some(given), _) => given.cast_unsigned(),
            // Sinks buffer records, so a working Connect can need much of the machine.
            (None, Role::Connect(_)) => memory::available_bytes() / 4 * 3,
            (None, _) => memory::available_bytes() / 2,
        }
    }

    /// Whether the service has offsets to commit or a group to leave while its node still serves. Backups and mirrors stop then too,
    /// or they would report the node's end as a failure.
    pub fn has_orderly_stop(&self) -> bool {
        !matches!(self, Role::Console(_))
    }
}
