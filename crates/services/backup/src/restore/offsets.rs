//! Moves the groups that are at or beyond the end of a restored partition to its first new record. A group is beyond the
//! end if the partition is behind in the backup, or has lost records.

use bytes::Bytes;
use protocol::records::group::{GroupKey, GroupValue};
use protocol::records::share::{ShareKey, ShareValue};
use records::{Batch, Compression, Record, retain};

use super::Plan;
use crate::snapshot::{GROUPS_TOPIC, SHARES_TOPIC};

pub const BATCH_BYTES_MAX: usize = 1 << 30;

/// The batch with lowered offsets, or `None` if it stays as it is.
pub fn lowered(plan: &Plan, topic: &str, batch: &Batch<'_>) -> Result<Option<Vec<u8>>, String> {
    let lower = match topic {
        GROUPS_TOPIC if !batch.is_control() => lowered_commit,
        SHARES_TOPIC if !batch.is_control() => lowered_share_state,
        _ => return Ok(None),
    };
    let data = batch.data(BATCH_BYTES_MAX).map_err(|error| error.to_string())?;
    let records: Vec<Record<'_>> =
        batch.records(&data).collect::<Result<_, _>>().map_err(|error| error.to_string())?;
    let new_value = |record: &Record<'_>| {
        lower(plan, Bytes::copy_from_slice(record.key?), Bytes::copy_from_slice(record.value?))
    };
    let values: Vec<Option<Bytes>> = records.iter().map(new_value).collect();
    if values.iter().all(Option::is_none) {
        return Ok(None);
    }
    let records = records.iter().zip(&values);
    let records: Vec<_> =
        records.map(|(old, new)| Record { value: new.as_deref().or(old.value), ..*old }).collect();
    let rebuilt = retain(batch, &records, Compression::NONE, batch.delete_horizon_ms());
    rebuilt.map(Some).map_err(|error| error.to_string())
}

/// A record that cannot be decoded stays as it is, for the coordinator to judge.
fn lowered_commit(plan: &Plan, key: Bytes, value: Bytes) -> Option<Bytes> {
    let key = GroupKey::decode(key).ok()?;
    let GroupKey::OffsetCommit(of) = &key else { return None };
    let (GroupValue::OffsetCommit(mut commit), version) =
        GroupValue::decode(key.record_type(), value).ok()?
    else {
        return None;
    };
    let planned = plan.partition(&of.topic, of.partition)?;
    let offset = planned.restored_offset(commit.offset);
    if offset == commit.offset {
        return None;
    }
    commit.offset = offset;
    commit.leader_epoch = -1;
    GroupValue::OffsetCommit(commit).encode(version).ok()
}

fn lowered_share_state(plan: &Plan, key: Bytes, value: Bytes) -> Option<Bytes> {
    let key = ShareKey::decode(key).ok()?;
    let (topic_id, partition) = match &key {
        ShareKey::ShareSnapshot(key) => (key.topic_id, key.partition),
        ShareKey::ShareUpdate(key) => (key.topic_id, key.partition),
    };
    let planned = plan.partition(&plan.image().topics.by_id(topic_id)?.name, partition)?;
    let end = planned.offsets().end;
    let (before, version) = ShareValue::decode(key.record_type(), value).ok()?;
    let mut state = before.clone();
    // The two values have the same fields, but no common type.
    macro_rules! lower {
        ($state:expr) => {{
            let start_offset = planned.restored_offset($state.start_offset);
            if start_offset != $state.start_offset
                || $state.state_batches.iter().any(|batch| batch.last_offset >= end)
            {
                $state.start_offset = start_offset;
                $state.delivery_complete_count = -1;
                $state.state_batches.retain(|batch| batch.first_offset < end);
                for batch in &mut $state.state_batches {
                    batch.last_offset = batch.last_offset.min(end - 1);
                }
            }
        }};
    }
    match &mut state {
        ShareValue::ShareSnapshot(snapshot) => lower!(snapshot),
        ShareValue::ShareUpdate(update) => lower!(update),
    }
    if state == before { None } else { state.encode(version).ok() }
}
