//! The `uniform` assignor for members that all have the same subscription. Their shares differ by at most one
//! partition, and each member keeps as much of its previous target assignment as its share allows.

use std::collections::BTreeMap;

use types::Uuid;

use super::Input;
use crate::group::consumer::state::{Partition, Partitions, by_topic};
use crate::group::java_order::{bucket, copied_table_size, table_size, uuid_hash};

pub(super) fn assign(input: &Input) -> Vec<Partitions> {
    let mut is_free: BTreeMap<Uuid, Vec<bool>> =
        input.topics.iter().map(|topic| (topic.id, vec![true; topic.partitions as usize])).collect();
    let mut claim = |(topic_id, index): &Partition| {
        is_free.get_mut(topic_id).and_then(|topic| topic.get_mut(*index as usize)).is_some_and(std::mem::take)
    };
    let mut kept: Vec<Vec<Partition>> = input
        .members
        .iter()
        .map(|member| in_java_order(member.previous).filter(&mut claim).collect())
        .collect();

    let mut topics = input.topics.clone();
    topics.sort_by_key(|topic| bucket(uuid_hash(topic.id), copied_table_size(input.topics.len())));
    let all = topics.iter().flat_map(|topic| (0..topic.partitions).map(|index| (topic.id, index)));
    let mut pool: Vec<Partition> = all.filter(&mut claim).collect();

    let shares = shares(topics.iter().map(|topic| topic.partitions as usize).sum(), &kept);
    for (kept, share) in kept.iter_mut().zip(&shares) {
        pool.extend(kept.drain(kept.len().min(*share)..));
    }
    let mut pool = pool.into_iter();
    let filled = kept
        .into_iter()
        .zip(shares)
        .map(|(kept, share)| kept.into_iter().chain(&mut pool).take(share).collect());
    filled.collect()
}

/// How many partitions each member should get. If `total` does not divide evenly, the larger shares go to members that
/// already have that many partitions, or else to the last members in the list.
fn shares(total: usize, kept: &[Vec<Partition>]) -> Vec<usize> {
    let members = kept.len().max(1);
    let (least, mut left_over) = (total / members, total % members);
    let share = |(position, kept): (usize, &Vec<Partition>)| {
        let extra = usize::from(left_over > 0 && (kept.len() > least || members - position <= left_over));
        left_over -= extra;
        least + extra
    };
    kept.iter().enumerate().map(share).collect()
}

/// Orders partitions as Kafka's Java hash tables would. The order matters because a member with too many partitions
/// gives up the last ones.
fn in_java_order(partitions: &Partitions) -> impl Iterator<Item = Partition> + use<> {
    let mut topics: Vec<_> = by_topic(partitions).collect();
    let size = table_size(topics.len());
    topics.sort_by_key(|(topic_id, _)| bucket(uuid_hash(*topic_id), size));
    topics.into_iter().flat_map(|(topic_id, mut indexes)| {
        let size = copied_table_size(indexes.len());
        indexes.sort_by_key(|index| bucket(*index, size));
        indexes.into_iter().map(move |index| (topic_id, index))
    })
}
