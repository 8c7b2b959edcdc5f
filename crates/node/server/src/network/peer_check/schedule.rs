//! When to check which listener, and which failures are certain. A node makes one routine attempt in each period, however
//! large the cluster is. After a change of a listener or of credentials it checks at once.

use std::net::SocketAddr;

use actor::event::PeerListener;

use super::attempt::{Failure, Step};

const ROUTINE_MS: u64 = 30_000;
/// Gives a change the time to reach the other nodes.
const AFTER_CHANGE_MS: u64 = 1000;
/// A controller that has just started refuses a new user until it has caught up, so one refusal proves nothing.
const REFUSALS_MIN: u32 = 3;
const AFTER_REFUSAL_MS: u64 = 3000;
/// These take longer than it takes to fence a broker that has died, or to elect another controller.
const NETWORK_FAILURES_MIN: u32 = 4;
const AFTER_NETWORK_FAILURE_MS: u64 = 10_000;

#[derive(Default)]
pub struct Schedule {
    targets: Vec<Target>,
    routine_due_ms: u64,
}

pub struct Target {
    pub listener: PeerListener,
    /// Where the latest successful attempt has led.
    pub reached: Option<SocketAddr>,
    /// The time of an attempt outside the routine.
    due_ms: Option<u64>,
    checked_ms: u64,
    failure: Option<Failure>,
    /// How many attempts in a row have failed at the step of `failure`.
    failures: u32,
}

impl Target {
    pub fn is_routine(&self) -> bool {
        self.due_ms.is_none()
    }

    fn certain_failure(&self) -> Option<&Failure> {
        let failure = self.failure.as_ref()?;
        let needed = if failure.step == Step::Network { NETWORK_FAILURES_MIN } else { REFUSALS_MIN };
        (self.failures >= needed).then_some(failure)
    }

    /// `is_connected` says whether an older connection to `reached` is still open.
    pub fn record(&mut self, result: Result<SocketAddr, Failure>, is_connected: bool, now_ms: u64) {
        let before = self.failure.take().map(|failure| failure.step);
        self.checked_ms = now_ms;
        self.due_ms = None;
        let failure = match result {
            Ok(address) => return self.reached = Some(address),
            Err(failure) => failure,
        };
        // Other findings report a node that is down or cut off.
        if failure.step == Step::Network && !(self.listener.is_running && is_connected) {
            // The routine could take long to show again that a refusal lasts.
            self.due_ms = before.map(|_| now_ms + AFTER_REFUSAL_MS);
            return;
        }
        self.failures = if before == Some(failure.step) { self.failures.saturating_add(1) } else { 1 };
        let retry_ms =
            if failure.step == Step::Network { AFTER_NETWORK_FAILURE_MS } else { AFTER_REFUSAL_MS };
        self.failure = Some(failure);
        self.due_ms = Some(now_ms + if self.certain_failure().is_some() { ROUTINE_MS } else { retry_ms });
    }
}

impl Schedule {
    pub fn set_listeners(&mut self, listeners: Vec<PeerListener>, now_ms: u64) {
        let mut old = std::mem::take(&mut self.targets);
        for listener in listeners {
            let is_same = |target: &Target| {
                target.listener.address == listener.address && target.listener.epoch == listener.epoch
            };
            let target = match old.iter().position(is_same) {
                Some(index) => Target { listener, ..old.swap_remove(index) },
                None => {
                    let due_ms = Some(now_ms + AFTER_CHANGE_MS);
                    Target { listener, reached: None, due_ms, checked_ms: 0, failure: None, failures: 0 }
                }
            };
            self.targets.push(target);
        }
        // The node that has restarted may also be a controller with new settings.
        for target in self.targets.iter_mut().filter(|target| target.certain_failure().is_some()) {
            target.due_ms = target.due_ms.min(Some(now_ms + AFTER_CHANGE_MS));
        }
    }

    pub fn on_credentials_changed(&mut self, now_ms: u64) {
        for target in &mut self.targets {
            // Many changes in a row cause only one attempt in each few seconds.
            let soon_ms = (now_ms + AFTER_CHANGE_MS).max(target.checked_ms + AFTER_REFUSAL_MS);
            target.due_ms = Some(target.due_ms.map_or(soon_ms, |due_ms| due_ms.min(soon_ms)));
        }
    }

