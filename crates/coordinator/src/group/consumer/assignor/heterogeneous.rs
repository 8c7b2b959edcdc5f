//! The `uniform` assignor for members with different subscriptions. Members keep their previous targets, and free
//! partitions go to the subscribers with the lowest load. Then each topic moves partitions from subscribers with a high
//! load to those with a low one. The *load* of a member is its number of partitions over all topics.

use std::collections::BTreeMap;

use types::Uuid;

use super::{Input, Partitions};

/// A move in one topic can unbalance another topic, so balancing takes several rounds. Kafka has the same limit.
const ROUNDS_MAX: usize = 16;

/// One topic. Members are given by their positions in the input.
struct Distribution {
    topic_id: Uuid,
    subscribers: Vec<usize>,
    /// The owner of each partition.
    owners: Vec<Option<usize>>,
}

pub(super) fn assign(input: &Input) -> Vec<Partitions> {
    let mut topics = previous_distributions(input);
    let mut loads = vec![0; input.members.len()];
    topics.iter().flat_map(|topic| topic.owners.iter().flatten()).for_each(|owner| loads[*owner] += 1);
    // Topics with many partitions for each subscriber come first. The smaller ones then fill the gaps.
    topics.sort_by(|a, b| {
        let by_density = (b.owners.len() * a.subscribers.len()).cmp(&(a.owners.len() * b.subscribers.len()));
        by_density
            .then((a.subscribers.len(), a.topic_id.halves()).cmp(&(b.subscribers.len(), b.topic_id.halves())))
    });
    topics.iter_mut().for_each(|topic| topic.assign_free(&mut loads));
    // The work is done when all other topics have had their turn since the last move.
    let mut last_moved = None;
    for position in (0..topics.len()).cycle().take(ROUNDS_MAX * topics.len()) {
        if last_moved == Some(position) {
            break;
        }
        if topics[position].balance(&mut loads) || last_moved.is_none() {
            last_moved = Some(position);
        }
    }
    let mut targets = vec![Partitions::new(); input.members.len()];
    for topic in &topics {
        for (index, owner) in (0..).zip(topic.owners.iter().flatten()) {
            targets[*owner].insert((topic.topic_id, index));
        }
    }
    targets
}

fn previous_distributions(input: &Input) -> Vec<Distribution> {
    let subscribed = input.topics.iter().zip(input.subscribers()).filter(|(_, members)| !members.is_empty());
    let distributions = subscribed.map(|(topic, subscribers)| {
        let mut owners = vec![None; topic.partitions as usize];
        for &member in &subscribers {
            let previous = input.members[member].previous.range((topic.id, 0)..(topic.id, topic.partitions));
            previous.for_each(|(_, index)| owners[*index as usize] = Some(member));
        }
        Distribution { topic_id: topic.id, subscribers, owners }
    });
    distributions.collect()
}

impl Distribution {
    /// The subscribers with their loads, the lowest load first.
    fn ranking(&self, loads: &[i64]) -> Vec<(i64, usize)> {
        let mut ranking: Vec<_> = self.subscribers.iter().map(|member| (loads[*member], *member)).collect();
        ranking.sort_unstable();
        ranking
    }

    fn assign_free(&mut self, loads: &mut [i64]) {
        let ranking = self.ranking(loads);
        for (owner, (_, member)) in
            self.owners.iter_mut().filter(|owner| owner.is_none()).zip(receivers(&ranking))
        {
            *owner = Some(member);
            loads[member] += 1;
        }
    }

    /// Moves partitions until no owner's load is two or more above that of another subscriber. Returns whether any
    /// partition has moved.
    fn balance(&mut self, loads: &mut [i64]) -> bool {
        let ranking = self.ranking(loads);
        let mut owned: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for (index, owner) in self.owners.iter().flatten().enumerate() {
            owned.entry(*owner).or_default().push(index);
        }
        let mut receivers = receivers(&ranking);
        let mut waiting = ranking.iter().rev().peekable();
        // The level falls from the highest load. At each level, every member with that load gives up one partition.
        let mut donors: Vec<usize> = Vec::new();
        let mut retired = 0;
        let mut has_moved = false;
        for level in (ranking[0].0 + 2..=ranking[ranking.len() - 1].0).rev() {
            donors.extend(
                std::iter::from_fn(|| waiting.next_if(|(load, _)| *load == level)).map(|(_, member)| *member),
            );
            let active = retired..donors.len();
            for position in active {
                let donor = donors[position];
                let Some(index) = owned.get_mut(&donor).and_then(Vec::pop) else {
                    // The member has no partition of this topic left. Such members gather at the front.
                    donors.swap(position, retired);
                    retired += 1;
                    continue;
                };
                let Some((_, receiver)) = receivers.next().filter(|(load, _)| load + 2 <= level) else {
                    return has_moved;
                };
                self.owners[index] = Some(receiver);
                loads[donor] -= 1;
                loads[receiver] += 1;
                has_moved = true;
            }
        }
        has_moved
    }
}

/// The members in the order in which they get one more partition, each with its load at that moment. The level rises
/// from the lowest load. At each level, every member that it has reached gets one partition.
fn receivers(ranking: &[(i64, usize)]) -> impl Iterator<Item = (i64, usize)> {
    (ranking[0].0..).flat_map(move |level| {
        ranking.iter().take_while(move |(load, _)| *load <= level).map(move |(_, member)| (level, *member))
    })
}
