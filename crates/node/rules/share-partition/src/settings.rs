//! The configs of a share group that its share partitions follow.

/// The delay after the delivery that has reached the limit, if the group has no delay of its own.
const FIRST_DELAY_AT_LIMIT_MS: i64 = 1_000;

/// The configs of one group. A change applies to the next acquisition or acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// `share.record.lock.duration.ms`
    pub lock_duration_ms: i32,
    /// `share.delivery.count.limit`
    pub delivery_limit: i16,
    /// Whether a record at the limit is retried with a growing delay, so that only a rejection gives it up.
    pub retries_for_ever: bool,
    /// `share.partition.max.record.locks`
    pub locks_max: i64,
    /// `share.renew.acknowledge.enable`
    pub allows_renewal: bool,
    /// Whether a record that the group gives up needs a dead letter (KIP-1191).
    pub has_dead_letters: bool,
    /// The delay after a record's first delivery. It doubles with each further delivery. 0 means no delay.
    pub retry_delay_ms: i64,
    pub retry_delay_ms_max: i64,
    /// Whether the headers of a record can delay its first delivery.
    pub has_delivery_times: bool,
    /// Whether a record waits until the earlier records of its key are finished.
    pub orders_keys: bool,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            lock_duration_ms: 30_000,
            delivery_limit: 5,
            retries_for_ever: false,
            locks_max: 2_000,
            allows_renewal: true,
            has_dead_letters: false,
            retry_delay_ms: 0,
            retry_delay_ms_max: 900_000,
            has_delivery_times: false,
            orders_keys: false,
        }
    }
}

impl Settings {
    /// Whether a record can wait for long while later ones are delivered.
    pub(crate) fn has_delays(&self) -> bool {
        self.retry_delay_ms > 0 || self.has_delivery_times || self.orders_keys
    }

    pub(crate) fn lock_end_us(&self, now_us: u64) -> u64 {
        after_ms(now_us, self.lock_duration_ms.into())
    }

    /// When a record may be delivered again after this many deliveries. `None` means at once.
    pub(crate) fn retry_at_us(&self, delivery_count: i16, now_us: u64) -> Option<u64> {
        let (first_ms, first_count) = match self.retry_delay_ms {
            1.. => (self.retry_delay_ms, 1),
            _ if self.retries_for_ever => (FIRST_DELAY_AT_LIMIT_MS, self.delivery_limit),
            _ => return None,
        };
        let retries = u32::try_from(delivery_count - first_count).ok()?;
        let max_ms = self.retry_delay_ms_max.max(first_ms);
        Some(after_ms(now_us, backoff::exponential(first_ms, max_ms, retries)))
    }

    /// A record with this many deliveries may be the one that makes its consumers fail.
    pub(crate) fn suspect_delivery_count(&self) -> i16 {
        (self.delivery_limit - self.delivery_limit / 2).max(2)
    }
}

fn after_ms(now_us: u64, ms: i64) -> u64 {
    now_us.saturating_add(u64::try_from(ms).unwrap_or(0).saturating_mul(1000))
}
