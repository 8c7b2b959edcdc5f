//! A healthy coordinator answers a group in time, whatever the followers of its partition do. It answers a heartbeat at
//! once, and a request that writes records within `offsets.commit.timeout.ms`.

use protocol::ApiKey;

use crate::commands::ClientContext;

/// Delays of the network and the actors together.
const SLACK_US: u64 = 300_000;

/// Checks how long a group's request took. The request was sent at `sent_at`, and is answered now.
pub fn check(api: &mut ClientContext<'_>, api_key: ApiKey, sent_at: u64) {
    let is_written = api_key != ApiKey::Heartbeat;
    let timeout_us = if is_written { api.model.write_timeout_us } else { 0 };
    // the coordinator's clock may be slower than the client's
    let most = timeout_us + timeout_us / 8 + SLACK_US;
    let took = api.now - sent_at;
    let is_healthy = api.machine.is_some_and(|machine| api.model.fault_periods.is_healthy(machine, sent_at));
    if is_healthy && took > most {
        api.model.violation(format!("{api_key:?}, sent at {sent_at}, was answered after {} ms", took / 1000));
    }
}
