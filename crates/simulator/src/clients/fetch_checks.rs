//! Checks that several clients share: the records of a fetch, out-of-range offsets, unique producer ids.

use protocol::ErrorCode;
use protocol::messages::fetch_response::PartitionData;
use records::Batches;
use types::TopicIdPartition;

use crate::commands::ClientContext;
use crate::invariants::high_watermark::{self, Reported};
use crate::invariants::{contents, response_times};

/// One partition of a fetch, and the partition's known state when the fetch was sent.
#[derive(Clone, Copy, Debug)]
pub struct FetchContext {
    pub offset: i64,
    pub sent_at: u64,
    /// Consumers could read all records below this offset when the request was sent.
    pub floor: i64,
    /// The last high watermark received on this connection.
    pub high_watermark_before: i64,
    pub min_bytes_is_one: bool,
    pub power_losses: u64,
    /// The epoch in which the connected node led the partition when the request was sent, see `epoch_of`.
    pub epoch: Option<i32>,
}

/// What is known now about a partition. The answer to a request that is sent now is checked against it.
pub fn context(api: &mut ClientContext<'_>, id: TopicIdPartition) -> FetchContext {
    FetchContext {
        offset: 0,
        sent_at: api.now,
        floor: api.model.log(id).visible_end,
        high_watermark_before: 0,
        min_bytes_is_one: true,
        power_losses: 0,
        epoch: epoch_of(api, id),
    }
}

/// The epoch in which the connected node leads the partition. `None` if another node leads in a newer epoch.
pub fn epoch_of(api: &ClientContext<'_>, id: TopicIdPartition) -> Option<i32> {
    let (epoch, leader) = api.model.replica_progress.newest(id)?;
    (Some(leader) == api.machine).then_some(epoch)
}

/// Whether the answer must reflect all that was known when the request was sent. That holds for a single node, and
/// for a node that has led the partition since then in a cluster whose disks lose nothing.
pub fn is_current(api: &ClientContext<'_>, id: TopicIdPartition, context: &FetchContext) -> bool {
    !api.model.is_cluster
        || api.model.is_lossless && context.epoch.is_some() && epoch_of(api, id) == context.epoch
}

/// Checks an answer without an error. Returns the next offset.
pub fn check(
    api: &mut ClientContext<'_>,
    id: TopicIdPartition,
    context: &FetchContext,
    data: &PartitionData,
) -> i64 {
    let bytes = data.records.bytes().unwrap_or_default();
    let mut records_end = None;
    let mut next = context.offset;
    if !bytes.is_empty() {
        let Some(seen) = contents::check(api.model, id, &bytes, "fetch") else { return next };
        if let Some((first, _)) = seen.batches.first()
            && (*first > context.offset && !api.model.may_have_gap.contains(&id)
                || seen.next <= context.offset)
        {
            let end = seen.next;
            let text = format!("a fetch of {id} from {} returned offsets {first} to {end}", context.offset);
            api.model.violation(text);
        }
        for (base, number) in &seen.batches {
            contents::place(api.model, id, *base, *number, "fetch");
        }
        if !seen.batches.is_empty() {
            records_end = Some(seen.next);
            next = next.max(seen.next);
        }
    }
    // a new leader may learn late how far all replicas are, so its high watermark may be lower than one that was shown
    // before
    let (floor, before) = match api.model.is_cluster {
        true => (0, 0),
        false => (context.floor, context.high_watermark_before),
    };
    let reported = Reported { high_watermark: data.high_watermark, records_end, floor, before };
    high_watermark::check(api.model, id, &reported, "fetch");
    let flushed = api.model.topic(id.topic_id).is_some_and(|topic| topic.settings.flushed);
    if let Some(end) = records_end.filter(|_| flushed) {
        let log = api.model.log(id);
        log.synced_end = log.synced_end.max(end);
    }
    // a new leader does not show all records that its predecessor showed until enough replicas are in sync: only then
    // does it know that they are committed
    let knows = !api.model.is_cluster || data.high_watermark > context.offset;
    if context.min_bytes_is_one && knows && is_current(api, id, context) {
        response_times::check(api.model, id, context.offset, context.sent_at, api.now);
    }
    next
}

/// Checks an answer from a damaged log: a batch with a valid checksum must be one that a producer sent to this log.
/// Returns the next offset.
pub fn check_damaged(
    api: &mut ClientContext<'_>,
    id: TopicIdPartition,
    context: &FetchContext,
    data: &PartitionData,
) -> i64 {
    let bytes = data.records.bytes().unwrap_or_default();
    let mut next = context.offset;
    for batch in Batches::new(&bytes) {
        let Ok(batch) = batch else { break };
        if batch.verify_crc().is_err() {
            api.coverage.count("transition", "damage seen by a reader");
            break;
        }
        let found = contents::check_batch(api.model, id, &batch, "fetch of a damaged log");
        next = batch.next_offset().0.max(next);
        if found.is_none() {
            break;
        }
    }
    // if nothing can be read at this offset, the reader skips it, as a client does that wants the records after it
    if next == context.offset && !bytes.is_empty() { next + 1 } else { next }
}

/// A fetch was refused as out of range. That is a violation if no record was lost or deleted.
pub fn out_of_range(api: &mut ClientContext<'_>, id: TopicIdPartition, context: &FetchContext) {
    let loses = api.model.topic(id.topic_id).is_none_or(|topic| topic.settings.deletes_old_records);
    let lost_power =
        api.model.power_losses != context.power_losses || (api.model.is_cluster && !api.model.is_lossless);
    if !loses && !lost_power {
        let end = api.model.log(id).shown_end;
        let text = format!(
            "offset {} of {id} is out of range; the log ends at {end}, and nothing was lost or deleted",
            context.offset
        );
        api.model.violation(text);
    }
}

/// Reports a violation if a single node answers that a live topic is unknown. In a cluster the node may not know the
/// topic yet.
pub fn unknown_topic(api: &mut ClientContext<'_>, id: TopicIdPartition, code: ErrorCode) {
    if api.model.is_live(id.topic_id) && !api.model.is_cluster {
        api.model.violation(format!("{id} exists, and the node answers {code}"));
    }
}

/// Reports a violation if this producer id was given out before.
pub fn unique_producer(api: &mut ClientContext<'_>, id: i64) {
    if !api.model.producer_ids.insert(id) {
        api.model.violation(format!("producer id {id} was given out twice"));
    }
}
