//! Applies the `controller_mutation_rate` quota to the topics of one request (KIP-599). The caller maintains the
//! client's token bucket.

use protocol::ErrorCode;

use super::ApiError;

/// Tracks how many partitions one request may create or delete. The default value has no limit.
#[derive(Clone, Copy, Debug, Default)]
pub struct Mutations {
    /// The request's budget of partitions. Topics are rejected only once `used` already exceeds it, so the last
    /// accepted topic may overshoot.
    pub allowed: Option<f64>,
    pub used: usize,
    pub has_refused: bool,
}

impl Mutations {
    /// Charges one topic's partitions to the request, or rejects the topic if the quota is already exceeded.
    pub(super) fn admit(&mut self, partitions: usize) -> Result<(), ApiError> {
        if self.allowed.is_some_and(|allowed| self.used as f64 > allowed) {
            self.has_refused = true;
            return Err(ApiError::plain(ErrorCode::ThrottlingQuotaExceeded));
        }
        self.used += partitions;
        Ok(())
    }
}
