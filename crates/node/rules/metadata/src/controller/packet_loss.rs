//! Decides from the brokers' probes whether the links of one broker lose packets (decision 0040). Both ends measure a
//! link, and the worse result counts, because the loss may be in one direction. A link to a broker that measures
//! nothing, such as Apache Kafka's, counts as working.

use balancer::state::join_ids;
use protocol::extensions::heartbeat::health::{LossReport, ProbeCounts};

/// Of `ProbeCounts::WINDOW` probes, a bad link has lost at least the first number, and a repaired one at most the second.
/// The gap keeps chance from ending a demotion.
const BAD_LOST_MIN: u8 = 16;
const REPAIRED_LOST_MAX: u8 = 2;
/// The best link of a lossy broker loses this many times as much as the average link between the others.
const LOSS_FACTOR: usize = 8;

/// An active broker with its latest report.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reporter<'a> {
    pub id: i32,
    pub epoch: i64,
    pub losses: Option<&'a LossReport>,
}

impl Reporter<'_> {
    fn counts(&self, peer: &Reporter<'_>) -> Option<ProbeCounts> {
        self.losses?.get(&(peer.id, peer.epoch)).copied()
    }

    fn sees_no_loss(&self, peer: &Reporter<'_>) -> bool {
        self.losses.is_none_or(LossReport::is_empty)
            || self.counts(peer).is_some_and(|counts| is_complete(counts) && counts.lost <= REPAIRED_LOST_MAX)
    }
}

/// A saturated link drops packets too, but only when its queue is full, so most of its other probes are delayed.
pub(super) fn is_bad(counts: ProbeCounts) -> bool {
    counts.lost >= BAD_LOST_MIN && counts.prompt >= counts.delayed
}

fn probes(counts: ProbeCounts) -> usize {
    usize::from(counts.prompt) + usize::from(counts.delayed) + usize::from(counts.lost)
}

fn is_complete(counts: ProbeCounts) -> bool {
    probes(counts) >= ProbeCounts::WINDOW
}

/// The measurements of a link by its two ends.
fn ends(one: &Reporter<'_>, other: &Reporter<'_>) -> impl Iterator<Item = ProbeCounts> + use<> {
    let is_measured = one.losses.is_some() && other.losses.is_some();
    let counts = if is_measured { [one.counts(other), other.counts(one)] } else { [None, None] };
    counts.into_iter().flatten()
}

/// The evidence, if the links from `broker` to all other `brokers` are bad, and theirs to each other are not.
pub(super) fn find_loss(broker: &Reporter<'_>, brokers: &[Reporter<'_>]) -> Option<String> {
    let mut peers = Vec::new();
    let mut bad_links = Vec::new();
    for peer in brokers.iter().filter(|peer| peer.id != broker.id) {
        bad_links.push(ends(broker, peer).filter(|counts| is_bad(*counts)).max_by_key(|counts| counts.lost)?);
        peers.push(peer);
    }
    let mut other_links = Vec::new();
    for (index, one) in peers.iter().enumerate() {
        for other in &peers[..index] {
            // Without a complete measurement, the loss may have reached this link too.
            if !ends(one, other).any(is_complete) {
                return None;
            }
            other_links.extend(ends(one, other).map(|counts| counts.lost).max());
        }
    }
    let best = bad_links.into_iter().min_by_key(|counts| counts.lost)?;
    let others_worst = *other_links.iter().max()?;
    let others_sum: usize = other_links.iter().copied().map(usize::from).sum();
    if others_worst >= BAD_LOST_MIN || LOSS_FACTOR * others_sum > usize::from(best.lost) * other_links.len() {
        return None;
    }
    let peers: Vec<i32> = peers.iter().map(|peer| peer.id).collect();
    Some(format!(
        "its links to brokers {} lose packets: even the best has lost {} of {} probes, and theirs to each other at most \
         {others_worst} of {}",
        join_ids(&peers),
        best.lost,
        probes(best),
        ProbeCounts::WINDOW
    ))
}

