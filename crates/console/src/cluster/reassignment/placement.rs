//! Spreads replicas evenly over brokers and moves few of them. A replica stays unless its broker is not chosen, has too
//! many replicas, or shares a rack with another replica while a rack is free. Then leaders are evened out by the order of
//! replicas, which copies nothing.

use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A partition as it is.
#[derive(Clone, Debug)]
pub struct Placed {
    /// Any small number that is the same for the partitions of one topic.
    pub topic: usize,
    pub partition: i32,
    pub size: Option<i64>,
    pub replicas: Vec<i32>,
    /// How many replicas it is to have: from 1 to the number of chosen brokers.
    pub count: usize,
}

/// Brokers are indexes into `ids` here.
struct Board<'a> {
    partitions: &'a [Placed],
    ids: Vec<i32>,
    racks: Vec<usize>,
    replicas: Vec<Vec<usize>>,
    loads: Vec<usize>,
    /// The replicas of each topic on each broker.
    topic_loads: Vec<u32>,
}

/// The new replicas of each partition. `racks` has the chosen brokers.
pub fn place(partitions: &[Placed], racks: &BTreeMap<i32, Option<String>>) -> Vec<Vec<i32>> {
    let mut board = Board::new(partitions, racks);
    (0..partitions.len()).for_each(|at| board.drop_surplus(at));
    (0..partitions.len()).for_each(|at| board.fill(at));
    board.even_out_replicas();
    board.even_out_leaders();
    board.replicas.iter().map(|replicas| replicas.iter().map(|broker| board.ids[*broker]).collect()).collect()
}

