//! The `range` assignor: the subscribers of a topic get consecutive ranges of its partitions.

use super::{Input, Partitions};

/// Sorts the members and returns their target assignments in that order. Static members come first, sorted by instance
/// id, so that a restart does not move their partitions.
pub(super) fn assign(input: &mut Input) -> Vec<Partitions> {
    input.members.sort_by_cached_key(|member| {
        let name: Vec<u16> = member.instance_id.unwrap_or(member.id).encode_utf16().collect();
        (member.instance_id.is_none(), name)
    });
    let mut targets = vec![Partitions::new(); input.members.len()];
    for (topic, subscribers) in input.topics.iter().zip(input.subscribers()) {
        let mut left = (0..topic.partitions).map(|index| (topic.id, index));
        for (served, member) in subscribers.iter().enumerate() {
            let share = left.len().div_ceil(subscribers.len() - served);
            targets[*member].extend(left.by_ref().take(share));
        }
    }
    targets
}
