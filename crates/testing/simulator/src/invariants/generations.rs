//! Invariant: a group's generation never goes back. Within one coordinator epoch, a member never receives an older
//! generation than before. Once the assignments of a generation have been handed out, its number is never reused, even
//! after a crash or a change of coordinator. A generation that got no further than the join phase was never written to
//! the log, so it may be reused, as in Kafka.

use std::collections::BTreeMap;

#[derive(Default)]
pub struct Generations {
    /// The last generation of each member, by group, member and epoch of the coordinator.
    members: BTreeMap<(String, String, i32), i32>,
    /// For each group, the latest generation in which a member received its assignment, and when that first happened.
    synced: BTreeMap<String, (i32, u64)>,
}

impl Generations {
    /// Records that a member joined `generation` in coordinator epoch `epoch`, with a request sent at `sent_at`.
    /// Returns a violation if the generation went backwards.
    pub fn joined(
        &mut self,
        (group, member): (&str, &str),
        generation: i32,
        epoch: i32,
        sent_at: u64,
    ) -> Option<String> {
        let key = (group.to_owned(), member.to_owned(), epoch);
        if let Some(before) = self.members.insert(key, generation)
            && before > generation
        {
            return Some(format!(
                "group {group}: {member} went back from generation {before} to {generation}"
            ));
        }
        match self.synced.get(group) {
            Some((synced, at)) if *at < sent_at && generation < *synced => Some(format!(
                "group {group}: {member} joined generation {generation}, but {synced} was handed out before"
            )),
            _ => None,
        }
    }

    /// Records that a member received its assignment for `generation` at time `at`.
    pub fn synced(&mut self, group: &str, generation: i32, at: u64) {
        let synced = self.synced.entry(group.to_owned()).or_insert((generation, at));
        if generation > synced.0 {
            *synced = (generation, at);
        }
    }

    /// Forgets the members' generations after a node restart, because a generation that members joined but that was
    /// never written to the log may be reused.
    pub fn restart(&mut self) {
        self.members.clear();
    }

    /// Forgets all generations, because after a power loss even those that were written to the log may be reused.
    pub fn lose_power(&mut self) {
        self.members.clear();
        self.synced.clear();
    }
}
