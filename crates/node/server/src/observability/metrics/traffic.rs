//! Counts the connections and requests of one thread. Each event costs one or two additions, and memory is only
//! allocated for the first request of an API. Request times are counted in fixed buckets, two for each power of two,
//! from which quantiles are estimated.

use std::collections::BTreeMap;

use actor::authentication::LoginCounts;
use actor::event::ListenerId;

/// The number of histogram buckets. With two buckets for each power of two, in microseconds, they cover times of more
/// than an hour.
const BUCKETS: usize = 64;
/// The number of per-version request counters. Must exceed the number of versions of every API.
const VERSIONS: usize = 24;
/// An exclusive upper bound on API keys.
const APIS: usize = 128;
/// The half-life of a request's weight in the latency quantiles.
const HALF_LIFE_US: u64 = 60_000_000;

/// Request counts and latencies for one API.
#[derive(Clone, Debug)]
pub struct ApiTraffic {
    /// The number of requests, by version.
    pub requests: [u64; VERSIONS],
    pub responses: u64,
    pub total_us: u64,
    recent: [u64; BUCKETS],
}

impl Default for ApiTraffic {
    fn default() -> ApiTraffic {
        ApiTraffic { requests: [0; VERSIONS], responses: 0, total_us: 0, recent: [0; BUCKETS] }
    }
}

impl ApiTraffic {
    pub fn add(&mut self, other: &ApiTraffic) {
        self.requests.iter_mut().zip(other.requests).for_each(|(to, from)| *to += from);
        self.responses += other.responses;
        self.total_us += other.total_us;
        self.recent.iter_mut().zip(other.recent).for_each(|(to, from)| *to += from);
    }

    pub fn on_request(&mut self, api_version: i16) {
        if let Some(count) =
            usize::try_from(api_version).ok().and_then(|version| self.requests.get_mut(version))
        {
            *count += 1;
        }
    }

    pub fn on_response(&mut self, took_us: u64) {
        self.responses += 1;
        self.total_us = self.total_us.saturating_add(took_us);
        if let Some(bucket) = self.recent.get_mut(bucket(took_us)) {
            *bucket += 1;
        }
    }

    /// Estimates a quantile of recent request latency, in milliseconds. Returns 0 if there were no requests.
    pub fn quantile_ms(&self, quantile: f64) -> f64 {
        let all: u64 = self.recent.iter().sum();
        let wanted = quantile * all as f64;
        let mut before = 0.0;
        for (index, &count) in self.recent.iter().enumerate().filter(|(_, count)| **count > 0) {
            let count = count as f64;
            if before + count >= wanted {
                let (low, high) = (lower_us(index) as f64, lower_us(index + 1) as f64);
                return (low + (high - low) * ((wanted - before) / count)) / 1000.0;
            }
            before += count;
        }
        0.0
    }
}

fn bucket(us: u64) -> usize {
    let us = us.max(1);
    let doublings = us.ilog2() as usize;
    let upper_half = doublings > 0 && us >> (doublings - 1) & 1 == 1;
    (doublings * 2 + usize::from(upper_half)).min(BUCKETS - 1)
}

/// The lower bound of latency histogram bucket `index`, in microseconds.
fn lower_us(index: usize) -> u64 {
    let whole = 1u64 << (index / 2);
    if index.is_multiple_of(2) { whole } else { whole + whole / 2 }
}

/// The counters of one thread. Each thread updates only its own counters, and `snapshot` copies them for a scrape.
#[derive(Clone, Debug, Default)]
pub struct Traffic {
    /// The number of open connections, by `ListenerId`.
    pub connections: Vec<u64>,
    /// The thread counts TLS handshakes here. A scrape adds the SASL logins that its actor has counted.
    pub logins: BTreeMap<ListenerId, LoginCounts>,
    pub accepted: u64,
    pub closed: u64,
    pub closed_idle: u64,
    pub closed_over_quota: u64,
    /// The bytes of requests that this thread holds. This can be negative, because a thread subtracts the requests that
    /// it writes to the log even if another thread has read and counted them.
    pub request_bytes: i64,
    pub bytes_received: u64,
    /// The requests of the current turn, which had all waited for the thread. A scrape adds those that wait for memory.
    pub queued_requests: u64,
    /// How long this thread has been idle. In the copy returned by `snapshot`, it covers only the last one to two
    /// minutes.
    pub idle_us: u64,
    /// In the copy returned by `snapshot`, the length of the period over which `idle_us` was measured.
    pub alive_us: u64,
    /// The start times of the last two one-minute periods, oldest first. Each is paired with the value that `idle_us`
    /// had at that time.
    minutes: [(u64, u64); 2],
    apis: Vec<Option<Box<ApiTraffic>>>,
    decayed_at_us: u64,
}

impl Traffic {
    pub fn on_opened(&mut self, listener: usize) {
        self.accepted += 1;
        if self.connections.len() <= listener {
            self.connections.resize(listener + 1, 0);
        }
        self.connections[listener] += 1;
    }

    pub fn on_closed(&mut self, listener: usize) {
        self.closed += 1;
        if let Some(open) = self.connections.get_mut(listener) {
            *open = open.saturating_sub(1);
        }
    }

    /// The counters of an API. `None` if the key is invalid.
    pub fn api_mut(&mut self, api_key: i16) -> Option<&mut ApiTraffic> {
        let index = usize::try_from(api_key).ok().filter(|index| *index < APIS)?;
        if self.apis.len() <= index {
            self.apis.resize_with(index + 1, || None);
        }
        Some(self.apis.get_mut(index)?.get_or_insert_default())
    }

    pub fn api(&self, api_key: i16) -> Option<&ApiTraffic> {
        self.apis.get(usize::try_from(api_key).ok()?)?.as_deref()
    }

    /// Returns a copy of the counters. Also decays the recorded request times, so that old requests have less weight in
    /// the quantiles.
    pub fn snapshot(&mut self, now_us: u64) -> Traffic {
        let mut copy = self.clone();
        let [(began_us, idle_us), (last_us, _)] = self.minutes;
        copy.alive_us = now_us.saturating_sub(began_us);
        copy.idle_us = self.idle_us.saturating_sub(idle_us);
        if now_us.saturating_sub(last_us) >= HALF_LIFE_US {
            self.minutes = [self.minutes[1], (now_us, self.idle_us)];
        }
        if now_us.saturating_sub(self.decayed_at_us) >= HALF_LIFE_US {
            self.decayed_at_us = now_us;
            let buckets = self.apis.iter_mut().flatten().flat_map(|api| &mut api.recent);
            buckets.for_each(|count| *count /= 2);
        }
        copy
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_within_the_bounds_of_its_bucket() {
        for us in (0..2000).chain([1 << 20, (1 << 20) - 1, 3 << 19, u64::MAX / 2]) {
            let index = bucket(us);
            assert!(lower_us(index) <= us.max(1), "{us}");
            assert!(index == BUCKETS - 1 || us < lower_us(index + 1) || us <= 1, "{us}");
        }
    }

    #[test]
    fn quantiles_are_approximately_right() {
        let mut api = ApiTraffic::default();
        assert_eq!(api.quantile_ms(0.99), 0.0);
        (1..=1000u64).for_each(|ms| api.on_response(ms * 1000));
        for (quantile, expected) in [(0.5, 500.0), (0.95, 950.0), (0.999, 999.0)] {
            let found = api.quantile_ms(quantile);
            assert!((found - expected).abs() / expected < 0.15, "{quantile}: {found}");
        }
    }
}
