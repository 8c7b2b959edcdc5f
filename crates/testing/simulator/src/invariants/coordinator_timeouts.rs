//! Invariant: a healthy group coordinator responds in time, whatever the followers of its `__consumer_offsets`
//! partition do. It answers a heartbeat immediately, and a request that writes records within
//! `offsets.commit.timeout.ms`.

use protocol::ApiKey;

use crate::commands::ClientContext;

/// The extra response time allowed for network and actor delays combined.
const SLACK_US: u64 = 300_000;

/// Checks the response time of a group request that was sent at `sent_at` and has just been answered.
pub fn check(api: &mut ClientContext<'_>, api_key: ApiKey, sent_at: u64) {
    let is_written = api_key != ApiKey::Heartbeat;
    let timeout_us = if is_written { api.model.write_timeout_us } else { 0 };
    // Allow an extra eighth of the timeout, because the coordinator's clock may run slower than the client's.
    let most = timeout_us + timeout_us / 8 + SLACK_US;
    let took = api.now - sent_at;
    let is_healthy = api.machine.is_some_and(|machine| api.model.fault_periods.is_healthy(machine, sent_at));
    if is_healthy && took > most {
        api.model.violation(format!("{api_key:?}, sent at {sent_at}, was answered after {} ms", took / 1000));
    }
}
