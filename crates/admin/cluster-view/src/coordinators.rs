//! Whether a list that all coordinators contribute to is complete. The leader of each partition of an internal topic
//! coordinates some of the groups or transactions, and no other broker knows them.

use crate::topics::{self, Topic};

/// What coordinators list, and the topic whose leaders they are.
#[derive(Clone, Copy)]
pub struct Coordinated {
    noun: &'static str,
    topic: &'static str,
}

pub const GROUPS: Coordinated = Coordinated { noun: "groups", topic: "__consumer_offsets" };
pub const TRANSACTIONS: Coordinated = Coordinated { noun: "transactions", topic: "__transaction_state" };

impl Coordinated {
    /// Says why the list may lack some. `failed` are the brokers that gave no list, and `topics` are sorted by name.
    pub fn omission(self, topics: &[Topic], failed: &[i32]) -> Option<String> {
        let topic = topics::find(topics, self.topic);
        // Any broker may be a coordinator if the user may not describe the topic.
        let coordinates = |id: i32| {
            topic.is_none_or(|topic| topic.partitions().any(|partition| partition.leader == Some(id)))
        };
        let failed = Vec::from_iter(failed.iter().filter(|id| coordinates(**id)).map(i32::to_string));
        let cause = match &failed[..] {
            [] if topic?.offline_partitions() == 0 => return None,
            [] => format!("a partition of {} has no leader", self.topic),
            [id] => format!("broker {id} has not listed its {}", self.noun),
            ids => format!("brokers {} have not listed theirs", ids.join(", ")),
        };
        Some(format!("Some {} may be missing, because {cause}.", self.noun))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_missing_coordinator_makes_a_list_incomplete() {
        let led_by = |leader| vec![Topic::example(GROUPS.topic, &[(1, &[1], &[1]), (leader, &[2], &[2])])];
        for (topics, failed, expected) in [
            (led_by(2), vec![], None),
            (led_by(2), vec![3], None),
            (led_by(2), vec![2, 3], Some("broker 2 has not listed its groups")),
            (led_by(-1), vec![], Some("a partition of __consumer_offsets has no leader")),
            (vec![], vec![], None),
            (vec![], vec![2, 3], Some("brokers 2, 3 have not listed theirs")),
        ] {
            let expected = expected.map(|cause| format!("Some groups may be missing, because {cause}."));
            assert_eq!(GROUPS.omission(&topics, &failed), expected);
        }
    }
}
