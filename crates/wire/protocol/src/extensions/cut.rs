//! The private requests with which a backup cuts all partitions between transactions (decision 0029). They are Kafka's
//! requests with values that Kafka does not use, and all of them need CLUSTER_ACTION.

use crate::Str;
use crate::messages::ListTransactionsRequest;

/// A timestamp of ListOffsets. It pins the log for the request's `timeout_ms`, and 0 ends all pins. The result
/// has the last stable offset, and the log start offset as its timestamp.
pub const PIN: i64 = -1000;
/// A timestamp of ListOffsets. The result has the high watermark, and the leader epoch of the batch before it.
pub const END: i64 = -1001;
/// A replica id of Fetch. The fetch reads as a consumer, but with the log start and last stable offset of the pin.
pub const PINNED_READER: i32 = -1000;

const STATE_FILTER: &str = "barnabas.backup.cut";

/// Travels as ListTransactions. The response has an entry without a transactional id for each producer that may be
/// between its decision to commit and its last marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Commits {
    List,
    /// Further commits wait until the release, or until the lease ends. Fails during another hold.
    Hold {
        token: i64,
        lease_ms: i64,
    },
    /// Fails unless the hold has lasted until now. So the caller relies on no clock.
    Release {
        token: i64,
    },
}

impl Commits {
    /// For the coordinators of these partitions of `__transaction_state`.
    pub fn encode(self, partitions: impl Iterator<Item = i32>) -> ListTransactionsRequest {
        let header = match self {
            Commits::List => [0, 0, 0],
            Commits::Hold { token, lease_ms } => [1, token, lease_ms],
            Commits::Release { token } => [2, token, 0],
        };
        ListTransactionsRequest {
            state_filters: vec![Str::from_static(STATE_FILTER)],
            producer_id_filters: header.into_iter().chain(partitions.map(i64::from)).collect(),
            ..Default::default()
        }
    }

    /// Also returns the partitions. `None` for an ordinary request.
    pub fn decode(request: &ListTransactionsRequest) -> Option<(Commits, &[i64])> {
        if !matches!(request.state_filters.as_slice(), [name] if name.as_str() == STATE_FILTER) {
            return None;
        }
        let (header, partitions) = request.producer_id_filters.split_first_chunk::<3>()?;
        let command = match *header {
            [0, ..] => Commits::List,
            [1, token, lease_ms] => Commits::Hold { token, lease_ms },
            [2, token, _] => Commits::Release { token },
            _ => return None,
        };
        Some((command, partitions))
    }
}
