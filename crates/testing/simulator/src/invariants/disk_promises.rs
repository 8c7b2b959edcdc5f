//! Invariant: the checkpoint and clean-shutdown files of a log directory are accurate, even after a power loss. All
//! records below a log's recovery point are on disk. If the clean-shutdown file exists, the whole log is on disk.

use std::collections::BTreeMap;

use broker::shard::inspection::ReplicaStatus;

/// For each log in a directory that has unsynced records, the offset of the first unsynced record.
pub type Unsynced = BTreeMap<String, i64>;

/// Checks that no recovery point in the checkpoint file `content` is past its log's first unsynced record.
pub fn check_recovery_points(content: &[u8], unsynced: &Unsynced) -> Result<(), String> {
    for line in String::from_utf8_lossy(content).lines().skip(2) {
        let mut words = line.split(' ');
        let (Some(topic), Some(partition), Some(point)) = (words.next(), words.next(), words.next()) else {
            continue;
        };
        let name = format!("{topic}-{partition}");
        let Some(from) = unsynced.get(&name) else { continue };
        if point.parse::<i64>().is_ok_and(|point| point > *from) {
            return Err(format!(
                "the recovery point of {name} is {point}, but its records are on the disk only up to {from}"
            ));
        }
    }
    Ok(())
}

/// Checks that the recovery point, which the next checkpoint will store, is not beyond the log end offset. If it were,
/// later appends would count as synced when they are not.
pub fn check_log(status: &ReplicaStatus<'_>) -> Result<(), String> {
    let ReplicaStatus { id, recovery_point, log_end_offset, .. } = status;
    if recovery_point > log_end_offset {
        return Err(format!(
            "the recovery point of {id} is {recovery_point}, but its log ends at {log_end_offset}"
        ));
    }
    Ok(())
}

/// Checks that a log directory with a clean-shutdown file has no unsynced records.
pub fn check_clean_shutdown(unsynced: &Unsynced) -> Result<(), String> {
    match unsynced.first_key_value() {
        Some((name, from)) => Err(format!(
            "there is a clean-shutdown file, but the records of {name} are on the disk only up to {from}"
        )),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recovery_points_are_not_past_what_is_synced() {
        let unsynced = Unsynced::from([("a-b-1".to_owned(), 5)]);
        for (content, holds) in [
            ("", true),
            ("0\n1\na-b 1 5\n", true),
            ("0\n1\na-b 1 6\n", false),
            ("0\n2\na-b 0 6\na-b 1 0\n", true),
        ] {
            assert_eq!(check_recovery_points(content.as_bytes(), &unsynced).is_ok(), holds, "{content:?}");
        }
        assert!(check_clean_shutdown(&unsynced).is_err());
        assert!(check_clean_shutdown(&Unsynced::new()).is_ok());
    }
}
