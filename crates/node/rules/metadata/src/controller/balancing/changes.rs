//! Collects what one step of the balancer writes and asks for.

use balancer::state::{Change, Key, State};
use protocol::records::metadata::MetadataRecord;

use super::BalancerRequest;

#[derive(Default)]
pub(super) struct Changes {
    pub records: Vec<MetadataRecord>,
    pub requests: Vec<BalancerRequest>,
}

impl Changes {
    pub fn push(&mut self, change: Change) {
        self.records.push(change.into_record());
    }

    pub fn delete(&mut self, key: Key) {
        self.push(Change::delete(key));
    }

    /// Writes the value only if it differs from the stored one, and returns whether it does.
    pub fn update(&mut self, state: State<'_>, change: Change) -> bool {
        let differs = change.differs_from(state);
        if differs {
            self.push(change);
        }
        differs
    }

    pub fn report(&mut self, text: String) {
        self.requests.push(BalancerRequest::Report(text));
    }
}

/// One of the first records of a new cluster. Without it, the balancer moves nothing unasked.
pub fn new_cluster_record() -> MetadataRecord {
    Change::new_cluster().into_record()
}
