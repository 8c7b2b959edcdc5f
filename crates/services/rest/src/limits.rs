//! The limits on what callers can make the REST API hold.

use std::time::Duration;

use client::{ConsumerConfig, Properties};

/// The size of a v2 request, and of one object in a v3 stream of records.
pub const REQUEST_BYTES_MAX: usize = 8 << 20;
/// The length of a list in a request, such as its records.
pub const ITEMS_MAX: usize = 50_000;
/// The bytes of keys and values in one read of a consumer instance.
pub const READ_BYTES_MAX: usize = 8 << 20;
/// The bytes of one response of a broker to an instance or a stream.
pub const FETCH_BYTES_MAX: i32 = 1 << 20;
/// The bytes of one batch after decompression.
pub const UNPACKED_BYTES_MAX: usize = 16 << 20;

/// Makes a consumer hold little: one response of each broker, and the records of one poll. `given` properties stay.
pub fn limit_memory(config: &mut ConsumerConfig, given: &Properties) {
    config.unpacked_bytes_max = UNPACKED_BYTES_MAX;
    if !given.contains_key("fetch.max.bytes") {
        config.fetch_max_bytes = FETCH_BYTES_MAX;
    }
    if !given.contains_key("max.partition.fetch.bytes") {
        config.max_partition_fetch_bytes = 256 << 10;
    }
    if !given.contains_key("max.poll.records") {
        config.max_poll_records = 2000;
    }
    // A new position takes effect only after the waiting fetch.
    if !given.contains_key("fetch.max.wait.ms") {
        config.fetch_max_wait = Duration::from_millis(250);
    }
}

/// The limits on consumer instances and streams, for one process. The instances of queues count as consumer instances.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The number of consumer instances.
    pub instances_max: usize,
    /// The number of consumer instances of one login.
    pub instances_per_login_max: usize,
    /// A consumer instance that gets no request for this time is closed.
    pub instance_idle_time: Duration,
    /// The number of responses that stream a topic.
    pub streams_max: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            instances_max: 500,
            instances_per_login_max: 200,
            instance_idle_time: Duration::from_secs(300),
            streams_max: 64,
        }
    }
}
