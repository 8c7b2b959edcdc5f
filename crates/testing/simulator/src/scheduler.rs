//! The event queue. Events are ordered by time, and ties are broken randomly, based on the seed. Events that must stay
//! in order therefore need different times.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use platform::Random;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Planned {
    at: u64,
    tie: u64,
    /// Index into `Scheduler::events`.
    slot: usize,
}

/// The queue of future events, ordered by simulated time in microseconds.
pub struct Scheduler<T> {
    planned: BinaryHeap<Reverse<Planned>>,
    /// Events are large, so they stay here while the heap moves their keys.
    events: Vec<Option<T>>,
    free_slots: Vec<usize>,
    random: Random,
}

impl<T> Scheduler<T> {
    pub fn new(random: Random) -> Scheduler<T> {
        Scheduler { planned: BinaryHeap::new(), events: Vec::new(), free_slots: Vec::new(), random }
    }

    pub fn at(&mut self, at: u64, what: T) {
        let slot = self.free_slots.pop().unwrap_or(self.events.len());
        match self.events.get_mut(slot) {
            Some(event) => *event = Some(what),
            None => self.events.push(Some(what)),
        }
        let tie = self.random.next_u64();
        self.planned.push(Reverse(Planned { at, tie, slot }));
    }

    pub fn next_at(&self) -> Option<u64> {
        self.planned.peek().map(|Reverse(planned)| planned.at)
    }

    pub fn next(&mut self) -> Option<(u64, T)> {
        let Reverse(planned) = self.planned.pop()?;
        Some((planned.at, self.remove(planned)))
    }

    /// Removes the events for which `wanted` is true. Returns them in order.
    pub fn take(&mut self, wanted: impl Fn(&T) -> bool) -> Vec<T> {
        let mut taken = Vec::new();
        self.planned.retain(|&Reverse(planned)| {
            let is_wanted = self.events[planned.slot].as_ref().is_some_and(&wanted);
            if is_wanted {
                taken.push(planned);
            }
            !is_wanted
        });
        taken.sort();
        taken.into_iter().map(|planned| self.remove(planned)).collect()
    }

    fn remove(&mut self, planned: Planned) -> T {
        self.free_slots.push(planned.slot);
        self.events[planned.slot].take().expect("each key has its event")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_and_then_by_the_seed() {
        let mut orders = std::collections::BTreeSet::new();
        for seed in 0..20 {
            let mut scheduler = Scheduler::new(Random::new(seed));
            for (at, name) in [(5, "late"), (1, "a"), (1, "b"), (1, "c")] {
                scheduler.at(at, name);
            }
            let order: Vec<_> = std::iter::from_fn(|| scheduler.next()).map(|(_, name)| name).collect();
            assert_eq!(order.last(), Some(&"late"));
            orders.insert(order);
        }
        assert!(orders.len() > 3, "{orders:?}");
    }

    #[test]
    fn removed_events_do_not_happen() {
        let mut scheduler = Scheduler::new(Random::new(1));
        (0..10u64).for_each(|n| scheduler.at(10 - n, n));
        assert_eq!(scheduler.take(|n| n % 2 == 0), [8, 6, 4, 2, 0]);
        assert_eq!(scheduler.next(), Some((1, 9)));
    }
}
