//! Invariant: the log contains each batch of an idempotent producer exactly once, in the order in which the producer
//! sent them. DescribeProducers reports the producer's last batch.

use std::collections::BTreeMap;

use protocol::messages::describe_producers_response::ProducerState;
use records::Batch;
use types::TopicIdPartition;

use crate::content;
use crate::model::Model;

/// Records the offset of a batch. Reports a violation if the batch of an idempotent producer was found at another
/// offset before.
pub fn placed(model: &mut Model, partition: TopicIdPartition, base: i64, number: u32, source: &str) {
    let sent = &mut model.sent[number as usize];
    match sent.offset {
        Some(other) if other != base && sent.producer.is_some() => {
            model.violation(format!(
                "{source}: {partition} has batch {number} of an idempotent producer at {other} and at {base}"
            ));
        }

        _ => sent.offset = Some(base),
    }
}

/// Checks the order of all batches in a partition's log.
pub fn check_order(model: &mut Model, partition: TopicIdPartition, batches: &[(i64, u32)]) {
    let mut last: BTreeMap<usize, (u64, i64)> = BTreeMap::new();
    let mut found = Vec::new();

    for (base, number) in batches {
        let sent = &model.sent[*number as usize];
        let Some((client, place)) = sent.producer else {
            continue;
        };
        if let Some((before, at)) = last.insert(client, (place, *base))
            && before >= place
        {
            found.push(format!(
                "{partition}: batch {place} of producer {client} at {base} comes after its batch {before} at {at}"
            ));
        }
    }
    model.violations.extend(found);
}

/// The last batch of a producer in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LastBatch {
    epoch: i32,
    last_sequence: i32,
    /// The largest timestamp of the batch, if it is known.
    timestamp: Option<i64>,
}

/// The last known batch of each producer in a log, by producer id.
pub fn last_batches(model: &Model, partition: &TopicIdPartition) -> BTreeMap<i64, LastBatch> {
    let batches = model.logs.get(partition).into_iter().flat_map(|log| log.batches.values());
    let last = batches.filter_map(|number| {
        let sent = &model.sent[*number as usize];
        let (id, _) = sent.producer?;
        let batch = Batch::exact(&sent.bytes).ok()?;
        let timestamp = match sent.settings.append_time {
            true => sent.append_time,
            false => content::timestamps(sent).max(),
        };
        let epoch = i32::from(batch.producer_epoch().0);
        Some((id as i64, LastBatch { epoch, last_sequence: batch.header().last_sequence(), timestamp }))
    });
    last.collect()
}

/// Checks a DescribeProducers response. `known` holds the last batch of each producer at the time the request was sent.
/// More batches may have been appended before the response was built.
pub fn check_described(known: &BTreeMap<i64, LastBatch>, described: &[ProducerState]) -> Result<(), String> {
    for (id, last) in known {
        let Some(found) = described.iter().find(|found| found.producer_id == *id) else {
            return Err(format!("producer {id} is not described, although the log has its batch {last:?}"));
        };
        let order = (found.producer_epoch, found.last_sequence).cmp(&(last.epoch, last.last_sequence));
        let is_same_time = last.timestamp.is_none_or(|timestamp| timestamp == found.last_timestamp);
        if order.is_lt() || order.is_eq() && !is_same_time || found.current_txn_start_offset != -1 {
            return Err(format!("the last batch of producer {id} is {last:?}, it is described as {found:?}"));
        }
    }
    Ok(())
}
