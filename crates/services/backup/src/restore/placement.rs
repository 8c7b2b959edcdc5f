//! Spreads the replicas over the brokers of the new cluster: over racks first, then by bytes.

use std::collections::BTreeSet;
use std::str::FromStr;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Broker {
    pub id: i32,
    pub rack: Option<String>,
}

impl FromStr for Broker {
    type Err = String;

    /// `ID` or `ID:RACK`.
    fn from_str(text: &str) -> Result<Broker, String> {
        let (id, rack) =
            text.trim().split_once(':').map_or((text.trim(), None), |(id, rack)| (id, Some(rack)));
        match id.parse() {
            Ok(id @ 0..) if rack != Some("") => Ok(Broker { id, rack: rack.map(str::to_owned) }),
            _ => Err("expected a node id such as 1, or an id and a rack such as 1:zone-a".to_owned()),
        }
    }
}

/// An empty partition weighs this much, so that the numbers of replicas are even too.
const REPLICA_BYTES: u64 = 1 << 20;

pub struct Placement<'a> {
    brokers: &'a [Broker],
    bytes: Vec<u64>,
    leaders: Vec<usize>,
}

impl<'a> Placement<'a> {
    pub fn new(brokers: &'a [Broker]) -> Placement<'a> {
        Placement { brokers, bytes: vec![0; brokers.len()], leaders: vec![0; brokers.len()] }
    }

    /// The replicas of the next partition, the preferred leader first. They are fewer than `count` if the brokers are.
    pub fn place(&mut self, count: usize, bytes: u64) -> Vec<i32> {
        let mut chosen: Vec<usize> = Vec::new();
        let mut free: BTreeSet<usize> = (0..self.brokers.len()).collect();
        while chosen.len() < count {
            let in_rack = |index: usize| {
                let rack = &self.brokers[index].rack;
                chosen.iter().filter(|other| self.brokers[**other].rack == *rack).count()
            };
            let Some(next) = free.iter().copied().min_by_key(|index| (in_rack(*index), self.bytes[*index]))
            else {
                break;
            };
            free.remove(&next);
            self.bytes[next] += bytes + REPLICA_BYTES;
            chosen.push(next);
        }
        chosen.sort_by_key(|index| self.leaders[*index]);
        if let Some(leader) = chosen.first() {
            self.leaders[*leader] += 1;
        }
        chosen.into_iter().map(|index| self.brokers[index].id).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(brokers: &str, count: usize, megabytes: &[u64], expected: &[&[i32]]) {
        let brokers: Vec<Broker> = brokers.split(',').map(|text| text.parse().unwrap()).collect();
        let mut placement = Placement::new(&brokers);
        let placed: Vec<Vec<i32>> = megabytes.iter().map(|size| placement.place(count, size << 20)).collect();
        assert_eq!(placed, expected);
    }

    #[test]
    fn replicas_are_spread_over_racks_bytes_and_leaders() {
        check("1", 3, &[0, 0], &[&[1], &[1]]);
        check("1,2,3", 3, &[0, 0, 0], &[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]]);
        check("1,2", 1, &[100, 10, 10, 10], &[&[1], &[2], &[2], &[2]]);
        check("1:a,2:a,3:b", 2, &[0, 0], &[&[1, 3], &[2, 3]]);
        assert!(["", "-1", "a", "1:"].iter().all(|text| text.parse::<Broker>().is_err()));
    }
}
