//! Invariant: a record's timestamp never changes. With `message.timestamp.type=CreateTime`, it is the timestamp that
//! the producer set. With LogAppendTime, all records of a batch have the timestamp that was returned to the producer,
//! and every reader sees that same value. A lookup by timestamp returns the first matching record in the log.

use records::Batch;
use types::TopicIdPartition;

use crate::content;
use crate::model::{Model, Sent};

/// A timestamp and an offset in an answer to ListOffsets; `None` if the node found no record.
pub type Found = Option<(i64, i64)>;

/// Checks the timestamp that a node returned to the producer when it acknowledged a batch.
pub fn acknowledged(model: &mut Model, number: u32, told: i64) {
    let sent = &model.sent[number as usize];
    match sent.settings.append_time {
        true => appended_at(model, number, told, "acknowledgement"),
        // Even with CreateTime, the response to a retry contains a timestamp: the largest one in the batch.
        false if told != -1 && Some(told) != content::timestamps(sent).max() => {
            model.violation(format!(
                "batch {number} keeps its timestamps, but was told the append time {told}"
            ));
        }
        false => {}
    }
}

/// Checks the append time of a batch that was read.
pub fn read(model: &mut Model, number: u32, batch: &Batch<'_>, source: &str) {
    // skip the check in a cluster whose disks can lose records, because a batch may be appended a second time there
    let is_stable = !model.is_cluster || model.is_lossless;
    if is_stable && model.sent[number as usize].settings.append_time {
        appended_at(model, number, batch.max_timestamp(), source);
    }
}

fn appended_at(model: &mut Model, number: u32, time: i64, source: &str) {
    let known = *model.sent[number as usize].append_time.get_or_insert(time);
    if known != time {
        model.violation(format!(
            "{source}: batch {number} has the append time {time}, but {known} was told before"
        ));
    }
}

/// The timestamp and offset of each record in a batch. Empty if the topic uses LogAppendTime and the batch's append
/// time is not known.
fn records(sent: &Sent, base: i64) -> impl Iterator<Item = (i64, i64)> {
    let is_known = !sent.settings.append_time || sent.append_time.is_some();
    let append_time = sent.append_time.filter(|_| sent.settings.append_time);
    let times = content::timestamps(sent).map(move |own| append_time.unwrap_or(own));
    times.take(if is_known { usize::MAX } else { 0 }).zip(base..)
}

/// The time of the record at this offset, if the record is known.
fn time_at(model: &Model, partition: &TopicIdPartition, offset: i64) -> Option<i64> {
    let (base, number) = model.logs.get(partition)?.batches.range(..=offset).next_back()?;
    let found = records(&model.sent[*number as usize], *base).find(|(_, at)| *at == offset);
    found.map(|(time, _)| time)
}

/// All known records of a log, in order, with their times.
fn all<'a>(model: &'a Model, partition: &TopicIdPartition) -> impl Iterator<Item = (i64, i64)> + use<'a> {
    let batches = model.logs.get(partition).into_iter().flat_map(|log| &log.batches);
    batches.flat_map(|(base, number)| records(&model.sent[*number as usize], *base))
}

/// Checks the result of a lookup for the first record whose timestamp is at least `wanted`. When the request was sent,
/// all records below `floor` were visible to consumers.
pub fn check_first(
    model: &Model,
    partition: &TopicIdPartition,
    wanted: i64,
    found: Found,
    floor: i64,
) -> Result<(), String> {
    check_record(model, partition, found)?;
    if found.is_some_and(|(time, _)| time < wanted) {
        return Err(format!("the first record of {partition} from {wanted} on is said to be {found:?}"));
    }
    if loses_old_records(model, partition) {
        return Ok(());
    }
    let first = all(model, partition).find(|(time, _)| *time >= wanted);
    let end = found.map_or(floor, |(_, offset)| offset);
    match first.filter(|(_, offset)| *offset < end) {
        Some(first) => Err(format!(
            "the first record of {partition} from {wanted} on is {first:?} (time, offset), not {found:?}"
        )),
        None => Ok(()),
    }
}

/// Checks the result of a lookup for the record with the largest timestamp. If several records have that timestamp, the
/// first must be returned.
pub fn check_largest(
    model: &Model,
    partition: &TopicIdPartition,
    found: Found,
    floor: i64,
) -> Result<(), String> {
    check_record(model, partition, found)?;
    if loses_old_records(model, partition) {
        return Ok(());
    }
    let visible = all(model, partition).filter(|(_, offset)| *offset < floor);
    let largest = visible.reduce(|best, other| if other.0 > best.0 { other } else { best });
    let Some(largest) = largest else { return Ok(()) };
    let is_right = match found {
        Some((time, offset)) => time > largest.0 || time == largest.0 && offset <= largest.1,
        // the record with the largest timestamp may be one that consumers cannot read yet
        None => may_have_later(model, partition, largest.0, floor),
    };
    match is_right {
        true => Ok(()),
        false => Err(format!(
            "the largest timestamp of {partition} is at {largest:?} (time, offset), not at {found:?}"
        )),
    }
}

/// Checks that the timestamp that ListOffsets returned is that of the record at the returned offset.
fn check_record(model: &Model, partition: &TopicIdPartition, found: Found) -> Result<(), String> {
    let Some((time, offset)) = found else { return Ok(()) };
    match time_at(model, partition, offset).filter(|known| *known != time) {
        Some(known) => Err(format!(
            "ListOffsets says that {partition} has the timestamp {time} at {offset}; it is {known}"
        )),
        None => Ok(()),
    }
}

/// Whether a batch with a larger timestamp may be in the log at or above `floor`.
fn may_have_later(model: &Model, partition: &TopicIdPartition, largest: i64, floor: i64) -> bool {
    let batches = model.sent.iter().filter(|sent| sent.partition == *partition);
    batches.filter(|sent| sent.offset.is_none_or(|offset| offset >= floor)).any(|sent| {
        let append_time = sent.append_time.unwrap_or(i64::MAX);
        match sent.settings.append_time {
            true => append_time > largest,
            false => content::timestamps(sent).any(|time| time > largest),
        }
    })
}

fn loses_old_records(model: &Model, partition: &TopicIdPartition) -> bool {
    model.topic(partition.topic_id).is_none_or(|topic| topic.settings.deletes_old_records)
}
