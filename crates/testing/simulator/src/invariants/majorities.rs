//! Invariant: every record that the quorum's leader reports as committed is on the disks of a majority of the voters.
//! The voter set is taken from the leader's own log, whether or not it is committed yet (KIP-853). Only one voter is
//! added or removed at a time, and a change may begin only after the previous change is committed.

use std::collections::{BTreeMap, BTreeSet};

use quorum::inspection::Inspection;

use crate::world::MachineIndex;

type Voters = BTreeSet<MachineIndex>;

/// The high watermark and the voters that the leader of an epoch reported last.
struct EpochLeader {
    high_watermark: i64,
    voters: Voters,
}

#[derive(Default)]
pub struct Majorities {
    /// How far each machine's log was flushed in each epoch.
    flushed: BTreeMap<(i32, MachineIndex), i64>,
    /// The leader of each epoch.
    leaders: BTreeMap<i32, EpochLeader>,
    /// The epoch in which each machine led after its previous step.
    leading: BTreeMap<MachineIndex, i32>,
}

/// The machine indexes of the voters. Node ids start at 1, and machine indexes at 0.
fn machines(status: &Inspection<'_>) -> Voters {
    status.voters.ids().filter_map(|id| usize::try_from(id.0 - 1).ok()).collect()
}

impl Majorities {
    /// Checks a machine's quorum actor after each step of that actor.
    pub fn check(&mut self, machine: MachineIndex, now: &Inspection<'_>) -> Result<(), String> {
        let epoch = now.epoch.0;
        let flushed = self.flushed.entry((epoch, machine)).or_insert(now.flushed.0);
        *flushed = now.flushed.0.max(*flushed);
        // A leader that has removed itself resigns in the step that commits the removal.
        let has_resigned = self.leading.remove(&machine) == Some(epoch) && now.high_watermark.is_some();
        if now.is_leader {
            self.leading.insert(machine, epoch);
        } else if !has_resigned {
            return Ok(());
        }
        self.check_leader(machine, epoch, now.high_watermark.map_or(-1, |offset| offset.0), machines(now))
    }

    fn check_leader(
        &mut self,
        machine: MachineIndex,
        epoch: i32,
        high_watermark: i64,
        voters: Voters,
    ) -> Result<(), String> {
        // the high watermark at the beginning of an epoch comes from an earlier leader, so it is not checked
        let first = || EpochLeader { high_watermark, voters: voters.clone() };
        let leader = self.leaders.entry(epoch).or_insert_with(first);
        if leader.voters.symmetric_difference(&voters).count() > 1 {
            let before = &leader.voters;
            return Err(format!(
                "the voters changed by more than one in epoch {epoch}, from {before:?} to {voters:?}"
            ));
        }
        let has_risen = high_watermark > leader.high_watermark;
        // A majority of the previous voter set is accepted too, because a voter change that was waiting for this commit
        // may have started in the same step.
        let before = std::mem::replace(&mut leader.voters, voters.clone());
        leader.high_watermark = high_watermark.max(leader.high_watermark);
        let has = |voter: &&MachineIndex| self.flushed.get(&(epoch, **voter)) >= Some(&high_watermark);
        let decide = |voters: &Voters| voters.iter().filter(has).count() * 2 > voters.len();
        if has_risen && !decide(&voters) && !decide(&before) {
            let has = |voter: &MachineIndex| (*voter, self.flushed.get(&(epoch, *voter)).copied());
            let ends: Vec<_> = voters.iter().map(has).collect();
            return Err(format!(
                "node {machine} reports {high_watermark} as committed in epoch {epoch}; the voters have {ends:?}"
            ));
        }
        Ok(())
    }

    #[cfg(test)]
    fn has(&mut self, epoch: i32, machine: MachineIndex, flushed: i64) {
        self.flushed.insert((epoch, machine), flushed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_of_the_newest_voters_has_what_is_committed() {
        // Each row has the log end offsets of machines 0, 1 and 2, followed by the high watermark and the voters at
        // each step.
        for (ends, says, holds) in [
            ([9, 9, 0], vec![(0, vec![0, 1, 2]), (9, vec![0, 1, 2])], true),
            ([9, 0, 0], vec![(0, vec![0, 1, 2]), (9, vec![0, 1, 2])], false),
            ([9, 8, 8], vec![(0, vec![0, 1, 2]), (9, vec![0, 1, 2])], false),
            ([9, 0, 0], vec![(9, vec![0, 1, 2])], true),
            // a voter that was removed does not count towards the majority
            ([9, 9, 0], vec![(5, vec![0, 1]), (9, vec![0, 1, 2])], true),
            ([9, 0, 9], vec![(0, vec![0, 1, 2]), (0, vec![0, 1]), (9, vec![0, 1])], false),
            ([9, 0, 9], vec![(0, vec![0, 1, 2]), (9, vec![0, 1])], true),
            // a leader that was removed from the voters does not count towards the majority
            ([9, 9, 0], vec![(0, vec![0, 1, 2]), (0, vec![1, 2]), (9, vec![1, 2])], false),
            ([9, 9, 9], vec![(0, vec![0, 1, 2]), (9, vec![0])], false),
        ] {
            let mut majorities = Majorities::default();
            (0..3).for_each(|machine| majorities.has(5, machine, ends[machine]));
            let all = says.iter().all(|(high_watermark, voters)| {
                let voters = voters.iter().copied().collect();
                majorities.check_leader(0, 5, *high_watermark, voters).is_ok()
            });
            assert_eq!(all, holds, "{ends:?} {says:?}");
        }
    }
}
