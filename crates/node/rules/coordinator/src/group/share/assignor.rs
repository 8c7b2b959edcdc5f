//! The assignor `simple`. With at most as many members as partitions, each partition has one member. With more, the
//! members share the partitions evenly. Members keep their partitions where the balance allows.

use std::collections::{BTreeMap, VecDeque};

use crate::group::consumer::{Partition, Partitions};

/// Distributes partitions among members that may all have any of them. `previous` has each member's old target, and the
/// result has its new one.
pub(super) fn assign(partitions: &[Partition], previous: &[&Partitions]) -> Vec<Partitions> {
    let mut targets = vec![Partitions::new(); previous.len()];
    if partitions.is_empty() || previous.is_empty() {
        return targets;
    }
    let sharing = previous.len().div_ceil(partitions.len());
    let mut vacancies: BTreeMap<Partition, usize> = partitions.iter().map(|one| (*one, sharing)).collect();
    let (share, extra) =
        (sharing * partitions.len() / previous.len(), sharing * partitions.len() % previous.len());
    // The members that have most get the larger shares, so fewer partitions move.
    let mut order: Vec<usize> = (0..previous.len()).collect();
    order.sort_by_cached_key(|member| {
        std::cmp::Reverse(previous[*member].iter().filter(|one| vacancies.contains_key(one)).count())
    });
    let mut wanting = VecDeque::new();
    for (rank, member) in order.into_iter().enumerate() {
        let (wish, target) = (share + usize::from(rank < extra), &mut targets[member]);
        for partition in previous[member] {
            if let Some(left) = vacancies.get_mut(partition).filter(|left| **left > 0 && target.len() < wish)
            {
                *left -= 1;
                target.insert(*partition);
            }
        }
        wanting.extend((target.len() < wish).then_some((member, wish)));
    }
    for (partition, mut left) in vacancies {
        for _ in 0..wanting.len() {
            let Some((member, wish)) = wanting.pop_front_if(|_| left > 0) else { break };
            left -= usize::from(targets[member].insert(partition));
            wanting.extend((targets[member].len() < wish).then_some((member, wish)));
        }
    }
    targets
}

#[cfg(test)]
mod tests {
    use platform::Random;
    use types::Uuid;

    use super::*;

    #[test]
    fn targets_cover_everything_evenly_and_stay_when_nothing_changes() {
        let (mut random, mut targets) = (Random::new(1), Vec::<Partitions>::new());
        for _ in 0..500 {
            let partitions: Vec<Partition> =
                (0..=random.below(9) as i32).map(|index| (Uuid::ZERO, index)).collect();
            targets.resize(1 + random.below(20) as usize, Partitions::new());
            targets = assign(&partitions, &targets.iter().collect::<Vec<_>>());
            let (sharing, case) = (targets.len().div_ceil(partitions.len()), format!("{targets:?}"));
            let most = (sharing * partitions.len()).div_ceil(targets.len());
            assert!(targets.iter().all(|target| (1..=most).contains(&target.len())), "{case}");
            assert!(targets.iter().flatten().all(|one| partitions.contains(one)), "{case}");
            for one in &partitions {
                let members = targets.iter().filter(|target| target.contains(one)).count();
                assert!((1..=sharing).contains(&members), "{case}");
            }
            let again = assign(&partitions, &targets.iter().collect::<Vec<_>>());
            assert!(targets.iter().zip(&again).all(|(old, new)| old.is_subset(new)), "{case}");
        }
    }
}
