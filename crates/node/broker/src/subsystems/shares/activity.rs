//! Describes who holds the records of a group's queues, as one JSON object for each partition.

use std::fmt::Write;

use actor::authorizer::{Access, Operation, Resource};
use protocol::Str;
use share_partition::{Holder, SharePartition, SlowestKey};

use super::Shares;
use super::queue::Queue;
use crate::partitions::Partitions;

/// No further holder is listed in a value of this size, because a string has at most 32,767 bytes.
const VALUE_BYTES_MAX: usize = 30_000;

impl Shares {
    /// Leaves out the topics that the client may not describe.
    pub fn describe_queues(
        &self,
        partitions: &Partitions,
        group: &Str,
        access: &Access<'_>,
        now_us: u64,
    ) -> Vec<String> {
        let values = self.queues.iter().filter(|queue| queue.group == *group).filter_map(|queue| {
            let (topic, records) = (&partitions.get(&queue.id)?.topic, queue.records.as_ref()?);
            let is_visible = access.allows(Operation::Describe, Resource::Topic(topic));
            is_visible.then(|| describe(topic, queue, records, now_us))
        });
        values.collect()
    }
}

fn describe(topic: &str, queue: &Queue, records: &SharePartition, now_us: u64) -> String {
    let (sizes, redelivered) = (records.sizes(), records.redelivery_count());
    let mut text = format!(
        r#"{{"topic":"{topic}","partition":{},"acquired":{},"delayed":{},"redelivered":{redelivered},"#,
        queue.id.partition, sizes.acquired, sizes.delayed
    );
    // The key itself is part of a record, which the client may not be allowed to read.
    if let Some(SlowestKey { offset, waiting, delays_others }) = records.slowest_key() {
        _ = write!(
            text,
            r#""slowest_key":{{"offset":{offset},"waiting":{waiting},"delays_others":{delays_others}}},"#
        );
    }
    if let Some((_, reason)) = queue.dead_letter_failure(now_us) {
        _ = write!(text, r#""dead_letter_failure":"{}","#, escaped(reason));
    }
    text += r#""holders":["#;
    for (index, Holder { member, acquired, redelivered }) in records.holders().iter().enumerate() {
        if text.len() > VALUE_BYTES_MAX {
            break;
        }
        let comma = if index == 0 { "" } else { "," };
        let member = escaped(member);
        _ = write!(
            text,
            r#"{comma}{{"member":"{member}","acquired":{acquired},"redelivered":{redelivered}}}"#
        );
    }
    text + "]}"
}

/// The content of a JSON string.
fn escaped(text: &str) -> String {
    let mut out = String::new();
    for character in text.chars() {
        match character {
            '"' | '\\' | ..' ' => _ = write!(out, "\\u{:04x}", u32::from(character)),
            _ => out.push(character),
        }
    }
    out
}
