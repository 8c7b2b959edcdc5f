//! Rate-limits repeated log lines, because clients could trigger thousands of them. Two lines count as similar if they
//! differ only in words that contain digits (offsets, ports, partitions). In each period of ten seconds, an identical
//! line is written only once, and only a few similar lines are written. At the end of the period, a summary line
//! reports how many were suppressed. An event may repeat a line, because the time of each occurrence matters.

use std::collections::BTreeMap;

use actor::event::Level;

const PERIOD_US: u64 = 10_000_000;
/// The maximum number of similar log lines about this node per period. Several are allowed, because each may report a
/// different problem.
pub const SIMILAR_MAX: usize = 10;
/// The maximum number of similar log lines about clients per period. One example is enough.
pub const SIMILAR_OF_CLIENTS_MAX: usize = 1;
/// The maximum number of groups of similar log lines to track. Beyond that, new kinds of line share one overflow group.
const GROUPS_MAX: usize = 200;

/// A group of similar log lines: those written in the current rate-limiting period, and a count of those suppressed.
#[derive(Debug)]
struct Group {
    level: Level,
    ends_us: u64,
    written: Vec<String>,
    left_out: u64,
}

impl Group {
    /// Notes the line as written if the group has fewer than `max` lines, and otherwise as left out.
    fn admit(&mut self, text: &str, max: usize) -> bool {
        if self.written.len() >= max {
            self.left_out += 1;
            return false;
        }
        self.written.push(text.to_owned());
        true
    }
}

#[derive(Debug, Default)]
pub struct LogLimiter {
    groups: BTreeMap<String, Group>,
}

impl LogLimiter {
    /// Whether this line may be written now. At most `max` similar lines are written in a period, and each only once.
    pub fn may_log(&mut self, now_us: u64, level: Level, text: &str, max: usize) -> bool {
        let group = self.group(now_us, level, text);
        let is_repeated = group.written.iter().any(|written| written == text);
        group.admit(text, if is_repeated { 0 } else { max })
    }

    /// Whether the line of an event may be written now. It may be the same as an earlier one.
    pub fn may_log_event(&mut self, now_us: u64, level: Level, text: &str) -> bool {
        self.group(now_us, level, text).admit(text, SIMILAR_MAX)
    }

    fn group(&mut self, now_us: u64, level: Level, text: &str) -> &mut Group {
        let mut key = group_of(text);
        if self.groups.len() >= GROUPS_MAX && !self.groups.contains_key(&key) {
            key.clear();
        }
        let new_group = || Group { level, ends_us: now_us + PERIOD_US, written: Vec::new(), left_out: 0 };
        self.groups.entry(key).or_insert_with(new_group)
    }

    /// The earliest time at which a rate-limiting period ends, after which `due` may have suppressed lines to report.
    pub fn next_due_us(&self) -> Option<u64> {
        self.groups.values().map(|group| group.ends_us).min()
    }

    /// Closes the periods that have expired. For each period in which lines were suppressed, returns a summary with the
    /// number of suppressed lines and the text of the last line that was written.
    pub fn due(&mut self, now_us: u64) -> Vec<(Level, String)> {
        let mut lines = Vec::new();
        self.groups.retain(|_, group| {
            let is_over = group.ends_us <= now_us;
            if let Some(last) = group.written.last().filter(|_| is_over && group.left_out > 0) {
                let subject = if group.left_out == 1 { "line was" } else { "lines were" };
                lines.push((
                    group.level,
                    format!("{} similar {subject} left out in 10 s: {last}", group.left_out),
                ));
            }
            !is_over
        });
        lines
    }
}

/// The key by which similar log lines are grouped: the line's text without any word that contains a digit.
fn group_of(text: &str) -> String {
    let words = text.split(' ').filter(|word| !word.bytes().any(|byte| byte.is_ascii_digit()));
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feeds the lines to a limiter within a single period. Returns how many of them were written, and the summary
    /// lines that follow at the end of the period.
    fn lines(lines: impl IntoIterator<Item = String>) -> (usize, Vec<String>) {
        let mut limiter = LogLimiter::default();
        let written =
            lines.into_iter().filter(|line| limiter.may_log(5, Level::Warning, line, SIMILAR_MAX)).count();
        assert!(limiter.due(5).is_empty());
        let due = limiter.due(5 + PERIOD_US).into_iter().map(|(_, text)| text).collect();
        assert_eq!((limiter.next_due_us(), limiter.groups.len()), (None, 0));
        (written, due)
    }

    #[test]
    fn the_same_line_is_written_once_and_counted() {
        let left_out =
            |count: u64, line: &str| vec![format!("{count} similar lines were left out in 10 s: {line}")];
        assert_eq!(lines(["a".to_owned()]), (1, vec![]));
        assert_eq!(lines((0..1000).map(|_| "t-0 is full".into())), (1, left_out(999, "t-0 is full")));
        // Similar lines are written up to the limit.
        assert_eq!(lines((0..10).map(|at| format!("disk {at} has failed"))), (10, vec![]));
        let (written, due) = lines((0..1000).map(|at| format!("10.0.0.1:{at}: closed: nonsense")));
        assert_eq!((written, due), (10, left_out(990, "10.0.0.1:9: closed: nonsense")));
        let mut limiter = LogLimiter::default();
        assert!(limiter.may_log(0, Level::Warning, "10.0.0.1:1: refused", SIMILAR_OF_CLIENTS_MAX));
        assert!(!limiter.may_log(0, Level::Warning, "10.0.0.2:2: refused", SIMILAR_OF_CLIENTS_MAX));
    }

    #[test]
    fn an_event_that_repeats_is_written_at_once_up_to_the_limit() {
        let mut limiter = LogLimiter::default();
        let text = "broker 2 is unfenced";
        for _ in 0..SIMILAR_MAX {
            assert!(limiter.may_log_event(0, Level::Warning, text));
        }
        assert!(!limiter.may_log_event(0, Level::Warning, text));
        let summary = format!("1 similar line was left out in 10 s: {text}");
        assert_eq!(limiter.due(PERIOD_US), [(Level::Warning, summary)]);
    }

    #[test]
    fn the_number_of_groups_is_bounded() {
        let name = |at: u32| ["a", "b", "c", "d"].iter().cycle().skip(at as usize % 4).take(at as usize / 4);
        let names = (4..2000).map(|at| format!("{} is nonsense", name(at).copied().collect::<String>()));
        let (written, due) = lines(names);
        assert!(written <= GROUPS_MAX + SIMILAR_MAX, "{written}");
        assert_eq!(due.len(), 1);
    }

    #[test]
    fn a_new_period_begins_with_the_next_line() {
        let mut limiter = LogLimiter::default();
        assert!(limiter.may_log(0, Level::Error, "a", SIMILAR_MAX));
        assert!(!limiter.may_log(PERIOD_US - 1, Level::Error, "a", SIMILAR_MAX));
        assert_eq!(limiter.next_due_us(), Some(PERIOD_US));
        assert_eq!(limiter.due(PERIOD_US).len(), 1);
        assert!(limiter.may_log(PERIOD_US, Level::Error, "a", SIMILAR_MAX));
    }
}
