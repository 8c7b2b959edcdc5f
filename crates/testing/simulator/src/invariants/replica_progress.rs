//! Checks every replica after each turn of its shard. An epoch has one leader, and the epoch of a replica does not go
//! back. Its high watermark does not go back while its node lives. The leader's high watermark covers only records
//! that every in-sync replica has had in this epoch: on its disk, if `flush.messages=1`.
//! With the safe defaults, they have also had a record that is acknowledged with `acks=1`, unless one of them is late.

use std::collections::BTreeMap;

use broker::shard::inspection::ReplicaStatus;
use types::TopicIdPartition;

use crate::world::MachineIndex;

/// The most recently observed state of a replica.
#[derive(Clone, Copy, Debug)]
struct Seen {
    life: u32,
    epoch: i32,
    high_watermark: i64,
    start: i64,
    end: i64,
    has_uncertain_offset: bool,
    /// The furthest that the log has reached in this epoch. This includes records that were later lost in a crash,
    /// because the leader still believes that the replica has them.
    reached: Reached,
    /// The furthest that the log reached in the previous epoch. This is kept because the leader of that epoch may not
    /// know yet that it has been deposed.
    earlier: Option<Reached>,
}

/// How far a replica's log went in an epoch, and how far it was flushed.
#[derive(Clone, Copy, Debug)]
struct Reached {
    epoch: i32,
    end: i64,
    flushed: i64,
}

impl Seen {
    /// The furthest that the log reached in the given epoch. `None` if that epoch is too old to be remembered.
    fn in_epoch(&self, epoch: i32) -> Option<Reached> {
        match epoch >= self.reached.epoch {
            true => Some(self.reached),
            false => self.earlier.filter(|earlier| earlier.epoch == epoch),
        }
    }
}

#[derive(Default)]
pub struct ReplicaProgress {
    leaders: BTreeMap<(TopicIdPartition, i32), MachineIndex>,
    seen: BTreeMap<(TopicIdPartition, MachineIndex), Seen>,
    /// The leader epoch in which a reassignment last removed the replica, which deletes its log.
    removed: BTreeMap<(TopicIdPartition, MachineIndex), i32>,
    /// The highest log end offset that each replica has had.
    longest: BTreeMap<(TopicIdPartition, MachineIndex), i64>,
    /// The replicas that each leader of a partition must wait for.
    awaited: BTreeMap<TopicIdPartition, BTreeMap<MachineIndex, Vec<MachineIndex>>>,
    /// The highest offset up to which a leader may have acknowledged writes with `acks=1`.
    copied: BTreeMap<TopicIdPartition, i64>,
}

impl ReplicaProgress {
    /// Checks a replica. `is_lossless` means that disks lose no data in this run, so no replica should ever have to
    /// truncate committed records.
    pub fn check(
        &mut self,
        machine: MachineIndex,
        life: u32,
        now: &ReplicaStatus<'_>,
        is_lossless: bool,
    ) -> Result<(), String> {
        let epoch = now.leader_epoch.0;
        let name = now.id;
        self.note_copies(machine, now);
        if now.is_leader {
            let first = *self.leaders.entry((name, epoch)).or_insert(machine);
            if first != machine {
                return Err(format!("nodes {first} and {machine} both lead {name} in epoch {epoch}"));
            }
        }
        let before = self.seen.get(&(name, machine)).copied();
        let next = next(before, life, now);
        self.seen.insert((name, machine), next);
        let Some(before) = before.filter(|before| before.life == life) else { return Ok(()) };
        if epoch < before.epoch {
            return Err(format!("{name} on node {machine} went back from epoch {} to {epoch}", before.epoch));
        }
        let (from, to) = (before.high_watermark, now.high_watermark.0);
        // A follower's high watermark may decrease in three cases: the follower truncated committed records after a disk
        // had lost some of them, it fetches those after an unexplained gap again, or it restarted with an empty log.
        let was_cut = !now.is_leader && now.log_end_offset.0 < from;
        let may_be_cut =
            !is_lossless || before.has_uncertain_offset || now.log_start_offset == now.log_end_offset;
        // A replica that was removed and added again has a new log. An unclean election can make it lead at once.
        let removed_in = self.removed.get(&(name, machine));
        let is_new_log = removed_in.is_some_and(|removed| before.epoch < *removed && *removed <= epoch);
        if to < from && !(was_cut && may_be_cut) && !is_new_log {
            return Err(format!(
                "the high watermark of {name} on node {machine} went back from {from} to {to} in epoch {epoch}"
            ));
        }
        match now.is_leader && (to > from || epoch > before.epoch && to > before.end) {
            true => self.check_reach(machine, now),
            false => Ok(()),
        }
    }

