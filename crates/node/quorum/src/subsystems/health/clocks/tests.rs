//! Node 1 hears the clocks of other nodes. Each is given as its error.

use actor::event::Effect;
use platform::Random;

use super::*;

const MONTH: i64 = 30 * 86_400_000;
const START_MS: i64 = 1_700_000_000_000;

struct Node {
    clocks: Clocks,
    members: Members,
    now_ms: i64,
    error_ms: i64,
    log: Vec<String>,
    findings: Vec<String>,
}

impl Node {
    fn among(nodes: i32) -> Node {
        let members = Members { expected: (1..=nodes).collect(), leader: Some(1), ..Members::default() };
        Node {
            clocks: Clocks::new(1),
            members,
            now_ms: 0,
            error_ms: 0,
            log: Vec::new(),
            findings: Vec::new(),
        }
    }

    fn now(&self) -> Time {
        Time { monotonic_us: self.now_ms as u64 * 1000, wall_ms: START_MS + self.now_ms + self.error_ms }
    }

    /// Hears nodes 2, 3 and so on twice a second.
    fn pass(&mut self, ms: i64, errors_ms: &[i64]) {
        for _ in 0..ms / 500 {
            self.now_ms += 500;
            for (node, error_ms) in (2..).zip(errors_ms) {
                let wall_ms = START_MS + self.now_ms + error_ms;
                self.clocks.on_reading(ClockReading { node, wall_ms, age_ms: 0 }, self.now());
            }
            let mut effects = Vec::new();
            let now = self.now();
            self.clocks.poll(&self.members, &mut Turn { now, effects: &mut effects });
            for effect in effects {
                match effect {
                    Effect::Log { text, .. } => self.log.push(text),
                    Effect::Findings { findings, .. } => {
                        self.findings = findings.into_iter().map(|finding| finding.summary).collect()
                    }
                    _ => {}
                }
            }
        }
    }

    /// How much too early the node deletes.
    fn early_ms(&self) -> i64 {
        self.clocks.current().expiry_ms(self.now()) - START_MS - self.now_ms
    }
}

fn check(own_ms: i64, others_ms: &[i64], early_ms: i64, findings: &[&str]) {
    let mut node = Node::among(others_ms.len() as i32 + 1);
    node.error_ms = own_ms;
    node.pass(60_000, others_ms);
    assert_eq!(node.early_ms(), early_ms, "{own_ms} {others_ms:?}");
    assert_eq!(node.findings, findings);
    assert_eq!(node.log.len(), findings.len(), "{:?}", node.log);
}

#[test]
fn deletion_follows_the_earlier_of_the_own_clock_and_the_median() {
    check(MONTH, &[], MONTH, &[]);
    check(60_000, &[0, -60_000], 0, &[]);
    check(61_000, &[0, 0], 0, &["the clock of node 1 is 61 seconds ahead of the cluster's median"]);
    check(-MONTH, &[0, 0], -MONTH, &["the clock of node 1 is 30 days behind the cluster's median"]);
    check(0, &[0, -7_200_000], 0, &["the clock of node 3 is 2 hours behind the cluster's median"]);
    check(0, &[MONTH, MONTH], 0, &["the clock of node 1 is 30 days behind the cluster's median"]);
    check(MONTH, &[0], 0, &["the clock of node 1 is 30 days ahead of that of node 2"]);
    check(0, &[-MONTH], -MONTH, &["the clock of node 1 is 30 days ahead of that of node 2"]);
}

#[test]
fn a_jump_moves_nothing_before_the_next_reading_or_while_the_node_is_cut_off() {
    let mut node = Node::among(3);
    node.pass(1000, &[0, 0]);
    node.error_ms = MONTH;
    assert_eq!(node.early_ms(), 0);
    node.members.fenced.extend(node.members.expected.split_off(&2));
    node.pass(3_600_000, &[]);
    assert_eq!((node.early_ms(), node.findings.len()), (0, 1));
    node.error_ms = 0;
    node.pass(500, &[]);
    assert_eq!((node.findings.len(), node.log.len()), (0, 2));
}

#[test]
fn a_node_waits_for_missing_clocks_only_at_its_start() {
    let mut node = Node::among(3);
    node.error_ms = MONTH;
    node.members.leader = None;
    node.pass(600_000, &[]);
    node.members.leader = Some(2);
    node.pass(START_WAIT_MS, &[]);
    assert_eq!(node.clocks.current(), ClusterClock::Awaited);
    node.pass(500, &[]);
    assert_eq!((node.early_ms(), node.clocks.deadline_us()), (MONTH, None));

    let mut single = Node::among(1);
    single.pass(500, &[]);
    assert_eq!(single.clocks.current(), ClusterClock::Alone);
}

#[test]
fn a_node_that_has_left_loses_its_say() {
    let mut node = Node::among(2);
    node.pass(1000, &[-MONTH]);
    node.pass(60_000, &[]);
    assert_eq!((node.early_ms(), node.findings.len()), (-MONTH, 1));
    node.members.expected.remove(&2);
    node.pass(500, &[]);
    assert_eq!((node.early_ms(), node.findings.len()), (0, 0));
}

#[test]
fn a_late_message_or_a_correction_of_all_clocks_raises_no_alarm() {
    let mut node = Node::among(3);
    node.pass(1000, &[0, 0]);
    node.pass(500, &[-600_000, -600_000]);
    node.pass(60_000, &[]);
    node.error_ms = MONTH;
    node.pass(2000, &[0, 0]);
    node.pass(60_000, &[MONTH, MONTH]);
    assert_eq!((node.early_ms(), node.log.len()), (MONTH, 0));
}

#[test]
fn a_clock_at_the_limit_is_logged_once() {
    let mut node = Node::among(3);
    for _ in 0..5 {
        node.pass(10_000, &[0, 60_100]);
        node.pass(10_000, &[0, 59_900]);
    }
    assert_eq!(node.log.len(), 1);
}

#[test]
fn a_minority_of_wrong_clocks_deletes_nothing_early_whichever_are_heard_first() {
    for seed in 0..2000 {
        let mut random = Random::new(seed);
        let count = 2 + random.below(8) as usize;
        let mut errors_ms = vec![0; count];
        for _ in 0..count / 2 {
            errors_ms[random.below(count as u64) as usize] = random.below(2 * MONTH as u64) as i64 - MONTH;
        }
        let mut node = Node::among(count as i32);
        node.error_ms = errors_ms[0];
        for heard in 1..=count {
            node.pass(500, &errors_ms[1..heard]);
            assert!(node.early_ms() <= 0, "seed {seed}");
        }
        assert!(node.early_ms() >= -MONTH, "seed {seed}");
    }
}

#[test]
fn a_single_node_trusts_a_jump_only_after_an_hour() {
    for (stopped_ms, jump_ms) in [(0, MONTH), (MONTH, 0)] {
        let mut node = Node::among(1);
        node.members.guards_own_clock = true;
        node.error_ms = stopped_ms;
        node.clocks.on_start(START_MS, node.now());
        node.pass(1000, &[]);
        node.error_ms += jump_ms;
        // The shards may look before the next poll.
        assert_eq!(node.early_ms(), 0);
        node.pass(3_590_000, &[]);
        assert_eq!(node.early_ms(), 0);
        node.pass(20_000, &[]);
        assert_eq!(node.early_ms(), MONTH);
    }
}
