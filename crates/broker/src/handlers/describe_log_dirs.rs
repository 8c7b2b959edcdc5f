//! DescribeLogDirs: the size of each partition in each log directory. Every shard describes its own
//! partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::ShardId;
use actor::message::Part;
use protocol::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use protocol::{ErrorCode, Response, Str};

use crate::partition::Partition;
use crate::shard::{Answer, Shard, Turn};

pub(crate) fn handle(
    shard: &mut Shard,
    turn: &mut Turn,
    call: Call,
    request: DescribeLogDirsRequest,
) -> Answer {
    if let Err(error) = shard.authorize(&call, Operation::Describe, Resource::Cluster) {
        let response = DescribeLogDirsResponse { error_code: error.code(), ..Default::default() };
        return Answer::Response(Response::DescribeLogDirs(response));
    }
    let shards = shard.node.shards.max(1);
    let id = shard.begin_gather(call, Response::DescribeLogDirs(Default::default()), usize::from(shards));
    for owner in (0..shards).map(ShardId) {
        shard.send_part(turn, owner, id, Part::DescribeLogDirs(request.clone()));
    }
    Answer::Later
}

pub(crate) fn describe(shard: &Shard, request: &DescribeLogDirsRequest) -> DescribeLogDirsResponse {
    let wanted = wanted(shard, request);
    let mut results = Vec::new();
    for index in shard.logs.directories.indexes() {
        let Some(started) = shard.logs.directories.get(index) else { continue };
        let space = started.directory.space();
        let (Ok((total, usable)), false) = (space, shard.logs.disk.failed.contains(&index)) else {
            results.push(failed(started.directory.path()));
            continue;
        };
        let mut topics: BTreeMap<Str, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
        for partition in wanted.iter().filter(|at| at.directory == index) {
            topics.entry(partition.topic.clone()).or_default().push(DescribeLogDirsPartition {
                partition_index: partition.id.partition,
                partition_size: i64::try_from(partition.log.stored.size()).unwrap_or(i64::MAX),
                // The number of offsets by which this replica's log end lags behind the high watermark.
                offset_lag: (partition.replica.high_watermark().0 - partition.log.log_end_offset().0).max(0),
                is_future_key: false,
            });
        }
        for (partition, future) in wanted.iter().filter_map(|at| Some((at, at.future.as_ref()?))) {
            if future.directory == index {
                let end = partition.log.log_end_offset();
                topics.entry(partition.topic.clone()).or_default().push(DescribeLogDirsPartition {
                    partition_index: partition.id.partition,
                    partition_size: i64::try_from(future.log.size()).unwrap_or(i64::MAX),
                    offset_lag: Shard::future_lag(end, future),
                    is_future_key: true,
                });
            }
        }
        let topics = topics.into_iter().map(|(name, partitions)| DescribeLogDirsTopic { name, partitions });
        results.push(DescribeLogDirsResult {
            log_dir: text(started.directory.path()),
            topics: topics.collect(),
            total_bytes: i64::try_from(total).unwrap_or(i64::MAX),
            usable_bytes: i64::try_from(usable).unwrap_or(i64::MAX),
            is_cordoned: shard.is_cordoned(index),
            ..Default::default()
        });
    }
    results.extend(shard.node.unusable_log_directories.iter().map(|path| failed(path)));
    DescribeLogDirsResponse { results, ..Default::default() }
}

/// The replicas of this shard that the request names, each once, or all of them.
fn wanted<'a>(shard: &'a Shard, request: &DescribeLogDirsRequest) -> Vec<&'a Partition> {
    let Some(topics) = &request.topics else { return shard.partitions.iter().collect() };
    let mut ids = BTreeSet::new();
    for one in topics {
        if let Some(topic) = shard.cluster.topic_by_name(&one.topic) {
            ids.extend(one.partitions.iter().map(|index| topic.partition(*index)));
        }
    }
    ids.iter().filter_map(|id| shard.partitions.get(id)).collect()
}

fn failed(path: &Path) -> DescribeLogDirsResult {
    DescribeLogDirsResult {
        error_code: ErrorCode::KafkaStorageError.code(),
        log_dir: text(path),
        total_bytes: -1,
        usable_bytes: -1,
        ..Default::default()
    }
}

fn text(path: &Path) -> Str {
    Str::from(path.to_string_lossy().into_owned())
}

/// Merges one shard's partitions into the combined response, topic by topic.
pub(crate) fn merge(all: &mut DescribeLogDirsResponse, part: DescribeLogDirsResponse) {
    for result in part.results {
        let Some(known) = all.results.iter_mut().find(|known| known.log_dir == result.log_dir) else {
            all.results.push(result);
            continue;
        };
        if result.error_code != 0 {
            *known = result;
            continue;
        }
        // Both lists are sorted, so this sort only merges them.
        known.topics.extend(result.topics);
        known.topics.sort_by(|a, b| a.name.cmp(&b.name));
        known.topics.dedup_by(|later, earlier| {
            let is_same = later.name == earlier.name;
            if is_same {
                earlier.partitions.append(&mut later.partitions);
            }
            is_same
        });
    }
}