    fn note_copies(&mut self, machine: MachineIndex, now: &ReplicaStatus<'_>) {
        let longest = self.longest.entry((now.id, machine)).or_default();
        *longest = now.log_end_offset.0.max(*longest);
        let leaders = self.awaited.entry(now.id).or_default();
        leaders.remove(&machine);
        if now.is_leader {
            let in_sync = if now.has_late_follower { &[] } else { now.in_sync_replicas };
            leaders
                .insert(machine, in_sync.iter().map(|node| node.0 as usize - 1).chain([machine]).collect());
        }
        for awaited in leaders.values() {
            let ends = awaited.iter().filter_map(|other| self.longest.get(&(now.id, *other)).copied());
            let copied = self.copied.entry(now.id).or_default();
            *copied = ends.min().unwrap_or(0).max(*copied);
        }
    }

    pub fn check_acks_1(&self, id: TopicIdPartition, end: i64) -> Result<(), String> {
        match self.copied.get(&id) {
            Some(copied) if *copied < end => Err(format!(
                "{id} is acknowledged with acks=1 up to {end}, but its followers have only {copied}"
            )),
            _ => Ok(()),
        }
    }

    pub fn on_removed(&mut self, id: TopicIdPartition, machine: MachineIndex, leader_epoch: i32) {
        self.removed.insert((id, machine), leader_epoch);
    }

    /// Forgets the progress of a machine's replicas, because its disk was replaced with an empty one.
    pub fn forget(&mut self, machine: MachineIndex) {
        self.seen.retain(|(_, other), _| *other != machine);
    }

    /// The newest epoch that has a leader, and that leader.
    pub fn newest(&self, id: TopicIdPartition) -> Option<(i32, MachineIndex)> {
        let mut epochs = self.leaders.range((id, i32::MIN)..=(id, i32::MAX));
        epochs.next_back().map(|((_, epoch), machine)| (*epoch, *machine))
    }

    /// The log start offset of a replica. Deleted records before it may still be in the files.
    pub fn log_start(&self, id: TopicIdPartition, machine: MachineIndex) -> i64 {
        self.seen.get(&(id, machine)).map_or(0, |seen| seen.start)
    }

    /// Checks that every in-sync replica has reached the leader's high watermark.
    fn check_reach(&self, machine: MachineIndex, now: &ReplicaStatus<'_>) -> Result<(), String> {
        let (name, mark) = (now.id, now.high_watermark.0);
        for node in now.in_sync_replicas {
            let other = node.0 as usize - 1;
            let Some(seen) = self.seen.get(&(name, other)) else { continue };
            let Some(progress) = seen.in_epoch(now.leader_epoch.0) else { continue };
            let has_reached =
                |one: Reached| mark <= if now.flushes_before_ack { one.flushed } else { one.end };
            // A leader that stays in a new epoch keeps what its followers reported in the previous one.
            let previous = now.leader_epoch.0 - 1;
            let has_stayed = self.leaders.get(&(name, previous)) == Some(&machine);
            let kept = seen.earlier.filter(|earlier| has_stayed && earlier.epoch == previous);
            if !has_reached(progress) && !kept.is_some_and(has_reached) {
                return Err(format!(
                    "node {machine} reports {name} as committed up to {mark} in epoch {}, but node {other}, which is in sync \
                     ({:?}), has only {seen:?}",
                    now.leader_epoch.0, now.in_sync_replicas
                ));
            }
        }
        Ok(())
    }
}

/// Computes the state to remember for a replica from its previous state and its current status.
fn next(before: Option<Seen>, life: u32, now: &ReplicaStatus<'_>) -> Seen {
    let (end, flushed) = (now.log_end_offset.0, now.flushed_offset.0);
    let mut next = Seen {
        life,
        epoch: now.leader_epoch.0,
        high_watermark: now.high_watermark.0,
        start: now.log_start_offset.0,
        end,
        has_uncertain_offset: now.has_uncertain_offset,
        reached: Reached { epoch: now.leader_epoch.0, end, flushed },
        earlier: None,
    };
    let Some(before) = before else { return next };
    if before.epoch != next.epoch {
        next.earlier = Some(before.reached);
        return next;
    }
    next.earlier = before.earlier;
    // Records that the replica has truncated since its node started no longer count as reached.
    let was_cut = before.life == life && end < before.end;
    if !was_cut {
        next.reached.end = before.reached.end.max(end);
        next.reached.flushed = before.reached.flushed.max(flushed);
    }
    next
}

