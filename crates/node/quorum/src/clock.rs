//! The monotonic clock in milliseconds.

use platform::Time;

/// The clock used for broker sessions. It is monotonic, because setting the wall clock back by an hour would make every
/// session last an hour longer.
pub(crate) fn monotonic_ms(now: Time) -> i64 {
    i64::try_from(now.monotonic_us / 1000).unwrap_or(i64::MAX)
}

/// Converts a time of `monotonic_ms` to monotonic microseconds.
pub(crate) fn to_monotonic_us(ms: i64) -> u64 {
    u64::try_from(ms).unwrap_or(0).saturating_mul(1000)
}
