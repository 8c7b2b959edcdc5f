//! The isolation level of a reader that names none.

use std::sync::Mutex;
use std::time::Duration;

use client::{AclOperation, Admin, ConfigResource, NodeId};
use gateway::Access;
use tokio::time::Instant;

use crate::producing::lock;

const AGE_MAX: Duration = Duration::from_secs(5);

/// Whether the cluster had Kafka's defaults, and when.
#[derive(Default)]
struct LastLookup(Mutex<Option<(bool, Instant)>>);

pub async fn default_level(access: &Access) -> String {
    if let Some(level) = access.target().rest_clients.consumer.get("isolation.level") {
        return level.trim().to_lowercase();
    }
    let last = access.shared::<LastLookup>();
    let known = lock(&last.0).filter(|(_, at)| at.elapsed() < AGE_MAX);
    let lookup = match known {
        Some(lookup) => lookup,
        None => (has_kafka_defaults(access).await.unwrap_or(false), Instant::now()),
    };
    *lock(&last.0) = Some(lookup);
    if lookup.0 { "read_uncommitted" } else { "read_committed" }.to_owned()
}

/// `None` if the cluster does not tell.
async fn has_kafka_defaults(access: &Access) -> Option<bool> {
    // A denied request would be a line in the audit log.
    let admin = match &access.target().own_login {
        _ if access.may(AclOperation::DescribeConfigs).await.ok()? => access.admin(),
        Some(_) => Admin::new(access.target().privileged_cluster()?.ok()?),
        None => return None,
    };
    let broker = ConfigResource::Broker(NodeId(*admin.brokers().await.ok()?.first()?));
    let value = admin.describe_configs(&broker).await.ok()?.remove("barnabas.defaults")?.value?;
    Some(value.trim() == "kafka")
}
