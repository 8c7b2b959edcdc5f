//! Even numbers of replicas: first of each topic, whose partitions usually carry similar loads, and then in total.
//! A replica goes from the broker with the most to the one with the fewest, if they differ by two or more. So it
//! rarely moves again, and the plan copies about as few replicas as possible.

use std::ops::Range;

use super::placement::Placement;
use crate::Reason;

/// The choice of a replica looks at this many that could move.
const SAMPLE: usize = 6;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Candidates {
    /// The replicas that the plan copies anyway.
    New,
    All,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    Topic,
    Total,
}

/// One broker in the current scope.
#[derive(Clone, Default)]
struct Share {
    count: usize,
    /// The partitions whose replicas may leave. New replicas are apart, because they move at no cost.
    new: Vec<usize>,
    old: Vec<usize>,
    /// Where the search continues, so that it does not pass the same unfit partitions again and again.
    cursor: usize,
    /// The brokers to which nothing can go from this one.
    blocked: Vec<bool>,
    /// False if each of the partitions has one replica in every rack, as is usual. That saves trying other racks.
    may_change_rack: bool,
    is_exhausted: bool,
    /// By how many bytes its replicas exceed the means of their topics. It outlasts the scope.
    excess_bytes: i128,
}

/// A broker's replicas in the scope and in total, and the broker. Among equals in a topic the totals decide, so that
/// they need few moves of their own.
type Rank = (u32, u32, u32);

struct Evening<'a, 'b> {
    placement: &'a mut Placement<'b>,
    candidates: Candidates,
    shares: Vec<Share>,
    /// The brokers that give and take replicas, sorted.
    order: Vec<Rank>,
}

pub fn even_out(placement: &mut Placement<'_>, candidates: Candidates) {
    if candidates == Candidates::New && placement.steps == 0 {
        return;
    }
    let mut shares = vec![Share::default(); placement.brokers.len()];
    for (at, replicas) in placement.replicas.iter().enumerate() {
        for broker in replicas {
            shares[*broker].excess_bytes += excess_bytes(placement, at);
        }
    }
    let mut evening = Evening { placement, candidates, shares, order: Vec::new() };
    for topic in 0..evening.placement.topics.len() {
        let partitions = evening.placement.topics[topic].partitions.clone();
        if partitions.len() > 1 {
            evening.run(Scope::Topic, partitions);
        }
    }
    evening.run(Scope::Total, 0..evening.placement.replicas.len());
}

fn excess_bytes(placement: &Placement<'_>, at: usize) -> i128 {
    i128::from(placement.partition(at).bytes)
        - i128::from(placement.topics[placement.topic_of[at]].mean_bytes)
}

impl Evening<'_, '_> {
    fn run(&mut self, scope: Scope, partitions: Range<usize>) {
        if !self.begin(partitions) {
            return;
        }
        while let Some(from) = self.fullest() {
            let Some(to) = self.emptiest(from) else {
                self.shares[from].is_exhausted = true;
                continue;
            };
            match self.take(scope, from, to) {
                Some(at) => self.shift(at, from, to),
                None => self.block(from, to),
            }
        }
    }

    /// Fills the shares. Returns false if there is nothing to even out.
    fn begin(&mut self, partitions: Range<usize>) -> bool {
        let placement = &*self.placement;
        if self.candidates == Candidates::New && !partitions.clone().any(|at| placement.has_changed(at)) {
            return false;
        }
        for share in &mut self.shares {
            share.count = 0;
        }
        for broker in placement.replicas[partitions.clone()].iter().flatten() {
            self.shares[*broker].count += 1;
        }
        let counts = placement.balancing.iter().map(|broker| self.shares[*broker].count);
        if counts.clone().max().unwrap_or(0) < counts.min().unwrap_or(0) + 2 {
            return false;
        }
        for share in &mut self.shares {
            share.new.clear();
            share.old.clear();
            share.blocked.clear();
            share.may_change_rack = false;
            share.is_exhausted = false;
        }
        for at in partitions {
            let is_confined = placement.is_once_in_each_rack(at);
            for &broker in &placement.replicas[at] {
                self.shares[broker].may_change_rack |= !is_confined;
                if placement.has_changed(at) && placement.is_new(at, broker) {
                    self.shares[broker].new.push(at);
                } else if self.candidates == Candidates::All && placement.is_free(at) {
                    self.shares[broker].old.push(at);
                }
            }
        }
        self.order = placement.balancing.iter().map(|broker| self.rank(*broker)).collect();
        self.order.sort_unstable();
        true
    }

