//! The private requests that verify and repair a replica (decision 0043). They are Kafka's requests with values that Kafka
//! does not use. Any replica answers the timestamps, if ListOffsets has Kafka's replica id for tools, -2.

/// A replica id of Fetch, which needs CLUSTER_ACTION. It reads all batches, also empty ones. At damage, the error
/// is CORRUPT_MESSAGE, and the log start offset is the next intact one. Kafka takes it for a consumer.
pub const REPAIR_READER: i32 = -1001;

/// A timestamp of ListOffsets, which needs Alter on the cluster. It starts a verification, and answers like `STATUS`.
pub const VERIFY: i64 = -1010;
/// A timestamp of ListOffsets. The result has a `State` as its leader epoch, and as its timestamp the bytes left to verify.
/// Its offset is 1 if this process has finished the verification, and otherwise 0.
pub const STATUS: i64 = -1011;
/// A timestamp of ListOffsets. The result has the first and the last offset that no replica has intact, as its offset and
/// its timestamp, or -1.
pub const LOST: i64 = -1012;
/// A timestamp of ListOffsets, which needs Delete on the topic. It gives up what `LOST` tells, and answers like that.
pub const GIVE_UP: i64 = -1013;
/// A timestamp of ListOffsets, which needs Alter on the cluster. The result has the start and the end of the committed
/// offsets that the last verification has digests of, as its offset and its timestamp, or -1. Its leader epoch is 1 if
/// the log is or was compacted.
pub const DIGEST_RANGE: i64 = -1014;
/// Like `DIGEST_RANGE`, this timestamp less one of the `digest_offsets` asks for a `Digest`. The result has its fields as
/// its offset, its timestamp and its leader epoch.
pub const DIGEST_AT: i64 = -(1 << 32);

/// Whether a timestamp of ListOffsets is one of the above.
pub fn is_command(timestamp: i64) -> bool {
    (DIGEST_RANGE..=VERIFY).contains(&timestamp)
        || (crate::LATEST_AND_EARLIEST + 1..=DIGEST_AT).contains(&timestamp)
}

/// Sums over a replica's batches that begin below an offset. The difference of two describes the batches in between.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Digest {
    /// The wrapping sum of a hash of each batch.
    pub hash: i64,
    /// The offsets that no batch has.
    pub missing: i64,
    /// The batches that a cleaner has changed.
    pub cleaned: i32,
}

/// The offsets at which a replica keeps digests, in order: its ends, and near each of them multiples of each power of two.
/// So two replicas with different ends have offsets in common that are nearly as far apart as their common range.
pub fn digest_offsets(start: i64, end: i64) -> Vec<i64> {
    let mut offsets = vec![start, end];
    for step in (0..62).map(|bits| 1 << bits) {
        let first = start - start.rem_euclid(step);
        let last = end - end.rem_euclid(step);
        offsets.extend([
            first.saturating_add(step),
            first.saturating_add(2 * step),
            last,
            last.saturating_sub(step),
        ]);
    }
    offsets.retain(|offset| (start..=end).contains(offset));
    offsets.sort_unstable();
    offsets.dedup();
    offsets
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Intact = 0,
    /// Since the broker's start.
    Repaired = 1,
    Repairing = 2,
    /// A replica that may have a copy does not answer.
    Waiting = 3,
    Lost = 4,
}

impl State {
    pub fn from_code(code: i32) -> Option<State> {
        let all = [State::Intact, State::Repaired, State::Repairing, State::Waiting, State::Lost];
        all.into_iter().find(|state| *state as i32 == code)
    }
}