    pub fn next_due_ms(&self) -> Option<u64> {
        self.targets.iter().map(|target| target.due_ms.unwrap_or(self.routine_due_ms)).min()
    }

    /// The caller must `record` the result of an attempt.
    pub fn take_due(&mut self, now_ms: u64) -> Option<&mut Target> {
        let routine_due_ms = self.routine_due_ms;
        let due_ms = |target: &Target| target.due_ms.unwrap_or(routine_due_ms);
        let target = self.targets.iter_mut().min_by_key(|target| (due_ms(target), target.checked_ms))?;
        if due_ms(target) > now_ms {
            return None;
        }
        if target.is_routine() || routine_due_ms == 0 {
            self.routine_due_ms = now_ms + ROUTINE_MS;
        }
        Some(target)
    }

    pub fn certain_failures(&self) -> Vec<(&PeerListener, &Failure)> {
        let failures = self.targets.iter().filter_map(|one| Some((&one.listener, one.certain_failure()?)));
        failures.collect()
    }
}

#[cfg(test)]
mod tests {
    use actor::event::Address;

    use super::*;

    fn brokers(count: u16) -> Schedule {
        let broker = |id: u16| PeerListener {
            is_controller: false,
            node: id.into(),
            address: Address::new("host", id),
            epoch: 1,
            is_running: true,
        };
        let mut schedule = Schedule::default();
        schedule.set_listeners((0..count).map(broker).collect(), 0);
        schedule
    }

    /// Makes the attempts that are due in these seconds. Returns their number.
    fn run(
        schedule: &mut Schedule,
        seconds: std::ops::Range<u64>,
        step: Option<Step>,
        is_connected: bool,
    ) -> usize {
        let mut attempts = 0;
        for now_ms in seconds.map(|second| second * 1000) {
            while let Some(target) = schedule.take_due(now_ms) {
                let result = step.map_or(Ok(([127, 0, 0, 1], 1).into()), |step| Err(step.failure("")));
                target.record(result, is_connected, now_ms);
                attempts += 1;
            }
        }
        attempts
    }

    #[test]
    fn the_routine_does_not_grow_with_the_cluster_and_reaches_every_node() {
        for count in [1, 2, 50] {
            let mut schedule = brokers(count);
            assert_eq!(run(&mut schedule, 0..10, None, true), usize::from(count));
            assert_eq!(run(&mut schedule, 10..3610, None, true), 120);
            assert!(schedule.targets.iter().all(|target| target.checked_ms > 2_000_000));
        }
    }

    #[test]
    fn only_a_lasting_failure_of_a_running_node_is_certain() {
        for (step, is_connected, seconds, expected) in [
            (Step::Login, true, 5, 0),
            (Step::Login, true, 8, 2),
            (Step::Tls, false, 8, 2),
            (Step::Network, true, 25, 0),
            (Step::Network, true, 35, 2),
            (Step::Network, false, 3600, 0),
        ] {
            let mut schedule = brokers(2);
            run(&mut schedule, 0..10, None, true);
            schedule.on_credentials_changed(10_000);
            let end = 10 + seconds;
            run(&mut schedule, 10..end, Some(step), is_connected);
            assert_eq!(schedule.certain_failures().len(), expected, "{step:?} for {seconds} s");
            schedule.on_credentials_changed(end * 1000);
            run(&mut schedule, end..end + 4, None, true);
            assert!(schedule.certain_failures().is_empty());
        }
    }

    #[test]
    fn a_node_that_refuses_is_not_flooded() {
        assert_eq!(run(&mut brokers(1), 0..3600, Some(Step::Login), true), 122);
    }

    #[test]
    fn random_short_failures_are_never_certain() {
        for seed in 0..100 {
            let mut random = platform::Random::new(seed);
            let mut schedule = brokers(3);
            let mut second = 0;
            for _ in 0..20 {
                schedule.on_credentials_changed(second * 1000);
                let step = [Step::Tls, Step::Login, Step::Network][random.below(3) as usize];
                let end = second + random.below(if step == Step::Network { 25 } else { 6 });
                run(&mut schedule, second..end, Some(step), true);
                assert!(schedule.certain_failures().is_empty(), "seed {seed}");
                second = end + 11 + random.below(60);
                run(&mut schedule, end..second, None, true);
            }
        }
    }
}
