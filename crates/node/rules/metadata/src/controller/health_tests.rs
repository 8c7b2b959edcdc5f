//! The controller's verdicts on the health of brokers. Broker 1 is on its own node.

use super::health::{Health, HealthChange, ProbeState, Sickness};
use super::{HealthReport, ProbeCounts};

const TIMEOUT_MS: i64 = 1000;

/// What a broker does at a time: `None` for silence.
type Behaviour = fn(i32, i64) -> Option<HealthReport>;

fn delayed(delay_ms: i64) -> Option<HealthReport> {
    Some(HealthReport { delay_ms, ..HealthReport::default() })
}

/// A stall that began at 5 s.
fn stalled(now_ms: i64) -> Option<HealthReport> {
    let delay_ms = (now_ms - 5000).max(0);
    let stall_ms = if delay_ms >= 1500 { delay_ms } else { 0 };
    Some(HealthReport { delay_ms, stall_ms, ..HealthReport::default() })
}

fn silent_from(from_ms: i64, now_ms: i64) -> Option<HealthReport> {
    if now_ms > from_ms { None } else { delayed(1) }
}

/// The report of one of three brokers, while the links of broker 2 lose so many probes.
fn lossy(id: i32, lost: u8) -> Option<HealthReport> {
    let counts = |peer| {
        let lost = if id == 2 || peer == 2 { lost } else { 0 };
        ProbeCounts { prompt: 200 - lost, delayed: 0, lost }
    };
    let losses = (1..=3).filter(|peer| *peer != id).map(|peer| ((peer, 7), counts(peer))).collect();
    Some(HealthReport { losses: Some(losses), ..HealthReport::default() })
}

struct Run {
    health: Health,
    now_ms: i64,
    brokers: i32,
    probe: ProbeState,
    demotions: Vec<(i64, i32, Sickness)>,
    probations_ms: Vec<i64>,
}

impl Run {
    fn new(brokers: i32) -> Run {
        let probe = ProbeState::UnansweredFor(5000);
        let health = Health::new(TIMEOUT_MS, 9000);
        Run { health, now_ms: 0, brokers, probe, demotions: Vec::new(), probations_ms: Vec::new() }
    }

    fn until(mut self, end_ms: i64, behaviour: Behaviour) -> Run {
        while self.now_ms < end_ms {
            self.now_ms += 100;
            for id in (1..=self.brokers).filter(|_| self.now_ms % 200 == 0) {
                if let Some(report) = behaviour(id, self.now_ms) {
                    self.health.on_report((id, 7), report, self.now_ms);
                }
            }
            self.health.judge_links(&Vec::from_iter((1..=self.brokers).map(|id| (id, 7))), self.now_ms);
            self.health.judge(1, self.now_ms, |_| self.probe);
            for change in self.health.take_changes() {
                match change {
                    HealthChange::Demoted { broker, .. } => {
                        self.demotions.push((self.now_ms, broker, self.health.demotion(broker).unwrap()));
                    }
                    HealthChange::Recovered { probation_ms, .. } => self.probations_ms.push(probation_ms),
                    HealthChange::SuspicionEnded => {}
                }
            }
        }
        self
    }
}

#[test]
fn only_a_broker_that_stands_out_is_demoted() {
    use Sickness::{Silent, Slow, Stalled};
    type Row = (&'static str, i32, Behaviour, &'static [(i64, i32, Sickness)]);
    let rows: &[Row] = &[
        ("healthy", 3, |_, _| delayed(40), &[]),
        (
            "silent",
            3,
            |id, now| if id == 2 { silent_from(5000, now) } else { delayed(1) },
            &[(6000, 2, Silent)],
        ),
        ("two are silent", 5, |id, now| if id > 3 { silent_from(5000, now) } else { delayed(1) }, &[]),
        (
            "the second waits for a session after the first",
            5,
            |id, now| silent_from([i64::MAX, i64::MAX, i64::MAX, 5000, 7000][id as usize - 1], now),
            &[(6000, 4, Silent), (15_000, 5, Silent)],
        ),
        (
            "silent under load",
            3,
            |id, now| if id == 2 { silent_from(5000, now) } else { delayed(600) },
            &[(7400, 2, Silent)],
        ),
        ("stalled", 3, |id, now| if id == 2 { stalled(now) } else { delayed(1) }, &[(6600, 2, Stalled)]),
        ("all are stalled", 3, |_, now| stalled(now), &[]),
        ("most are stalled", 3, |id, now| if id > 1 { stalled(now) } else { delayed(1) }, &[]),
        (
            "two of five are stalled",
            5,
            |id, now| if id > 3 { stalled(now) } else { delayed(1) },
            &[(14_000, 4, Stalled), (14_000, 5, Stalled)],
        ),
        ("slow", 3, |id, _| delayed(if id == 2 { 1000 } else { 10 }), &[(30_200, 2, Slow)]),
        ("slow but quick enough", 3, |id, _| delayed(if id == 2 { 90 } else { 1 }), &[]),
        ("all are slow", 3, |id, _| delayed(if id == 2 { 400 } else { 150 }), &[]),
        ("slow with one peer", 2, |id, _| delayed(if id == 2 { 1000 } else { 10 }), &[]),
    ];
    for (name, brokers, behaviour, expected) in rows {
        assert_eq!(Run::new(*brokers).until(40_000, *behaviour).demotions, *expected, "{name}");
    }
}

