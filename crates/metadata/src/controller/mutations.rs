//! Applies `controller_mutation_rate` to the topics of one request (KIP-599). The caller keeps the client's bucket.

use protocol::ErrorCode;

use super::ApiError;

/// The partitions that one request may create or delete. The default has no limit.
#[derive(Clone, Copy, Debug, Default)]
pub struct Mutations {
    /// Further topics are refused when the request has used more than this. So one topic may be larger than the limit.
    pub allowed: Option<f64>,
    pub used: usize,
    pub has_refused: bool,
}

impl Mutations {
    /// Counts the partitions of one topic, or refuses the topic.
    pub(super) fn admit(&mut self, partitions: usize) -> Result<(), ApiError> {
        if self.allowed.is_some_and(|allowed| self.used as f64 > allowed) {
            self.has_refused = true;
            return Err(ApiError::plain(ErrorCode::ThrottlingQuotaExceeded));
        }
        self.used += partitions;
        Ok(())
    }
}
