//! What a shard knows about the remote segments of one partition.

use std::collections::BTreeMap;
use std::ops::Range;

use protocol::Str;
use storage::Log;
use tiering::{Chain, Lineage, RemoteLog};
use types::{LeaderEpoch, Offset};

use super::copy::Copying;
use super::expire::Expiry;
use super::start_replica::RemoteStart;
use super::status::Problems;

/// A replica of this shard, or a partition of a deleted topic whose objects this shard removes.
pub(super) struct Tracked {
    pub topic: Str,
    /// The partition of `__remote_log_metadata` that has its records. `None` while that topic does not exist.
    pub feed: Option<i32>,
    pub remote: RemoteLog,
    /// When the upload of each segment of `remote` began, by its first offset.
    uploads_ms: BTreeMap<Offset, i64>,
    /// True when `remote` has all records that were committed when the partition came to this shard.
    pub is_loaded: bool,
    pub chain: Chain,
    /// The state of the local log for which `chain` was built. `None` if `remote` has changed since.
    chain_key: Option<ChainKey>,
    /// True if `remote` or the configuration has changed, or if the periodic check is due.
    pub needs_check: bool,
    pub leadership: Option<Box<Leadership>>,
    pub is_topic_deleted: bool,
    pub start: Option<Box<RemoteStart>>,
    pub problems: Problems,
}

/// The work that only the leader does. A new leader epoch begins it again.
pub(super) struct Leadership {
    /// Results of earlier terms are ignored.
    pub term: u64,
    /// The leader does nothing before its feed has completed this round, which began after the election.
    pub first_round: u64,
    /// Uploads other than the current one began before this time, in monotonic microseconds.
    pub last_abandoned_us: u64,
    pub copy: Copying,
    pub expiry: Expiry,
}

/// Everything that can change the result of `Chain::new` on the side of the local log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ChainKey {
    truncation_count: u32,
    first_epoch: Option<(LeaderEpoch, Offset)>,
    last_epoch: Option<(LeaderEpoch, Offset)>,
    epoch_count: usize,
}

impl Tracked {
    pub fn new(topic: Str) -> Tracked {
        Tracked {
            topic,
            feed: None,
            remote: RemoteLog::default(),
            is_loaded: false,
            uploads_ms: BTreeMap::new(),
            chain: Chain::default(),
            chain_key: None,
            needs_check: true,
            leadership: None,
            is_topic_deleted: false,
            start: None,
            problems: Problems::default(),
        }
    }

    /// The first offset of the first remote segment in this range that was uploaded at `since_ms` or later.
    pub fn first_upload_since(&mut self, offsets: Range<Offset>, since_ms: i64) -> Option<Offset> {
        let first = self.remote.segments().front().map_or(offsets.start, |segment| segment.start_offset);
        self.uploads_ms = self.uploads_ms.split_off(&first);
        let segments = self.remote.finished().filter(|segment| segment.end_offset >= offsets.start);
        let mut starts =
            segments.map(|segment| segment.start_offset).take_while(|start| *start < offsets.end);
        starts.find(|start| self.uploads_ms.get(start).is_some_and(|upload_ms| *upload_ms >= since_ms))
    }

    pub fn apply(&mut self, change: tiering::Change, event_ms: i64) {
        if let tiering::Change::Add(segment) = &change {
            self.uploads_ms.insert(segment.start_offset, event_ms);
        }
        self.remote.apply(change);
        self.chain_key = None;
        self.needs_check = true;
    }

    /// Forgets the segments, because the metadata is read again from its start.
    pub fn unload(&mut self) {
        self.remote = RemoteLog::default();
        self.is_loaded = false;
        self.chain_key = None;
        self.needs_check = true;
    }

    /// Makes `chain` fit the log. A follower's growing log can reach further segments, which `rebuild_chain` finds.
    pub fn update_chain(&mut self, log: &Log) {
        if self.chain_key != Some(chain_key(log)) {
            self.rebuild_chain(log);
        }
    }

    pub fn rebuild_chain(&mut self, log: &Log) {
        self.chain = Chain::new(&self.remote, lineage(log));
        self.chain_key = Some(chain_key(log));
    }
}

fn chain_key(log: &Log) -> ChainKey {
    let epochs = log.epochs().entries();
    ChainKey {
        truncation_count: log.truncation_count(),
        first_epoch: epochs.first().copied(),
        last_epoch: epochs.last().copied(),
        epoch_count: epochs.len(),
    }
}

pub(super) fn lineage(log: &Log) -> Lineage<'_> {
    // Records may be missing from the first uncertain offset on.
    Lineage {
        epochs: log.epochs().entries(),
        end_offset: log.first_uncertain_offset().unwrap_or(log.end_offset()),
    }
}
