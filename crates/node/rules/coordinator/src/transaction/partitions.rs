//! The set of partitions in one transaction. Most transactions have few partitions and most transactional ids have no
//! open transaction, so the set is designed to allocate nothing when it is empty.

use protocol::Str;

/// A set of partitions, ordered by topic and number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Partitions(Vec<(Str, Vec<i32>)>);

impl Partitions {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The topics, each with at least one partition.
    pub fn topics(&self) -> impl Iterator<Item = (&Str, &[i32])> {
        self.0.iter().map(|(topic, partitions)| (topic, partitions.as_slice()))
    }

    pub fn contains(&self, topic: &str, partition: i32) -> bool {
        self.find(topic).is_ok_and(|at| self.0[at].1.binary_search(&partition).is_ok())
    }

    pub fn contains_all(&self, other: &Partitions) -> bool {
        other.topics().all(|(topic, partitions)| partitions.iter().all(|index| self.contains(topic, *index)))
    }

    /// Adds partitions of one topic. A new topic name is copied, so that the set does not keep the request's buffer
    /// alive.
    pub fn insert(&mut self, topic: &Str, partitions: &[i32]) {
        if partitions.is_empty() {
            return;
        }
        let at = self.find(topic).unwrap_or_else(|at| {
            if self.0.is_empty() {
                self.0.reserve_exact(1);
            }
            self.0.insert(at, (topic.detached(), Vec::with_capacity(partitions.len())));
            at
        });
        let known = &mut self.0[at].1;
        known.extend(partitions);
        known.sort_unstable();
        known.dedup();
    }

    pub fn insert_all(&mut self, other: &Partitions) {
        other.topics().for_each(|(topic, partitions)| self.insert(topic, partitions));
    }

    /// Removes a partition. Returns false if the set did not have it.
    pub fn remove(&mut self, topic: &str, partition: i32) -> bool {
        let Ok(at) = self.find(topic) else { return false };
        let Ok(index) = self.0[at].1.binary_search(&partition) else { return false };
        self.0[at].1.remove(index);
        if self.0[at].1.is_empty() {
            self.0.remove(at);
        }
        true
    }

    fn find(&self, topic: &str) -> Result<usize, usize> {
        self.0.binary_search_by(|(known, _)| known.as_bytes_ref().as_ref().cmp(topic.as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_keeps_each_partition_once_and_no_empty_topics() {
        let (a, b) = (Str::from("a"), Str::from("b"));
        let mut set = Partitions::default();
        set.insert(&b, &[3, 1, 3]);
        set.insert(&a, &[7]);
        set.insert(&b, &[2, 1]);
        set.insert(&a, &[]);
        assert_eq!(set.topics().collect::<Vec<_>>(), [(&a, &[7][..]), (&b, &[1, 2, 3])]);
        assert!(set.contains("b", 2) && !set.contains("a", 2) && !set.contains("c", 2));
        let mut all = set.clone();
        all.insert(&a, &[8]);
        assert!(all.contains_all(&set) && !set.contains_all(&all));
        assert!(set.remove("a", 7) && !set.remove("a", 7) && !set.remove("b", 9));
        assert_eq!(set.topics().count(), 1);
    }
}
