//! The events about what retention has deleted. The leader of a partition reports them. Segments of many partitions
//! expire together, so the deletions of a moment become one event for each topic and rule.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use actor::cluster_event::{EventKind, Subject, examples, list_examples};
use protocol::Str;
use text::plural;
use types::Offset;

use super::{Logs, OpenLogs};
use crate::partitions::Slot;
use crate::runtime::{Timer, Turn};
use crate::subsystems::findings::date;

const WINDOW_MS: i64 = 500;
/// Only the topics that have lost the most get an event of their own. A mistaken retention is likely among them.
const TOPICS_MAX: usize = 10;
/// The start of 2001. A timestamp in seconds reads as January 1970.
const PLAUSIBLE_TIMESTAMP_MS_MIN: i64 = 978_307_200_000;

/// The deleted offsets of some partitions of one topic.
#[derive(Default)]
pub(crate) struct DeletedOffsets(BTreeMap<i32, Range<Offset>>);

impl DeletedOffsets {
    pub fn add(&mut self, partition: i32, offsets: Range<Offset>) {
        let end = offsets.end;
        self.0.entry(partition).or_insert(offsets).end = end;
    }

    fn count(&self) -> i64 {
        self.0.values().fold(0, |sum, offsets| sum.saturating_add(offsets.end.0 - offsets.start.0))
    }

    /// Such as `5 offsets in 1 partition: orders-0 (0 to 4)`.
    pub fn describe(&self, topic: &str) -> String {
        let all: Vec<_> = self.0.iter().collect();
        let shown = examples(&all).iter().map(|(index, offsets)| {
            format!("{topic}-{index} ({} to {})", offsets.start, offsets.end.plus(-1))
        });
        let list = list_examples(shown, all.len());
        format!("{} in {}: {list}", plural(self.count(), "offset"), plural(all.len(), "partition"))
    }
}

/// With the limit that was in force.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rule {
    Size(i64),
    Time(i64),
}

#[derive(Default)]
struct Deletion {
    offsets: DeletedOffsets,
    /// The largest timestamp of the records, if they were deleted by time.
    newest_ms: Option<i64>,
}

impl Deletion {
    fn describe(&self, topic: &str) -> String {
        let mut text = self.offsets.describe(topic);
        let Some(newest_ms) = self.newest_ms else { return text };
        text += &format!(". The newest record was of {}", date(newest_ms));
        if newest_ms < PLAUSIBLE_TIMESTAMP_MS_MIN {
            text += ", so its producer probably sends timestamps in seconds. Send milliseconds, or set \
                     message.timestamp.type=LogAppendTime";
        }
        text
    }
}

#[derive(Default)]
pub(super) struct RetentionEvents(BTreeMap<(Str, Rule), Deletion>);

impl RetentionEvents {
    fn report(self, turn: &mut actor::turn::Turn<'_>) {
        let mut all: Vec<_> = self.0.into_iter().collect();
        all.sort_by_cached_key(|(_, deletion)| Reverse(deletion.offsets.count()));
        let others = all.split_off(all.len().min(TOPICS_MAX));
        for ((topic, rule), deletion) in all {
            let rule = match rule {
                Rule::Size(bytes) => format!("size (retention.bytes={bytes})"),
                Rule::Time(ms) => format!("time (retention.ms={ms})"),
            };
            let text = format!("retention by {rule} deleted {}", deletion.describe(&topic));
            turn.report_about(
                vec![Subject::topic(&topic), Subject::TopicConfigs(topic.to_string())],
                EventKind::RetentionDeleted,
                text,
            );
        }
        if !others.is_empty() {
            let count = others.iter().fold(0, |sum: i64, (_, it)| sum.saturating_add(it.offsets.count()));
            let partitions: usize = others.iter().map(|(_, it)| it.offsets.0.len()).sum();
            let text = format!(
                "retention also deleted {} in {} of other topics. The logger kafka.server names each at INFO",
                plural(count, "offset"),
                plural(partitions, "partition")
            );
            turn.report(EventKind::RetentionDeleted, text);
        }
    }
}

impl OpenLogs<'_> {
    /// Notes that retention has moved the log start offset from `before`: by size up to `after_size`, and by time beyond.
    /// `newest_ms` is the largest timestamp of the latter records.
    pub fn note_retention(
        &mut self,
        turn: &mut Turn,
        slot: Slot,
        before: Offset,
        after_size: Offset,
        newest_ms: Option<i64>,
    ) {
        let Some(partition) = self.partitions.at(slot).filter(|partition| partition.replica.is_leader())
        else {
            return;
        };
        let log = &partition.log.stored;
        let by_size = (Rule::Size(log.config().retention_bytes), before..after_size, None);
        let by_time = (Rule::Time(log.config().retention_ms), after_size..log.start_offset(), newest_ms);
        for (rule, offsets, newest_ms) in [by_size, by_time] {
            if !offsets.is_empty() {
                let of_topic =
                    self.logs.retention_events.0.entry((partition.topic.clone(), rule)).or_default();
                of_topic.offsets.add(partition.id.partition, offsets);
                of_topic.newest_ms = of_topic.newest_ms.max(newest_ms);
                turn.timers.set_if_unset(Timer::RetentionEvents, turn.after_ms(WINDOW_MS));
            }
        }
    }
}

impl Logs {
    pub fn report_retention(&mut self, turn: &mut Turn) {
        std::mem::take(&mut self.retention_events).report(turn);
    }
}

#[cfg(test)]
mod tests {
    use actor::event::Effect;

    use super::*;

    #[test]
    fn a_date_before_2001_points_to_timestamps_in_seconds() {
        let text = |ms| Deletion { newest_ms: Some(ms), ..Deletion::default() }.describe("t");
        assert!(text(1_700_000_000_000).ends_with("was of 2023-11-14 22:13:20 UTC"));
        assert!(text(1_700_000_000).contains("was of 1970-01-20 16:13:20 UTC, so its producer probably"));
    }

    #[test]
    fn ten_thousand_partitions_make_a_few_events_with_the_largest_first() {
        let mut events = RetentionEvents::default();
        for topic in 0..1000 {
            let offsets =
                &mut events.0.entry((format!("t{topic}").into(), Rule::Time(7))).or_default().offsets;
            for partition in 0..10 {
                offsets.add(partition, Offset(5)..Offset(6));
                if topic == 500 {
                    offsets.add(partition, Offset(6)..Offset(105));
                }
            }
        }
        let mut effects = Vec::new();
        events.report(&mut actor::turn::Turn { now: Default::default(), effects: &mut effects });
        let text = |effect| if let Effect::ClusterEvent(event) = effect { event.text } else { String::new() };
        let texts: Vec<String> = effects.into_iter().map(text).collect();
        assert_eq!(texts.len(), TOPICS_MAX + 1);
        assert_eq!(
            texts[0],
            "retention by time (retention.ms=7) deleted 1000 offsets in 10 partitions: t500-0 (5 to 104), \
             t500-1 (5 to 104), t500-2 (5 to 104) and 7 more"
        );
        assert!(texts[TOPICS_MAX].starts_with("retention also deleted 9900 offsets in 9900 partitions"));
    }
}