    fn rank(&self, broker: usize) -> Rank {
        (self.shares[broker].count as u32, self.placement.brokers[broker].replicas as u32, broker as u32)
    }

    /// `None` if no broker has two replicas more than another.
    fn fullest(&self) -> Option<usize> {
        let lowest = self.order.first()?.0;
        let givers = self.order.iter().rev().take_while(|(count, ..)| *count >= lowest + 2);
        givers.map(|(.., from)| *from as usize).find(|from| !self.shares[*from].is_exhausted)
    }

    fn emptiest(&self, from: usize) -> Option<usize> {
        let source = &self.shares[from];
        if source.new.is_empty() && source.old.is_empty() {
            return None;
        }
        let brokers = &self.placement.brokers;
        let is_open = |to: &usize| {
            source.blocked.get(*to) != Some(&true)
                && (source.may_change_rack || brokers[*to].rack == brokers[from].rack)
        };
        let takers = self.order.iter().take_while(|(count, ..)| *count as usize + 2 <= source.count);
        takers.map(|(.., to)| *to as usize).find(is_open)
    }

    /// Chooses a partition, and removes it from the source's lists.
    fn take(&mut self, scope: Scope, from: usize, to: usize) -> Option<usize> {
        if let Some(position) = self.choose(scope, from, to, |share| &share.new) {
            return Some(self.shares[from].new.swap_remove(position));
        }
        let position = self.choose(scope, from, to, |share| &share.old)?;
        Some(self.shares[from].old.swap_remove(position))
    }

    /// Of the first partitions that can move, chooses the one that leaves the bytes most even.
    fn choose(
        &mut self,
        scope: Scope,
        from: usize,
        to: usize,
        list: fn(&Share) -> &Vec<usize>,
    ) -> Option<usize> {
        let placement = &*self.placement;
        let list = list(&self.shares[from]);
        let start = self.shares[from].cursor.checked_rem(list.len())?;
        let fits = |position: &usize| {
            let at = list[*position];
            placement.may_move(at, from, to)
                && (scope == Scope::Topic || placement.topic_count(at, from) > placement.topic_count(at, to))
        };
        let mut best = None;
        let mut last = start;
        for position in (start..list.len()).chain(0..start).filter(fits).take(SAMPLE) {
            let at = list[position];
            let cost = (placement.is_new(at, to), self.misfit(scope, at, from, to), position);
            if best.is_none_or(|best| cost < best) {
                best = Some(cost);
            }
            last = position;
        }
        self.shares[from].cursor = last + 1;
        best.map(|(.., position)| position)
    }

    /// How far the partition's size is from the one that would suit the two brokers best.
    fn misfit(&self, scope: Scope, at: usize, from: usize, to: usize) -> i128 {
        let placement = &*self.placement;
        if scope == Scope::Topic {
            let gap = self.shares[from].excess_bytes - self.shares[to].excess_bytes;
            return (2 * excess_bytes(placement, at) - gap).abs();
        }
        let gap = i128::from(placement.brokers[from].bytes) - i128::from(placement.brokers[to].bytes);
        let count_gap = (self.shares[from].count - self.shares[to].count) as i128;
        (i128::from(placement.partition(at).bytes) * count_gap - gap).abs()
    }

    fn shift(&mut self, at: usize, from: usize, to: usize) {
        for broker in [from, to] {
            let rank = self.rank(broker);
            self.order.remove(self.order.partition_point(|other| *other < rank));
        }
        self.placement.replace(at, from, to, Reason::EvenReplicas);
        let excess = excess_bytes(self.placement, at);
        self.shares[from].count -= 1;
        self.shares[from].excess_bytes -= excess;
        self.shares[to].count += 1;
        self.shares[to].excess_bytes += excess;
        if self.placement.is_new(at, to) {
            self.shares[to].new.push(at);
            self.shares[to].may_change_rack |= !self.placement.is_once_in_each_rack(at);
        }
        for broker in [from, to] {
            let rank = self.rank(broker);
            self.order.insert(self.order.partition_point(|other| *other < rank), rank);
        }
    }

    /// If racks are the cause, it holds for the whole rack. That saves trying every pair of brokers.
    fn block(&mut self, from: usize, to: usize) {
        let placement = &*self.placement;
        let share = &mut self.shares[from];
        share.blocked.resize(placement.brokers.len(), false);
        share.blocked[to] = true;
        if share.new.iter().chain(&share.old).all(|at| !placement.keeps_racks(*at, from, to)) {
            for (blocked, broker) in share.blocked.iter_mut().zip(&placement.brokers) {
                *blocked |= broker.rack == placement.brokers[to].rack;
            }
        }
    }
}