/// Whether at least half of the links from `broker` to the other `brokers` work. The rest is then not its fault.
pub(super) fn is_repaired(broker: &Reporter<'_>, brokers: &[Reporter<'_>]) -> bool {
    let peers = || brokers.iter().filter(|peer| peer.id != broker.id);
    let works = |peer: &&Reporter<'_>| {
        peer.losses.is_none() || (broker.sees_no_loss(peer) && peer.sees_no_loss(broker))
    };
    2 * peers().filter(works).count() >= peers().count()
}

#[cfg(test)]
mod tests {
    use platform::Random;

    use super::*;

    /// The reports of brokers 0 to `count - 1`. A probe from one to another is lost with `percent(from, to)`.
    fn measure(random: &mut Random, count: i32, percent: impl Fn(i32, i32) -> u64) -> Vec<LossReport> {
        let mut counts = |from, to| {
            let lost =
                (0..ProbeCounts::WINDOW).filter(|_| random.below(100) < percent(from, to)).count() as u8;
            // A lost response delays a probe.
            let delayed = (u64::from(200 - lost) * percent(to, from) / 100) as u8;
            ProbeCounts { prompt: 200 - lost - delayed, delayed, lost }
        };
        let report =
            |from| (0..count).filter(|to| *to != from).map(|to| ((to, 7), counts(from, to))).collect();
        (0..count).map(report).collect()
    }

    fn reporters(reports: &[LossReport]) -> Vec<Reporter<'_>> {
        (0..).zip(reports).map(|(id, report)| Reporter { id, epoch: 7, losses: Some(report) }).collect()
    }

    fn named(brokers: &[Reporter<'_>]) -> Vec<i32> {
        let lossy = brokers.iter().filter(|broker| find_loss(broker, brokers).is_some());
        lossy.map(|broker| broker.id).collect()
    }

    #[test]
    fn exactly_the_broker_whose_links_alone_are_bad_is_named() {
        for seed in 0..300 {
            let random = &mut Random::new(seed);
            let count = 3 + random.below(4) as i32;
            let sick = random.below(count as u64) as i32;
            let next = (sick + 1) % count;
            let high = 18 + random.below(18);
            let any = random.below(40);
            let loss_if = |is_hit: bool| if is_hit { high } else { 0 };
            let touches = |id, from, to| from == id || to == id;
            type Row<'a> = (&'a str, &'a dyn Fn(i32, i32) -> u64, &'a [i32]);
            let rows: [Row<'_>; 6] = [
                ("both directions", &|from, to| loss_if(touches(sick, from, to)), &[sick]),
                ("outgoing", &|from, _| loss_if(from == sick), &[sick]),
                ("incoming", &|_, to| loss_if(to == sick), &[sick]),
                ("all links", &|_, _| any, &[]),
                ("one link", &|from, to| loss_if(touches(sick, from, to) && touches(next, from, to)), &[]),
                ("two brokers", &|from, to| loss_if(touches(sick, from, to) || touches(next, from, to)), &[]),
            ];
            for (name, percent, expected) in rows {
                let reports = measure(random, count, percent);
                let brokers = reporters(&reports);
                assert_eq!(named(&brokers), expected, "{name}, seed {seed}");
                for id in expected {
                    assert!(!is_repaired(&brokers[*id as usize], &brokers), "{name}, seed {seed}");
                }
            }
        }
    }

    #[test]
    fn a_verdict_needs_complete_evidence_from_all_brokers() {
        let lossy = measure(&mut Random::new(1), 3, |from, to| if from == 0 || to == 0 { 28 } else { 0 });
        let check = |change: fn(&mut ProbeCounts)| {
            let mut reports = lossy.clone();
            reports.iter_mut().flat_map(LossReport::values_mut).for_each(change);
            named(&reporters(&reports))
        };
        assert_eq!(check(|_| {}), [0]);
        assert_eq!(check(|counts| counts.delayed += std::mem::take(&mut counts.prompt)), [], "saturated");
        assert_eq!(check(|counts| counts.prompt -= 1), [], "the other link is still being measured");
        assert_eq!(
            check(|counts| counts.lost = counts.lost.max(12)),
            [],
            "the other link is not much better"
        );
        assert_eq!(named(&reporters(&lossy)[..2]), [], "two brokers");
        for older in 0..3 {
            let mut brokers = reporters(&lossy);
            brokers[older].losses = None;
            assert_eq!(named(&brokers), [], "broker {older} measures nothing");
        }
    }
}
