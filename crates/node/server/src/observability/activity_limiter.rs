//! Summarizes storms of activity in the log. The limits are for each kind of event, and within it for each topic or group,
//! so that one group in a rebalance loop hides no other. A loop that goes on gets one line a minute.

use std::collections::BTreeMap;

use actor::cluster_event::{ClusterEvent, EventKind, Subject};

const PERIOD_US: u64 = 60_000_000;
const PER_SUBJECT_MAX: u64 = 10;
/// This also bounds the number of subjects.
const PER_KIND_MAX: u64 = 100;

#[derive(Debug, Default)]
pub struct ActivityLimiter {
    /// A period without a subject is that of the whole kind.
    periods: BTreeMap<(EventKind, Option<Subject>), Period>,
    next_due_us: Option<u64>,
}

#[derive(Debug, Default)]
struct Period {
    ends_us: u64,
    /// How many lines may still be written.
    allowance: u64,
    left_out: u64,
    last_left_out: String,
}

impl Period {
    fn admit(&mut self, text: &str) -> bool {
        if self.allowance == 0 {
            self.left_out += 1;
            text.clone_into(&mut self.last_left_out);
            return false;
        }
        self.allowance -= 1;
        true
    }
}

impl ActivityLimiter {
    pub fn may_log(&mut self, now_us: u64, event: &ClusterEvent) -> bool {
        let ends_us = now_us + PERIOD_US;
        self.next_due_us.get_or_insert(ends_us);
        let period = |allowance| Period { ends_us, allowance, ..Period::default() };
        let subject = event.subjects.first().map(|subject| (event.kind, Some(subject.clone())));
        if let Some(of_subject) = subject.as_ref().and_then(|key| self.periods.get_mut(key))
            && !of_subject.admit(&event.text)
        {
            return false;
        }
        if !self.periods.entry((event.kind, None)).or_insert_with(|| period(PER_KIND_MAX)).admit(&event.text)
        {
            return false;
        }
        if let Some(key) = subject {
            self.periods.entry(key).or_insert_with(|| period(PER_SUBJECT_MAX - 1));
        }
        true
    }

    pub fn next_due_us(&self) -> Option<u64> {
        self.next_due_us
    }

    /// Ends the periods that are over, and returns a summary for each that has left lines out.
    pub fn due(&mut self, now_us: u64) -> Vec<String> {
        let mut lines = Vec::new();
        if self.next_due_us.is_none_or(|due_us| now_us < due_us) {
            return lines;
        }
        let mut continued = 0;
        self.periods.retain(|(kind, subject), period| {
            if now_us < period.ends_us {
                return true;
            }
            let Period { left_out, last_left_out, .. } = std::mem::take(period);
            if left_out > 0 {
                let scope = if subject.is_some() { " with the same subject" } else { "" };
                let events = text::plural(left_out, "more event");
                lines.push(format!(
                    "{events} of the kind {}{scope} within 60 s. The last: {last_left_out}",
                    kind.name()
                ));
            }
            // While a subject's storm goes on, its next period has no allowance.
            period.ends_us = now_us.saturating_add(PERIOD_US);
            let goes_on = subject.is_some() && left_out >= PER_SUBJECT_MAX && continued < PER_KIND_MAX;
            continued += u64::from(goes_on);
            goes_on
        });
        self.next_due_us = self.periods.values().map(|period| period.ends_us).min();
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_US: u64 = 1_000_000;

    /// The log for events about these groups at these seconds.
    fn log(events: impl IntoIterator<Item = (u64, String)>) -> Vec<String> {
        let mut limiter = ActivityLimiter::default();
        let mut lines = Vec::new();
        for (second, group) in events {
            while let Some(due_us) = limiter.next_due_us().filter(|due_us| *due_us <= second * SECOND_US) {
                lines.extend(limiter.due(due_us));
            }
            let text = format!("{group} at {second}");
            let event = ClusterEvent::new(EventKind::MemberLeft, text, vec![Subject::Group(group)]);
            if limiter.may_log(second * SECOND_US, &event) {
                lines.push(event.text);
            }
            assert!(limiter.periods.len() as u64 <= 3 * PER_KIND_MAX + 1);
        }
        while let Some(due_us) = limiter.next_due_us() {
            lines.extend(limiter.due(due_us));
        }
        assert!(limiter.periods.is_empty());
        lines
    }

    #[test]
    fn a_loop_gets_one_line_a_minute_and_hides_no_other_group() {
        let looping = (0..600).map(|second| (second, "loop".to_owned()));
        let lines = log(looping.chain([(599, "other".to_owned()), (900, "loop".to_owned())]));
        assert_eq!(lines.len(), 10 + 10 + 2, "{lines:#?}");
        assert_eq!(
            lines[10],
            "50 more events of the kind member_left with the same subject within 60 s. The last: loop at 59"
        );
        assert_eq!((&*lines[19], &*lines[21]), ("other at 599", "loop at 900"));
    }

    #[test]
    fn every_event_is_written_or_counted() {
        let mut random = platform::Random::new(1);
        for groups in [1, 30, 60_000] {
            let mut pick = || u16::from_le_bytes([random.bytes16()[0], random.bytes16()[0]]) % groups;
            let lines = log((0..30_000).map(|index| (index / 100, format!("g{}", pick()))));
            let count = |line: &String| line.split(' ').next().unwrap().parse().unwrap_or(1);
            assert_eq!(lines.iter().map(count).sum::<u64>(), 30_000);
            assert!(lines.len() <= 1000, "{}", lines.len());
        }
    }
}
