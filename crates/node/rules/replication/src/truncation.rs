//! Decides where a follower truncates its log after it has diverged from the leader's log (KIP-101, KIP-279, KIP-595).
//! The decision is based on leader epochs. The follower's high watermark is never used, because an earlier leader may
//! have acknowledged records above it, and those records must not be removed.

use types::{LeaderEpoch, Offset};

/// The end offset of a leader epoch in the follower's own log. If the log does not contain the requested epoch, this
/// describes the closest earlier epoch. Both fields are -1 if there is no earlier epoch either.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalEpochEnd {
    pub epoch: LeaderEpoch,
    pub end_offset: Offset,
}

/// Returns the offset to which the follower must truncate its log. The leader has reported that `leader_epoch` is the
/// last epoch that both logs can have in common, and that this epoch ends at `leader_end` in the leader's log. `local`
/// is the result of looking up the same epoch in the follower's log. If that lookup found only an older epoch, the log
/// is truncated to the end of the older epoch, and the next fetch shows whether more records must be removed.
pub fn truncation_offset(
    leader_epoch: LeaderEpoch,
    leader_end: Offset,
    local: LocalEpochEnd,
    log_end_offset: Offset,
) -> Offset {
    let knows_nothing = local.epoch.0 < 0 || local.end_offset.0 < 0;
    let cut = match local.epoch == leader_epoch {
        _ if knows_nothing => leader_end,
        true => local.end_offset.min(leader_end),
        false => local.end_offset,
    };
    cut.min(log_end_offset).max(Offset::ZERO)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncation_offsets() {
        // Each row has the leader's (epoch, end offset), the follower's (epoch, end offset), the follower's log end
        // offset, and the expected truncation offset.
        for (leader, local, end, cut) in [
            ((3, 10), (3, 20), 20, 10),
            ((3, 30), (3, 20), 25, 20),
            ((3, 10), (2, 15), 20, 15),
            ((3, 10), (2, 8), 20, 8),
            ((3, 10), (-1, -1), 20, 10),
            ((3, 40), (-1, -1), 20, 20),
            ((3, 10), (3, 10), 10, 10),
        ] {
            let local = LocalEpochEnd { epoch: LeaderEpoch(local.0), end_offset: Offset(local.1) };
            let got = truncation_offset(LeaderEpoch(leader.0), Offset(leader.1), local, Offset(end));
            assert_eq!(got, Offset(cut), "{leader:?} {local:?} {end}");
        }
    }
}
