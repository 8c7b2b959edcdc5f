//! The configuration of the transaction coordinator, with Kafka's defaults.

/// Kafka's `transaction.*` configs and the finalized level of the `transaction.version` feature. When they change in
/// the cluster, the driver updates them between calls to the coordinator. Durations are in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionConfig {
    /// The finalized level of `transaction.version`: 0, 1 or 2. It determines the record format, and the protocol used
    /// when the coordinator aborts a transaction itself. For client requests, the protocol is determined by the request
    /// version instead.
    pub transaction_version: i16,
    /// `transaction.max.timeout.ms`
    pub max_timeout_ms: i32,
    /// `transactional.id.expiration.ms`
    pub id_expiration_ms: i32,
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`
    pub timeout_check_interval_ms: i32,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`
    pub expiry_check_interval_ms: i32,
    /// `transaction.two.phase.commit.enable`
    pub allows_two_phase_commit: bool,
    /// How long a request waits for its record to be replicated, taken from `request.timeout.ms`. Kafka waits for the
    /// whole transaction timeout instead, but clients will have retried the request long before then.
    pub write_timeout_ms: i32,
    /// How long a command waits for a busy transactional id before it gets CONCURRENT_TRANSACTIONS. Kafka does not wait.
    pub busy_wait_ms: i32,
}

impl Default for TransactionConfig {
    fn default() -> TransactionConfig {
        TransactionConfig {
            transaction_version: 2,
            max_timeout_ms: 900_000,
            id_expiration_ms: 7 * 24 * 60 * 60 * 1000,
            timeout_check_interval_ms: 10_000,
            expiry_check_interval_ms: 60 * 60 * 1000,
            allows_two_phase_commit: false,
            write_timeout_ms: 30_000,
            busy_wait_ms: 0,
        }
    }
}