#[cfg(test)]
mod tests {
    use types::{LeaderEpoch, NodeId, Offset, Uuid};

    use super::*;

    /// (machine, life, leads, epoch, high watermark, end, flushed)
    type Row = (usize, u32, bool, i32, i64, i64, i64);

    fn holds(rows: &[Row]) -> bool {
        let mut progress = ReplicaProgress::default();
        rows.iter().all(|&(machine, life, is_leader, epoch, high_watermark, end, flushed)| {
            let status = ReplicaStatus {
                id: TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 },
                is_leader,
                is_isolated: false,
                leader_epoch: LeaderEpoch(epoch),
                partition_epoch: 0,
                epoch_start: Offset(0),
                high_watermark: Offset(high_watermark),
                log_start_offset: Offset(0),
                log_end_offset: Offset(end),
                first_segment_base: Offset(0),
                active_segment_base: Offset(0),
                directory: Default::default(),
                truncation_count: 0,
                flushed_offset: Offset(flushed),
                flushes_before_ack: flushed < 100,
                has_late_follower: false,
                recovery_point: Offset::ZERO,
                has_uncertain_offset: false,
                is_moving: false,
                flush_ms: i64::MAX,
                in_sync_replicas: &[NodeId(1), NodeId(2)],
            };
            progress.check(machine, life, &status, true).is_ok()
        })
    }

    #[test]
    fn leaders_epochs_and_high_watermarks_follow_their_rules() {
        let rows: [(&[Row], bool); 14] = [
            (&[(0, 1, true, 1, 0, 9, 100), (1, 1, false, 1, 0, 9, 100), (0, 1, true, 1, 9, 9, 100)], true),
            (&[(0, 1, true, 1, 0, 9, 100), (1, 1, false, 1, 0, 8, 100), (0, 1, true, 1, 9, 9, 100)], false),
            // the follower has the record, but has not flushed it
            (&[(0, 1, true, 1, 0, 9, 9), (1, 1, false, 1, 0, 9, 8), (0, 1, true, 1, 9, 9, 9)], false),
            (&[(0, 1, true, 1, 0, 9, 9), (1, 1, false, 1, 0, 9, 9), (0, 1, true, 1, 9, 9, 9)], true),
            // the follower crashes after it reported the record, so the record still counts
            (
                &[
                    (0, 1, true, 1, 0, 9, 100),
                    (1, 1, false, 1, 0, 9, 100),
                    (1, 2, false, 1, 0, 5, 100),
                    (0, 1, true, 1, 9, 9, 100),
                ],
                true,
            ),
            // the follower crashes and starts the next epoch with fewer records, which the old leader does not know yet
            (
                &[
                    (0, 1, true, 1, 0, 9, 100),
                    (1, 1, false, 1, 0, 9, 100),
                    (1, 2, false, 2, 0, 5, 100),
                    (0, 1, true, 1, 9, 9, 100),
                ],
                true,
            ),
            (
                &[
                    (0, 1, true, 1, 0, 9, 100),
                    (1, 1, false, 1, 0, 8, 100),
                    (1, 2, false, 2, 0, 9, 100),
                    (0, 1, true, 1, 9, 9, 100),
                ],
                false,
            ),
            // what the follower reported before its crash counts in the next epoch, but only for the same leader
            (
                &[
                    (0, 1, true, 1, 0, 9, 100),
                    (1, 1, false, 1, 0, 9, 100),
                    (1, 2, false, 2, 0, 5, 100),
                    (0, 1, true, 2, 9, 9, 100),
                ],
                true,
            ),
            (
                &[
                    (0, 1, false, 1, 0, 9, 100),
                    (1, 1, false, 1, 0, 9, 100),
                    (1, 2, false, 2, 0, 5, 100),
                    (0, 1, true, 2, 9, 9, 100),
                ],
                false,
            ),
            (&[(0, 1, true, 1, 0, 9, 100), (1, 1, true, 1, 0, 9, 100)], false),
            (&[(0, 1, true, 1, 0, 9, 100), (1, 1, true, 2, 0, 9, 100)], true),
            (&[(0, 1, false, 2, 0, 9, 100), (0, 1, false, 1, 0, 9, 100)], false),
            (&[(0, 1, false, 2, 5, 9, 100), (0, 1, false, 2, 4, 9, 100)], false),
            // no disk loses anything, so a follower must not truncate committed records
            (&[(0, 1, false, 2, 5, 9, 100), (0, 1, false, 2, 4, 4, 100)], false),
        ];
        for (number, (rows, expected)) in rows.iter().enumerate() {
            assert_eq!(holds(rows), *expected, "{number}: {rows:?}");
        }
    }
}
