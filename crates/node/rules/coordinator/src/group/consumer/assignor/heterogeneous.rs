//! The `uniform` assignor for members with different subscriptions. Members keep their previous target assignments, and
//! unassigned partitions go to the least loaded subscribers. Then, topic by topic, partitions move from subscribers
//! with a high load to those with a low one. A member's *load* is its number of partitions across all topics.

use std::collections::BTreeMap;

use types::Uuid;

use super::{Input, Partitions};

/// The maximum number of balancing rounds, as in Kafka. Several are needed because moving a partition of one topic can
/// unbalance another topic.
const ROUNDS_MAX: usize = 16;

/// How one topic's partitions are distributed among its subscribers. Members are identified by their index in
/// `Input::members`.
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
    // Assign the topics with the most partitions per subscriber first. The smaller topics then even out the loads.
    topics.sort_by(|a, b| {
        let by_density = (b.owners.len() * a.subscribers.len()).cmp(&(a.owners.len() * b.subscribers.len()));
        by_density
            .then((a.subscribers.len(), a.topic_id.halves()).cmp(&(b.subscribers.len(), b.topic_id.halves())))
    });
    topics.iter_mut().for_each(|topic| topic.assign_free(&mut loads));
    // Balance the topics in turn. Stop once every other topic has been visited since a partition last moved.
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
        // Count `level` down from the highest load. At each level, every member with that load gives up one partition.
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
                    // This member has no partition of the topic left to give. Move it to the retired members at the
                    // front of `donors`.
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

/// Yields members in the order in which they should receive another partition, each with its load at that point.
/// `level` counts up from the lowest load, and at each level every member whose load is at most `level` receives one
/// partition.
fn receivers(ranking: &[(i64, usize)]) -> impl Iterator<Item = (i64, usize)> {
    (ranking[0].0..).flat_map(move |level| {
        ranking.iter().take_while(move |(load, _)| *load <= level).map(move |(_, member)| (level, *member))
    })
}
