//! Response checks shared by several simulated clients. They cover fetched records, out-of-range offsets and the
//! uniqueness of producer ids.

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
    /// All records below this offset were already visible to consumers when the fetch was sent.
    pub floor: i64,
    /// The last high watermark received on this connection.
    pub high_watermark_before: i64,
    pub min_bytes_is_one: bool,
    pub power_losses: u64,
    /// The connected node's leader epoch for the partition when the fetch was sent. `None` if another node led it in a
    /// newer epoch (see `epoch_of`).
    pub epoch: Option<i32>,
}

/// Captures what the model currently knows about a partition. The response to a request sent now is later checked
/// against this snapshot.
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

/// Whether the response must reflect everything that was known when the request was sent. This is always the case with
/// a single node. In a cluster, it is the case only if disks lose no data and the node has been the partition's leader
/// ever since the request was sent.
pub fn is_current(api: &ClientContext<'_>, id: TopicIdPartition, context: &FetchContext) -> bool {
    !api.model.is_cluster
        || api.model.is_lossless && context.epoch.is_some() && epoch_of(api, id) == context.epoch
}

/// Checks one partition of a successful fetch response. Returns the next offset to fetch.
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
    // In a cluster, the high watermark has no lower bound to check. A new leader may take a while to learn its
    // followers' progress, and may meanwhile report a lower high watermark than clients saw before.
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
    // In a cluster, check the response time only if the high watermark is past the fetch offset. A new leader may
    // withhold records that its predecessor already served, because it does not know that they are committed until
    // enough replicas are in sync.
    let knows = !api.model.is_cluster || data.high_watermark > context.offset;
    if context.min_bytes_is_one && knows && is_current(api, id, context) {
        response_times::check(api.model, id, context.offset, context.sent_at, api.now);
    }
    next
}

/// Checks records fetched from a log that a fault has corrupted: any batch with a valid checksum must be one that a
/// producer sent to this log. Returns the next offset to fetch.
pub fn check_damaged(
    api: &mut ClientContext<'_>,
    id: TopicIdPartition,
    context: &FetchContext,
    data: &PartitionData,
) -> i64 {
    let bytes = data.records.bytes().unwrap_or_default();
    let mut next = context.offset;
    let is_verified = !api.model.repairs.altered_in_use.contains(&id.topic_id);
    for batch in Batches::new(&bytes) {
        let Some(batch) = batch.ok().filter(|batch| batch.verify_crc().is_ok()) else {
            api.coverage.count("transition", "damage seen by a reader");
            if is_verified {
                api.model.violation(format!("a reader of {id} has got a damaged batch at {next}"));
            }
            break;
        };
        if is_verified && api.model.is_lossless && batch.base_offset().0 > next {
            api.model.violation(format!("a reader of {id} has got a gap at {next}"));
        }
        let found = contents::check_batch(api.model, id, &batch, "fetch of a damaged log");
        next = batch.next_offset().0.max(next);
        if found.is_none() {
            break;
        }
    }
    // If nothing can be read at this offset, skip it, as a real client would in order to get the later records.
    if next == context.offset && !bytes.is_empty() { next + 1 } else { next }
}

/// Called when a fetch failed with OFFSET_OUT_OF_RANGE. Reports a violation unless records were lost or deleted.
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

/// Reports a violation if, in a single-node run, the node says that an existing topic is unknown. In a cluster this is
/// allowed, because the node may not have learned of the topic yet.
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