#[test]
fn silence_needs_an_unanswered_probe_or_twice_the_time() {
    for (probe, expected) in [(ProbeState::UnansweredFor(0), None), (ProbeState::Impossible, Some(7000))] {
        let run = Run { probe, ..Run::new(3) };
        let run = run.until(13_000, |id, now| if id == 2 { silent_from(5000, now) } else { delayed(1) });
        assert_eq!(run.demotions.first().map(|(at, ..)| *at), expected, "{probe:?}");
    }
}

#[test]
fn the_controllers_own_pause_is_no_silence() {
    let mut run = Run::new(2).until(5000, |_, _| delayed(1));
    run.now_ms += 3000;
    run.health.on_own_delay(0, 3000, run.now_ms);
    assert_eq!(run.until(9000, |id, _| delayed(1).filter(|_| id == 1)).demotions, []);
}

#[test]
fn each_relapse_doubles_the_probation() {
    let flapping: Behaviour = |id, now| delayed(1).filter(|_| id != 2 || now % 10_000 < 8000);
    let run = Run::new(3).until(70_000, flapping);
    assert_eq!(run.probations_ms, [30_000, 60_000, 120_000, 240_000, 480_000, 600_000, 600_000]);
    let run = run.until(669_000, |_, _| delayed(1));
    assert!(run.health.held_back().contains(&2));
    assert!(run.until(670_000, |_, _| delayed(1)).health.held_back().is_empty());
}

#[test]
fn a_timeout_of_zero_turns_it_off() {
    let run = Run { health: Health::new(0, 9000), ..Run::new(3) };
    assert_eq!(run.until(40_000, |id, now| if id == 2 { stalled(now) } else { delayed(1) }).demotions, []);
}

#[test]
fn silence_counts_from_the_delayed_response_to_a_heartbeat() {
    let behaviour: Behaviour = |id, now| if id == 2 { silent_from(5000, now) } else { delayed(1) };
    for (has_report, expected) in [(true, &[(9000, 2, Sickness::Silent)][..]), (false, &[])] {
        let mut run = Run::new(3).until(5000, behaviour);
        if !has_report {
            run.health.expect_nothing(2);
        }
        run.health.on_response_delayed(2);
        run = run.until(8000, behaviour);
        run.health.on_response_sent(2, 8000);
        assert_eq!(run.until(12_000, behaviour).demotions, expected);
    }
}

#[test]
fn a_lossy_broker_stays_demoted_until_its_links_are_repaired() {
    use Sickness::{Lossy, Stalled};
    let run = Run::new(3).until(3000, |id, _| lossy(id, 15));
    let run = run.until(4000, |id, _| lossy(id, 16));
    let run = run.until(6400, |id, _| lossy(id, 3).filter(|_| id != 2));
    assert_eq!(run.demotions, [(3200, 2, Lossy)], "neither less loss nor late heartbeats change anything");
    let stall = |id, _| Some(HealthReport { stall_ms: if id == 2 { 2000 } else { 0 }, ..lossy(id, 3)? });
    let run = run.until(7000, stall).until(20_000, |id, _| lossy(id, 3));
    assert_eq!(run.demotions[1..], [(6600, 2, Stalled), (7200, 2, Lossy)]);
    assert_eq!(run.probations_ms, []);
    let run = run.until(21_000, |id, _| lossy(id, 2));
    assert_eq!((run.health.demotion(2), &run.probations_ms[..]), (None, &[30_000][..]));
}

#[test]
fn no_broker_is_demoted_for_loss_while_another_is_silent() {
    let run = Run { probe: ProbeState::UnansweredFor(0), ..Run::new(3) }.until(1000, |id, _| lossy(id, 0));
    let run = run.until(2000, |id, _| lossy(id, 0).filter(|_| id != 3));
    let run = run.until(5000, |id, _| lossy(id, 50).filter(|_| id != 3));
    assert_eq!(run.demotions, []);
    assert_eq!(run.until(6000, |id, _| lossy(id, 50)).demotions, [(5200, 2, Sickness::Lossy)]);
}
