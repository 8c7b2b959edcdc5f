//! The state of one transaction, shared between the application's calls and the sending task. The first failure is
//! final, and no more batches of the transaction are sent after it.

use std::sync::{Arc, OnceLock};

use protocol::Str;
use tokio::sync::{Notify, watch};

use crate::raw::{BatchCompletion, BatchOutcome};
use crate::{Completion, Error};

/// The transaction protocol, which depends on `transaction.version`. Brokers infer from the request versions which
/// protocol a producer is using.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// `transaction.version` 0 and 1: the producer adds each partition to the transaction before writing to it.
    Explicit,
    /// `transaction.version` 2 (KIP-890): brokers add the partitions, and each transaction has its own producer epoch.
    Implicit,
}

impl Protocol {
    pub fn produce_version_max(self) -> i16 {
        match self {
            Protocol::Explicit => 11,
            Protocol::Implicit => i16::MAX,
        }
    }

    /// The highest version of EndTxn and TxnOffsetCommit that may be used with this transaction protocol.
    pub fn commit_version_max(self) -> i16 {
        match self {
            Protocol::Explicit => 4,
            Protocol::Implicit => 5,
        }
    }
}

pub struct Ongoing {
    pub transactional_id: Str,
    pub protocol: Protocol,
    /// Notified when batches wait for a partition that is not in the transaction yet.
    pub lacks_partitions: Notify,
    failure: OnceLock<Error>,
    /// The number of acknowledged records. Receivers of this channel are also woken when the transaction fails.
    acknowledged: watch::Sender<u64>,
}

impl Ongoing {
    pub fn new(transactional_id: Str, protocol: Protocol) -> Ongoing {
        Ongoing {
            transactional_id,
            protocol,
            lacks_partitions: Notify::new(),
            failure: OnceLock::new(),
            acknowledged: watch::Sender::new(0),
        }
    }

    pub fn failure(&self) -> Option<&Error> {
        self.failure.get()
    }

    pub fn fail(&self, error: &Error) {
        self.failure.get_or_init(|| error.clone());
        self.acknowledged.send_modify(|_| ());
    }

    /// Wraps a record's completion callback, so that the transaction sees the outcome before the callback runs.
    pub fn observe(self: &Arc<Self>, completion: Completion) -> Completion {
        let ongoing = Arc::clone(self);
        Box::new(move |outcome| {
            match &outcome {
                Ok(_) => ongoing.acknowledged.send_modify(|count| *count += 1),
                Err(error) => ongoing.fail(error),
            }
            completion(outcome);
        })
    }

    /// Like `observe`, for a whole batch.
    pub fn observe_batch(self: &Arc<Self>, completion: BatchCompletion) -> BatchCompletion {
        let ongoing = Arc::clone(self);
        Arc::new(move |outcome| {
            match &outcome {
                BatchOutcome::Written { records, .. } => {
                    ongoing.acknowledged.send_modify(|count| *count += *records as u64)
                }
                BatchOutcome::Failed { error, .. } => ongoing.fail(error),
            }
            completion(outcome);
        })
    }

    /// Waits until this many records are acknowledged, or the transaction has failed.
    pub async fn wait_for(&self, records: u64) {
        let mut acknowledged = self.acknowledged.subscribe();
        drop(acknowledged.wait_for(|count| *count == records || self.failure().is_some()).await);
    }
}
