//! Delays a transaction marker into its producer's next transaction. In half of the clusters with copiers, a
//! WriteTxnMarkers request is sometimes held back and its connection breaks, so the coordinator sends the marker again.
//! The first copy arrives when the copier has written to the same partition again. It must not end that transaction,
//! which `invariants/exactly_once` would notice.
//!
//! By the older rules, two transactions of one producer epoch have equal markers, so no leader can recognize the late
//! one (KIP-890, KIP-1228). Such a marker is held until the producer has a later epoch.

use std::collections::BTreeMap;

use bytes::Bytes;
use platform::Random;
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::{ApiKey, Request, RequestHeader};

use crate::network::PendingRequest;
use crate::world::{SECOND, World, WorldEvent};

/// From this level of `transaction.version` on, a marker has the epoch of the producer's next transaction.
const RAISES_EPOCH_SINCE: i8 = 2;
/// A marker that is not due after this time is lost.
const HELD_MAX: u64 = 2 * SECOND;

struct HeldMarker {
    connection: u64,
    frame: Bytes,
    request: PendingRequest,
    commits: bool,
    /// The lowest producer epoch whose transactions a leader can tell from the marker's own.
    safe_from_epoch: i16,
    /// The marker arrives after the next write to one of these partitions.
    awaited: WritableTxnMarkerTopic,
}

#[derive(Default)]
pub struct LateMarkers {
    /// `None` in runs without this fault.
    random: Option<Random>,
    /// By producer id.
    held: BTreeMap<i64, HeldMarker>,
}

impl LateMarkers {
    pub fn new(seed: u64) -> LateMarkers {
        let mut random = Random::new(seed ^ 0x1a7e_5eed_0000_0000);
        LateMarkers { random: random.one_in(2).then_some(random), held: BTreeMap::new() }
    }

    /// If a held marker is to arrive now that the producer has written to this topic, returns whether it commits.
    /// `partition` is `None` for offsets, which a producer writes to only one partition.
    pub fn due(&self, producer_id: i64, epoch: i16, topic: &str, partition: Option<i32>) -> Option<bool> {
        let held = self.held.get(&producer_id)?;
        let is_due = epoch >= held.safe_from_epoch
            && held.awaited.name == topic
            && partition.is_none_or(|index| held.awaited.partition_indexes.contains(&index));
        is_due.then_some(held.commits)
    }
}

/// The marker of a WriteTxnMarkers request that has exactly one.
fn only_marker(frame: &Bytes) -> Option<WritableTxnMarker> {
    let (header, mut reader) = RequestHeader::from_frame(frame.clone()).ok()?;
    let request = Request::decode(ApiKey::WriteTxnMarkers, header.api_version, &mut reader).ok()?;
    let Request::WriteTxnMarkers(request) = request else { return None };
    let [marker] = request.markers.try_into().ok()?;
    Some(marker)
}

impl World {
    /// Sends a coordinator's WriteTxnMarkers request, or holds it back.
    pub fn send_markers(&mut self, connection: u64, frame: Bytes, request: PendingRequest) {
        if self.hold_marker(connection, &frame, request).is_none() {
            self.send_frame(connection, frame, request);
        }
    }

    /// Returns `None` if the request is not held back.
    fn hold_marker(&mut self, connection: u64, frame: &Bytes, request: PendingRequest) -> Option<()> {
        self.drop_old_markers();
        let LateMarkers { random, held } = &mut self.model.late_markers;
        let random = random.as_mut()?;
        if self.model.faults_ended || !random.one_in(2) {
            return None;
        }
        let mut marker = only_marker(frame).filter(|marker| !held.contains_key(&marker.producer_id))?;
        let awaited = marker.topics.swap_remove(random.below(marker.topics.len() as u64) as usize);
        let noticed_after = 500 + random.below(20_000);
        let safe_from_epoch = match marker.transaction_version >= RAISES_EPOCH_SINCE {
            true => marker.producer_epoch,
            false => marker.producer_epoch + 1,
        };
        let frame = frame.clone();
        let commits = marker.transaction_result;
        held.insert(
            marker.producer_id,
            HeldMarker { connection, frame, request, commits, safe_from_epoch, awaited },
        );
        // Only the coordinator learns of the break. The leader's end stays open for the request.
        self.schedule(noticed_after, WorldEvent::Closed(connection));
        self.log_line(|| format!("a marker is held back: {marker:?}"));
        Some(())
    }

    fn drop_old_markers(&mut self) {
        let now = self.now;
        let old =
            self.model.late_markers.held.extract_if(.., |_, held| now - held.request.sent_at > HELD_MAX);
        let connections: Vec<u64> = old.map(|(_, held)| held.connection).collect();
        for connection in connections {
            self.cut(connection);
        }
    }

    /// Lets the marker that was held back for this producer reach its leader.
    pub fn deliver_late_marker(&mut self, producer_id: i64) {
        let Some(held) = self.model.late_markers.held.remove(&producer_id) else { return };
        self.coverage.count("fault", format!("late marker in {}", held.awaited.name));
        self.log_line(|| format!("the marker of producer {producer_id} arrives late"));
        self.send_frame(held.connection, held.frame, held.request);
    }
}
