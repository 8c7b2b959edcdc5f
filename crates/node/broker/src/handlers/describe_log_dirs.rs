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

use super::Broker;
use crate::partitions::Partition;
use crate::runtime::{Answer, Turn};

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: DescribeLogDirsRequest,
) -> Answer {
    if let Err(error) = broker.authorize(&call, Operation::Describe, Resource::Cluster) {
        let response = DescribeLogDirsResponse { error_code: error.code(), ..Default::default() };
        return Answer::Response(Response::DescribeLogDirs(response));
    }
    let shards = broker.cluster.node.shards.max(1);
    let id = broker.requests.begin_gather(
        turn,
        call,
        Response::DescribeLogDirs(Default::default()),
        usize::from(shards),
    );
    for owner in (0..shards).map(ShardId) {
        broker.send_part(turn, owner, id, Part::DescribeLogDirs(request.clone()));
    }
    Answer::Later
}

pub(crate) fn describe(broker: &Broker, request: &DescribeLogDirsRequest) -> DescribeLogDirsResponse {
    let wanted = wanted(broker, request);
    let mut results = Vec::new();
    for index in broker.logs.directories().indexes() {
        let Some(started) = broker.logs.directories().get(index) else { continue };
        let space = started.directory.space();
        let (Ok((total, usable)), false) = (space, broker.logs.failed_directories().contains(&index)) else {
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
                    offset_lag: future.lag(end),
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
            is_cordoned: broker.logs.is_cordoned(&broker.cluster, index),
            ..Default::default()
        });
    }
    results.extend(broker.cluster.node.unusable_log_directories.iter().map(|path| failed(path)));
    DescribeLogDirsResponse { results, ..Default::default() }
}

/// The replicas of this shard that the request names, each once, or all of them.
fn wanted<'a>(broker: &'a Broker, request: &DescribeLogDirsRequest) -> Vec<&'a Partition> {
    let Some(topics) = &request.topics else { return broker.partitions.iter().collect() };
    let mut ids = BTreeSet::new();
    for one in topics {
        if let Some(topic) = broker.cluster.topic_by_name(&one.topic) {
            ids.extend(one.partitions.iter().map(|index| topic.partition(*index)));
        }
    }
    ids.iter().filter_map(|id| broker.partitions.get(id)).collect()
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
    remove_namesakes(all, &part);
    for result in part.results {
        let Some(known) = all.results.iter_mut().find(|known| known.log_dir == result.log_dir) else {
            all.results.push(result);
            continue;
        };
        if result.error_code != 0 {
            *known = result;
            continue;
        }
        // This shard has not heard of the failure yet.
        if known.error_code != 0 {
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

/// Removes the logs that have the same topic name and partition index as a log of `part`.
///
/// Shards answer at different times. If a topic is deleted and created again in between, one shard describes a partition
/// of the old topic and another shard its successor. The response has no topic ids, so it can list only one of them.
fn remove_namesakes(all: &mut DescribeLogDirsResponse, part: &DescribeLogDirsResponse) {
    let mut listed: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
    for topic in part.results.iter().flat_map(|result| &result.topics) {
        let indexes = topic.partitions.iter().map(|partition| partition.partition_index);
        listed.entry(&topic.name).or_default().extend(indexes);
    }
    for result in &mut all.results {
        result.topics.retain_mut(|topic| {
            if let Some(indexes) = listed.get(&*topic.name) {
                topic.partitions.retain(|partition| !indexes.contains(&partition.partition_index));
            }
            !topic.partitions.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A response with two log directories, each with the given partitions of one topic.
    fn response(directories: [&[i32]; 2]) -> DescribeLogDirsResponse {
        let mut results = Vec::new();
        for (path, indexes) in ["/a", "/b"].into_iter().zip(directories) {
            let partition =
                |index: &i32| DescribeLogDirsPartition { partition_index: *index, ..Default::default() };
            let partitions = indexes.iter().map(partition).collect();
            let mut topics = vec![DescribeLogDirsTopic { name: "t".into(), partitions }];
            topics.retain(|topic| !topic.partitions.is_empty());
            results.push(DescribeLogDirsResult { log_dir: path.into(), topics, ..Default::default() });
        }
        DescribeLogDirsResponse { results, ..Default::default() }
    }

    #[test]
    fn a_replica_is_listed_by_one_shard_only() {
        let check = |first: [&[i32]; 2], second: [&[i32]; 2], expected: [&[i32]; 2]| {
            let mut all = DescribeLogDirsResponse::default();
            merge(&mut all, response(first));
            merge(&mut all, response(second));
            assert_eq!(all, response(expected));
        };
        check([&[0], &[2]], [&[1], &[]], [&[0, 1], &[2]]);
        check([&[0, 2], &[]], [&[0], &[]], [&[2, 0], &[]]);
        check([&[0], &[]], [&[], &[0]], [&[], &[0]]);
        // A replica that moves has a log in both directories.
        check([&[0], &[0]], [&[], &[0]], [&[], &[0]]);
        check([&[1], &[]], [&[0], &[0]], [&[1, 0], &[0]]);
    }

    #[test]
    fn a_failed_directory_lists_no_replica() {
        let with_failure =
            || DescribeLogDirsResponse { results: vec![failed(Path::new("/a"))], ..Default::default() };
        for parts in [[with_failure(), response([&[0], &[]])], [response([&[0], &[]]), with_failure()]] {
            let mut all = DescribeLogDirsResponse::default();
            for part in parts {
                merge(&mut all, part);
            }
            assert_eq!(all.results[0], failed(Path::new("/a")));
        }
    }
}
