//! Invariant: within one generation of a group, each partition has a single owner. After a power loss, the group's
//! records may be lost if a replica that lacks them becomes the leader. The group's generation numbers then start over,
//! so a reused generation number may have different owners.

use std::collections::BTreeMap;

#[derive(Default)]
pub struct Ownership {
    /// The owner of each partition, by group, generation, topic and partition.
    owners: BTreeMap<(String, i32, String, i32), String>,
    power_was_lost: bool,
}

impl Ownership {
    /// Records the partitions that SyncGroup assigned to a member. Returns a violation if another member owns one of
    /// them in this generation.
    pub fn check(
        &mut self,
        group: &str,
        generation: i32,
        member: &str,
        partitions: &[(String, i32)],
    ) -> Option<String> {
        if self.power_was_lost {
            self.owners.retain(|(of, later, ..), _| of != group || *later <= generation);
        }
        for (topic, partition) in partitions {
            let key = (group.to_owned(), generation, topic.clone(), *partition);
            let owner = self.owners.entry(key).or_insert_with(|| member.to_owned());
            if owner != member {
                return Some(format!(
                    "group {group}: {topic}-{partition} belongs to {owner} and {member} in generation {generation}"
                ));
            }
        }
        None
    }

    /// Disables the check, because after a power loss generation numbers may be reused with different owners.
    pub fn lose_power(&mut self) {
        self.owners.clear();
        self.power_was_lost = true;
    }
}
