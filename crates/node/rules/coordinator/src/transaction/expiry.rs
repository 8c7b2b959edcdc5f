//! Finds the transactional ids that no producer has used for `transactional.id.expiration.ms`. One turn checks only a
//! part of them, so that a partition with many ids does not hold up its shard.

use std::collections::BTreeMap;
use std::ops::Bound;

use protocol::Str;

use super::transactional_id::TransactionalId;

/// The maximum number of transactional ids that are checked in one turn.
const CHECKED_MAX: usize = 1_000;
/// The maximum total size of the transactional ids in one write. It keeps the batch far below any commonly used
/// `max.message.bytes`.
const WRITE_BYTES_MAX: usize = 64 * 1024;

/// The progress of the periodic scan for expired transactional ids.
#[derive(Debug, Default)]
pub(crate) struct Expiry {
    /// When the next scan starts or an unfinished one resumes, in monotonic microseconds.
    pub next_at: Option<u64>,
    resume_after: Option<Str>,
}

impl Expiry {
    /// Checks the next chunk of ids and returns those that have not been used since `used_until_ms`. If more ids
    /// remain, the scan is scheduled to continue at `now_us`. Otherwise, the next scan is scheduled for
    /// `next_check_us`.
    pub fn check(
        &mut self,
        ids: &BTreeMap<Str, TransactionalId>,
        used_until_ms: i64,
        (now_us, next_check_us): (u64, u64),
    ) -> Vec<Str> {
        let after = self.resume_after.take().map_or(Bound::Unbounded, Bound::Excluded);
        let (mut expired, mut bytes) = (Vec::new(), 0);
        self.next_at = Some(next_check_us);
        for (checked, (id, found)) in (1..).zip(ids.range::<Str, _>((after, Bound::Unbounded))) {
            let is_unused = found.latest.state.is_idle() && found.latest.updated_ms <= used_until_ms;
            if is_unused && !found.is_busy() {
                bytes += id.len();
                expired.push(id.clone());
            }
            if checked >= CHECKED_MAX || bytes >= WRITE_BYTES_MAX {
                self.resume_after = Some(id.clone());
                self.next_at = Some(now_us);
                break;
            }
        }
        expired
    }
}
