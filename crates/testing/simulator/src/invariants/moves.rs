//! Invariant: after everything has recovered, a replica that was moved to another log directory exists in that
//! directory and nowhere else. This is not checked if the replica was reassigned, or if its machine may have forgotten
//! the move. (A move in progress survives a kill, but not a power loss or a failed log directory.) During a move,
//! DescribeLogDirs must list the replica in one directory, and its copy in at most one other directory.

use std::collections::{BTreeMap, BTreeSet};

use protocol::messages::DescribeLogDirsResponse;
use types::TopicIdPartition;

use crate::world::MachineIndex;

#[derive(Default)]
pub struct Moves {
    /// For each replica, the target log directory of the last move that was accepted.
    wanted: BTreeMap<(MachineIndex, TopicIdPartition), usize>,
    /// Replicas whose move request got no response, so that the move may still happen at any time.
    unclear: BTreeSet<(MachineIndex, TopicIdPartition)>,
}

impl Moves {
    pub fn accepted(&mut self, machine: MachineIndex, id: TopicIdPartition, directory: usize) {
        self.wanted.insert((machine, id), directory);
    }

    pub fn mark_unclear(&mut self, machine: MachineIndex, id: TopicIdPartition) {
        self.unclear.insert((machine, id));
    }

    /// Stops checking the moves of this machine, because it may have forgotten the moves that were in progress.
    pub fn forget(&mut self, machine: MachineIndex) {
        self.wanted.retain(|(other, _), _| *other != machine);
    }

    /// Called when a partition is reassigned. Forgets the expected moves on machines that lose or gain a replica. A
    /// machine with old metadata may have accepted a move of a replica that it had already lost.
    pub fn reassigned(&mut self, id: &TopicIdPartition, before: &[MachineIndex], after: &[MachineIndex]) {
        let stays = |machine: &MachineIndex| before.contains(machine) && after.contains(machine);
        self.wanted.retain(|(machine, other), _| other != id || stays(machine));
    }

    /// Checks a replica at the end of the run. `places` lists the log directories that contain a log of this replica.
    pub fn check_end(
        &self,
        machine: MachineIndex,
        id: &TopicIdPartition,
        places: &[usize],
    ) -> Result<(), String> {
        let key = (machine, *id);
        match self.wanted.get(&key).filter(|_| !self.unclear.contains(&key)) {
            Some(wanted) if places != [*wanted] => {
                Err(format!("machine {machine} has it in directories {places:?}; it was moved to {wanted}"))
            }
            _ => Ok(()),
        }
    }
}

/// Checks a machine's answer to DescribeLogDirs. Returns the number of replicas that are moving.
pub fn check_described(response: &DescribeLogDirsResponse) -> Result<usize, String> {
    // for each partition, the log directories that list its current log and those that list its future log
    let mut places: BTreeMap<(&str, i32), [Vec<&str>; 2]> = BTreeMap::new();
    for result in &response.results {
        for topic in &result.topics {
            for partition in &topic.partitions {
                let [current, future] = places.entry((&topic.name, partition.partition_index)).or_default();
                if partition.is_future_key {
                    future.push(&result.log_dir)
                } else {
                    current.push(&result.log_dir)
                }
            }
        }
    }
    let mut moving = 0;
    for ((topic, partition), [current, future]) in &places {
        // `current` may be empty: if the replica's log directory has failed, only the future log is listed
        if current.len() > 1 || future.len() > 1 || current.iter().any(|place| future.contains(place)) {
            return Err(format!("{topic}-{partition} is shown in {current:?} and moving to {future:?}"));
        }
        moving += future.len();
    }
    Ok(moving)
}

#[cfg(test)]
mod tests {
    use protocol::messages::describe_log_dirs_response::*;
    use types::Uuid;

    use super::*;

    #[test]
    fn a_replica_ends_in_the_directory_to_which_it_was_moved() {
        let id = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };
        let mut moves = Moves::default();
        assert!(moves.check_end(0, &id, &[0]).is_ok());
        moves.accepted(0, id, 1);
        assert!(moves.check_end(0, &id, &[0]).is_err());
        assert!(moves.check_end(0, &id, &[0, 1]).is_err());
        assert!(moves.check_end(0, &id, &[1]).is_ok());
        assert!(moves.check_end(1, &id, &[0]).is_ok(), "the replica of another machine");
        moves.reassigned(&id, &[0, 1], &[0, 2]);
        assert!(moves.check_end(0, &id, &[0]).is_err());
        moves.reassigned(&id, &[0, 2], &[1, 2]);
        assert!(moves.check_end(0, &id, &[0]).is_ok());
        moves.accepted(0, id, 1);
        moves.reassigned(&id, &[1, 2], &[0, 1, 2]);
        assert!(moves.check_end(0, &id, &[0]).is_ok(), "a new replica");
        moves.accepted(0, id, 1);
        moves.forget(0);
        assert!(moves.check_end(0, &id, &[0]).is_ok());
        moves.accepted(0, id, 1);
        moves.mark_unclear(0, id);
        assert!(moves.check_end(0, &id, &[0]).is_ok());
    }

    #[test]
    fn a_replica_is_in_one_directory_and_moves_to_at_most_one() {
        let directory = |path: &'static str, partitions: &[(i32, bool)]| DescribeLogDirsResult {
            log_dir: path.into(),
            topics: vec![DescribeLogDirsTopic {
                name: "t".into(),
                partitions: partitions
                    .iter()
                    .map(|(partition_index, is_future_key)| DescribeLogDirsPartition {
                        partition_index: *partition_index,
                        is_future_key: *is_future_key,
                        ..Default::default()
                    })
                    .collect(),
            }],
            ..Default::default()
        };
        type Row = (&'static [(i32, bool)], &'static [(i32, bool)], Option<usize>);
        let rows: [Row; 5] = [
            (&[(0, false)], &[(1, false)], Some(0)),
            (&[(0, false)], &[(0, true)], Some(1)),
            (&[(0, false)], &[(0, false)], None),
            (&[(0, false), (0, true)], &[], None),
            (&[(0, true)], &[(0, true)], None),
        ];
        for (a, b, moving) in rows {
            let results = vec![directory("/a", a), directory("/b", b)];
            let response = DescribeLogDirsResponse { results, ..Default::default() };
            assert_eq!(check_described(&response).ok(), moving, "{a:?} {b:?}");
        }
    }
}