impl<'a> Board<'a> {
    fn new(partitions: &'a [Placed], racks: &BTreeMap<i32, Option<String>>) -> Board<'a> {
        let ids = Vec::from_iter(racks.keys().copied());
        // A broker without a rack is a rack of its own.
        let rack = |(at, rack): (usize, &Option<String>)| {
            rack.as_ref().and_then(|_| racks.values().position(|other| other == rack)).unwrap_or(at)
        };
        let topics = partitions.iter().map(|one| one.topic + 1).max().unwrap_or(0);
        let mut board = Board {
            partitions,
            racks: racks.values().enumerate().map(rack).collect(),
            replicas: vec![Vec::new(); partitions.len()],
            loads: vec![0; ids.len()],
            topic_loads: vec![0; ids.len() * topics],
            ids,
        };
        for (at, one) in partitions.iter().enumerate() {
            for id in &one.replicas {
                if let Ok(broker) = board.ids.binary_search(id) {
                    board.insert(at, board.replicas[at].len(), broker);
                }
            }
        }
        board
    }

    fn topic_slot(&self, at: usize, broker: usize) -> usize {
        self.partitions[at].topic * self.ids.len() + broker
    }

    fn topic_load(&self, at: usize, broker: usize) -> u32 {
        self.topic_loads[self.topic_slot(at, broker)]
    }

    fn insert(&mut self, at: usize, position: usize, broker: usize) {
        self.replicas[at].insert(position, broker);
        let slot = self.topic_slot(at, broker);
        self.loads[broker] += 1;
        self.topic_loads[slot] += 1;
    }

    fn remove(&mut self, at: usize, position: usize) {
        let broker = self.replicas[at].remove(position);
        let slot = self.topic_slot(at, broker);
        self.loads[broker] -= 1;
        self.topic_loads[slot] -= 1;
    }

    /// How many replicas of the partition are in the broker's rack, without the one at `except`.
    fn neighbours(&self, at: usize, broker: usize, except: Option<usize>) -> usize {
        let others = self.replicas[at].iter().enumerate().filter(|(position, _)| Some(*position) != except);
        others.filter(|(_, other)| self.racks[**other] == self.racks[broker]).count()
    }

    fn free_brokers(&self, at: usize) -> impl Iterator<Item = usize> {
        (0..self.ids.len()).filter(move |broker| !self.replicas[at].contains(broker))
    }

    /// Drops replicas beyond the wanted number, and those that keep the partition out of a free rack.
    fn drop_surplus(&mut self, at: usize) {
        loop {
            let crowded = self.replicas[at].iter().enumerate().map(|(position, broker)| {
                (self.neighbours(at, *broker, Some(position)), self.loads[*broker], position)
            });
            let Some((neighbours, _, position)) = crowded.max() else { return };
            let missing = self.partitions[at].count.checked_sub(self.replicas[at].len());
            let free_racks = || {
                let free = self.free_brokers(at).filter(|broker| self.neighbours(at, *broker, None) == 0);
                free.filter(|broker| self.racks[*broker] == *broker).count()
            };
            match missing {
                Some(missing) if neighbours == 0 || free_racks() <= missing => return,
                _ => self.remove(at, position),
            }
        }
    }

    fn fill(&mut self, at: usize) {
        while self.replicas[at].len() < self.partitions[at].count {
            let cost = |broker: &usize| {
                (self.neighbours(at, *broker, None), self.loads[*broker], self.topic_load(at, *broker))
            };
            let Some(broker) = self.free_brokers(at).min_by_key(cost) else { return };
            self.insert(at, self.replicas[at].len(), broker);
        }
    }

    /// The passes go from the best moves to the merely useful ones. The best move goes from a broker that must give to
    /// one that must take, and evens out its topic too.
    fn even_out_replicas(&mut self) {
        let total: usize = self.loads.iter().sum();
        let (floor, ceiling) = (total / self.ids.len().max(1), total.div_ceil(self.ids.len().max(1)));
        let mut order = Vec::from_iter(0..self.partitions.len());
        order.sort_by_key(|at| self.partitions[*at].size);
        // A replica that has to be copied anyway can go elsewhere for free.
        while self.pass(&order, &|board, at, from, _| board.is_new(at, from)) {}
        for (above, below) in [(ceiling, floor), (ceiling, ceiling), (floor, floor)] {
            for topic_gap in [2, 1, i64::MIN] {
                self.pass(&order, &|board, at, from, to| {
                    let gap = i64::from(board.topic_load(at, from)) - i64::from(board.topic_load(at, to));
                    board.loads[from] > above && board.loads[to] < below && gap >= topic_gap
                });
            }
        }
        while self.pass(&order, &|_, _, _, _| true) {}
    }

    fn is_new(&self, at: usize, broker: usize) -> bool {
        !self.partitions[at].replicas.contains(&self.ids[broker])
    }

    /// Moves replicas to brokers that have at least two fewer, where `is_wanted` agrees and no rack gets more crowded.
    /// Returns whether it moved any. Each move lowers the sum of the squared loads, so repeated passes end.
    fn pass(&mut self, order: &[usize], is_wanted: &dyn Fn(&Board<'_>, usize, usize, usize) -> bool) -> bool {
        let mut has_moved = false;
        let mut lowest = self.loads.iter().copied().min().unwrap_or(0);
        for &at in order {
            for position in (0..self.replicas[at].len()).rev() {
                let from = self.replicas[at][position];
                if self.loads[from] <= lowest + 1 {
                    continue;
                }
                let crowd = |broker| self.neighbours(at, broker, Some(position));
                let fits = |to: &usize| {
                    self.loads[from] > self.loads[*to] + 1
                        && is_wanted(self, at, from, *to)
                        && crowd(*to) <= crowd(from)
                };
                let best = self
                    .free_brokers(at)
                    .filter(fits)
                    .min_by_key(|to| (self.is_new(at, *to), self.loads[*to]));
                if let Some(to) = best {
                    self.remove(at, position);
                    self.insert(at, position, to);
                    (has_moved, lowest) = (true, self.loads.iter().copied().min().unwrap_or(0));
                }
            }
        }
        has_moved
    }

    /// Partitions that move anyway change their leader first.
    fn even_out_leaders(&mut self) {
        let mut leaders = vec![0usize; self.ids.len()];
        self.replicas.iter().filter_map(|replicas| replicas.first()).for_each(|first| leaders[*first] += 1);
        let mut order = Vec::from_iter(0..self.partitions.len());
        order.sort_by_cached_key(|at| {
            Reverse(self.replicas[*at].iter().any(|broker| self.is_new(*at, *broker)))
        });
        let mut has_changed = true;
        while std::mem::take(&mut has_changed) {
            for &at in &order {
                let replicas = &mut self.replicas[at];
                let Some(best) = (0..replicas.len()).min_by_key(|position| leaders[replicas[*position]])
                else {
                    continue;
                };
                if leaders[replicas[0]] > leaders[replicas[best]] + 1 {
                    leaders[replicas[0]] -= 1;
                    leaders[replicas[best]] += 1;
                    replicas.swap(0, best);
                    has_changed = true;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Two topics of six partitions, with two replicas each on the brokers 1 to 3.
    fn even(count: usize) -> Vec<Placed> {
        let placed = |at: i32| Placed {
            topic: at as usize / 6,
            partition: at % 6,
            size: Some(at.into()),
            replicas: vec![at % 3 + 1, (at + 1) % 3 + 1],
            count,
        };
        (0..12).map(placed).collect()
    }

    fn copies(before: &[Placed], after: &[Vec<i32>]) -> usize {
        before
            .iter()
            .zip(after)
            .map(|(old, new)| new.iter().filter(|id| !old.replicas.contains(id)).count())
            .sum()
    }

    fn load(placed: &[Vec<i32>], id: i32) -> usize {
        placed.iter().filter(|replicas| replicas.contains(&id)).count()
    }

    #[test]
    fn only_the_necessary_replicas_are_copied() {
        for (brokers, count, expected) in [
            (&[1, 2, 3][..], 2, 0),
            (&[1, 2, 3, 4], 2, 6),
            (&[1, 2], 2, 8),
            (&[1, 2, 4], 2, 8),
            (&[1, 2, 3], 3, 12),
            (&[1, 2, 3], 1, 0),
        ] {
            let before = even(count);
            let after = place(&before, &brokers.iter().map(|id| (*id, None)).collect());
            assert_eq!(copies(&before, &after), expected, "{brokers:?} {count}");
            for id in brokers {
                assert_eq!(load(&after, *id), 12 * count / brokers.len(), "{brokers:?} {count}");
            }
        }
    }

    #[test]
    fn a_new_broker_gets_its_share_of_each_topic_and_of_the_leaders() {
        let after = place(&even(2), &(1..=4).map(|id| (id, None)).collect());
        assert_eq!((load(&after[..6], 4), load(&after[6..], 4)), (3, 3));
        assert!((2..=4).contains(&after.iter().filter(|replicas| replicas[0] == 4).count()), "{after:?}");
    }

    #[test]
    fn random_clusters_end_even_and_in_as_many_racks_as_possible() {
        let mut seed = 1u64;
        let mut below = |limit: usize| {
            seed = seed.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
            (seed >> 33) as usize % limit
        };
        for _ in 0..500 {
            let rack_count = below(4);
            let rack = |id: i32| (rack_count > 0).then(|| (id as usize % rack_count).to_string());
            let racks = BTreeMap::from_iter((0..=below(7)).map(|_| below(8) as i32).map(|id| (id, rack(id))));
            let before = Vec::from_iter((0..below(40)).map(|_| Placed {
                topic: below(4),
                partition: 0,
                size: Some(below(9) as i64),
                replicas: BTreeSet::from_iter((0..=below(3)).map(|_| below(8) as i32)).into_iter().collect(),
                count: 1 + below(racks.len().min(4)),
            }));
            let after = place(&before, &racks);
            for (old, new) in before.iter().zip(&after) {
                let distinct = BTreeSet::from_iter(new.iter().filter(|id| racks.contains_key(id)));
                assert_eq!((new.len(), distinct.len()), (old.count, old.count));
                let used = BTreeSet::from_iter(new.iter().map(|id| &racks[id])).len();
                assert_eq!(
                    used,
                    BTreeSet::from_iter(racks.values()).len().min(old.count),
                    "{racks:?} {old:?} {new:?}"
                );
            }
            let loads = BTreeSet::from_iter(racks.keys().map(|id| load(&after, *id)));
            assert!(rack_count > 1 || loads.last().unwrap() - loads.first().unwrap() <= 1, "{loads:?}");
            let settled = Vec::from_iter(
                before.iter().zip(&after).map(|(old, new)| Placed { replicas: new.clone(), ..old.clone() }),
            );
            assert_eq!(place(&settled, &racks), after, "a second plan moves nothing");
        }
    }
}
