//! The core never reads a clock. The current time is always passed in as an argument.

/// The current time. The clocks are read once per turn (one iteration of a thread's event loop).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Time {
    /// Microseconds since a fixed instant in this process. Never decreases, so use it for timeouts.
    pub monotonic_us: u64,
    /// Milliseconds since the Unix epoch, used for timestamps in records and files. This clock can jump, so
    /// deletion by age uses `ClusterClock::expiry_ms`.
    pub wall_ms: i64,
}

impl Time {
    pub fn monotonic_ms(self) -> u64 {
        self.monotonic_us / 1000
    }
}
