//! Counts the requests in versions that Kafka 4 has removed, so that an operator can find the clients that send them.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use protocol::ApiKey;

use crate::call::Call;
use crate::connection::ClientConnection;

/// Clients choose their ids, so the table has a limit. The row that was idle for the longest time makes room.
const ROWS_MAX: usize = 500;
const NAME_BYTES_MAX: usize = 200;
const EXPIRY_MS: i64 = 24 * 3_600_000;

/// A client, and one version of one API that it uses.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LegacyRequest {
    pub client_id: Arc<str>,
    pub principal: Arc<str>,
    pub host: IpAddr,
    pub api_key: ApiKey,
    pub version: i16,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    pub count: u64,
    pub last_seen_ms: i64,
}

#[derive(Clone, Debug, Default)]
pub struct LegacyClients(pub BTreeMap<LegacyRequest, Usage>);

impl LegacyClients {
    #[cold]
    pub fn count(&mut self, call: &Call, connection: &ClientConnection, now_ms: i64) {
        let request = LegacyRequest {
            client_id: connection.client_id.as_ref().map(shortened).unwrap_or_default(),
            principal: shortened(&connection.principal),
            host: connection.peer.ip().to_canonical(),
            api_key: call.api_key,
            version: call.api_version,
        };
        self.add(request, Usage { count: 1, last_seen_ms: now_ms });
        if self.0.len() > ROWS_MAX
            && let Some((oldest, _)) = self.0.iter().min_by_key(|(_, usage)| usage.last_seen_ms)
        {
            self.0.remove(&oldest.clone());
        }
    }

    pub fn add(&mut self, request: LegacyRequest, usage: Usage) {
        let total = self.0.entry(request).or_default();
        total.count += usage.count;
        total.last_seen_ms = total.last_seen_ms.max(usage.last_seen_ms);
    }

    /// Forgets the clients that have been upgraded or are gone.
    pub fn expire(&mut self, now_ms: i64) {
        self.0.retain(|_, usage| now_ms.saturating_sub(usage.last_seen_ms) < EXPIRY_MS);
    }
}

fn shortened(name: &Arc<str>) -> Arc<str> {
    match name.len() > NAME_BYTES_MAX {
        true => name[..name.floor_char_boundary(NAME_BYTES_MAX)].into(),
        false => Arc::clone(name),
    }
}
