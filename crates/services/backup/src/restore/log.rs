//! Writes the log of one replica. It appends as a follower does, which builds the indexes and the producer state.

use std::pin::pin;

use futures_util::TryStreamExt;
use records::Batches;
use storage::{Log, LogOptions, Marker};
use types::{LeaderEpoch, Offset, ProducerEpoch};

use super::damage::empty_batch_before;
use super::{Plan, PlannedPartition, offsets};
use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::repository::Repository;
use crate::verify::read;

/// Returns the closed log. `progress` gets the size of each piece that was read.
pub async fn restore_log<B: Bucket>(
    repository: &Repository<B>,
    plan: &Plan,
    planned: &PlannedPartition,
    options: LogOptions,
    progress: &dyn Fn(u64),
) -> Result<Log> {
    let now_ms = options.now_ms;
    let start = Offset(planned.copy.start_offset);
    let failed = |error: String| Error::Disk(format!("{}: {error}", planned.name));
    let mut log = Log::create(LogOptions { start_offset: start, ..options }, Some(planned.id.0.topic_id))?;
    let mut extents = pin!(read(repository, &planned.copy));
    while let Some((extent, bytes)) = extents.try_next().await? {
        let mut kept = Vec::with_capacity(bytes.len());
        for batch in Batches::new(&bytes).flatten().filter(|batch| batch.next_offset() > start) {
            // DeleteRecords can put the log start into the middle of a batch.
            if batch.base_offset() < start {
                log.truncate_fully_and_start_at(batch.base_offset(), now_ms)?;
            }
            let lowered = offsets::lowered(plan, &planned.name.topic, &batch).map_err(failed)?;
            kept.extend_from_slice(lowered.as_deref().unwrap_or(batch.bytes()));
        }
        let appended = log.append_as_follower(&kept, LeaderEpoch(i32::MAX), now_ms);
        if appended.map_err(|error| failed(error.to_string()))?.rolled {
            log.flush(now_ms)?;
            log.free_files()?;
        }
        log.on_high_watermark(log.end_offset());
        progress(extent.size);
    }
    abort_open_transactions(&mut log, LeaderEpoch(planned.leader_epoch), now_ms).map_err(failed)?;
    if planned.next_offset() > log.end_offset().0 {
        // Followers and consumers get past a gap only if a batch follows it.
        let batch = empty_batch_before(planned.next_offset(), LeaderEpoch(planned.leader_epoch));
        log.append_as_follower(&batch, LeaderEpoch(i32::MAX), now_ms)
            .map_err(|error| failed(error.to_string()))?;
    }
    log.on_high_watermark(log.end_offset());
    log.delete_records(start, log.end_offset()).map_err(|error| failed(error.to_string()))?;
    log.close(now_ms)?;
    Ok(log)
}

/// The new cluster knows no transaction, so nothing else would ever end these.
fn abort_open_transactions(
    log: &mut Log,
    epoch: LeaderEpoch,
    now_ms: i64,
) -> std::result::Result<(), String> {
    let open: Vec<_> = log.open_transactions().collect();
    for (producer_id, _) in open {
        let producer = log.producers().get(producer_id).expect("an open transaction has a producer");
        let marker = Marker {
            producer_id,
            // A higher epoch fences the producer, if it still runs.
            producer_epoch: ProducerEpoch(producer.epoch.0.saturating_add(1)),
            coordinator_epoch: producer.coordinator_epoch.max(0),
            commit: false,
            raises_epoch: false,
        };
        log.append_marker(&marker, epoch, now_ms).map_err(|error| error.to_string())?;
    }
    Ok(())
}
