//! kafka-replica-verification: fetches the same records from all replicas of each partition and compares
//! them, batch by batch, up to the high watermark. Reports the highest lag of all partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::time::Duration;

use bytes::Bytes;
use protocol::Str;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{FetchRequest, FetchResponse};
use records::Batches;
use records::legacy::{FIRST_EPOCH, convert_fetched};
use tokio::time::Instant;
use types::NodeId;

use crate::ToolExit;
use crate::admin::{Admin, TopicAndPartition, offsets, topic_filter};
use crate::connecting::block_on;
use crate::options::{CommandLine, OptionDefinition, Parsed, integer, long, text};
use crate::output::say;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "replica-verification",
    about: "Validate that all replicas for a set of topics have the same data.",
    options: OPTIONS,
    examples: &[
        "--broker-list localhost:9092 --topics-include 'orders.*' --time -2 --report-interval-ms 5000",
    ],
};

const OPTIONS: &[OptionDefinition] = &[
    text("broker-list", "host:port,…", "Required. The brokers to connect to."),
    text("command-config", "file", "Properties of the client."),
    text("topics-include", "regex", "The topics, as a regular expression.").default_value(".*"),
    long("time", "ms", "Where to start: a timestamp, -1 for the end of the log, -2 for its beginning.")
        .default_value("-1"),
    integer("fetch-size", "bytes", "Maximum bytes of one partition in a fetch response.")
        .default_value("1048576"),
    integer("max-wait-ms", "ms", "How long a fetch waits for records.").default_value("1000"),
    long("report-interval-ms", "ms", "Time between two progress reports.").default_value("30000"),
];

/// The special replica id that lets a client fetch from followers as well as from the leader.
const DEBUGGING_REPLICA: i32 = -2;
/// The last version of Fetch that identifies topics by name. It also still has the `replica_id` field, which was
/// removed after version 14.
const FETCH_VERSION_MAX: i16 = 12;
/// The placeholder high watermark for a replica that returned nothing.
const NO_HIGH_WATERMARK: i64 = -1;

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let servers = parsed.required("broker-list")?;
    crate::connecting::check_servers(servers)?;
    let wanted = parsed.value("topics-include")?.unwrap_or("");
    let filter =
        topic_filter(wanted).map_err(|_| ToolExit::error(format!("{wanted} is an invalid regex")))?;
    let time: i64 = parsed.number("time")?.unwrap_or(-1);
    let limits = Limits {
        fetch_bytes: parsed.number("fetch-size")?.unwrap_or(1 << 20),
        max_wait_ms: parsed.number("max-wait-ms")?.unwrap_or(1000),
    };
    let interval: i64 = parsed.number("report-interval-ms")?.unwrap_or(30_000);
    let interval = Duration::from_millis(u64::try_from(interval).unwrap_or(0));
    let mut properties = crate::connecting::client_properties(parsed)?;
    properties.insert("bootstrap.servers".to_owned(), servers.to_owned());
    let cluster = crate::connecting::logging_cluster(&properties)?;
    block_on(async {
        let admin = crate::admin::connect_to(cluster, "listTopics").await?;
        let mut verification = Verification::start(&admin, &filter, time).await?;
        say!("{}: verification process is started", now());
        let mut reported = Instant::now();
        let verify = async {
            loop {
                let fetched = fetch(&admin, &verification, &limits).await;
                let comparison = verification.compare(&fetched);
                for line in comparison.lines {
                    say!("{}: {line}", now());
                }
                if comparison.offsets_differ {
                    return Err(ToolExit::Code(1));
                }
                if reported.elapsed() >= interval {
                    say!("{}: {}", now(), verification.report());
                    reported = Instant::now();
                }
            }
        };
        tokio::select! {
            ended = verify => ended,
            stop = crate::interrupted::interrupted() => Err(stop),
        }
    })
}

fn now() -> String {
    crate::dates::format(crate::dates::now_ms(), "yyyy-MM-dd HH:mm:ss,SSS")
}

struct Limits {
    fetch_bytes: i32,
    max_wait_ms: i32,
}

/// The partitions to compare, and how far each has been compared.
#[derive(Debug, Default)]
struct Verification {
    replicas: BTreeMap<TopicAndPartition, Vec<i32>>,
    /// The next offset to compare.
    offsets: BTreeMap<TopicAndPartition, i64>,
    /// The partition with the highest lag and its offset, from the last round in which any replica answered.
    slowest: Option<(TopicAndPartition, i64)>,
    /// The highest lag of the last round; -1 if no replica returned a high watermark.
    lag: i64,
}

/// The data that one replica returned for a partition.
#[derive(Clone, Debug)]
struct ReplicaData {
    high_watermark: i64,
    bytes: Bytes,
}

impl Default for ReplicaData {
    fn default() -> ReplicaData {
        ReplicaData { high_watermark: NO_HIGH_WATERMARK, bytes: Bytes::new() }
    }
}

/// Fetched data by partition and broker.
type Fetched = BTreeMap<TopicAndPartition, BTreeMap<i32, ReplicaData>>;

#[derive(Debug, Default, PartialEq, Eq)]
struct Comparison {
    lines: Vec<String>,
    /// Whether the replicas returned different offsets. The comparison cannot continue then.
    offsets_differ: bool,
}

impl Verification {
    async fn start(admin: &Admin, filter: &regex::Regex, time: i64) -> Result<Verification, ToolExit> {
        let mut verification = Verification::default();
        for topic in admin.metadata(None).await?.topics {
            let name = topic.name.as_deref().unwrap_or_default();
            if filter.is_match(name) {
                let partitions = topic.partitions.into_iter();
                let topic_partitions =
                    partitions.map(|one| ((name.to_owned(), one.partition_index), one.replica_nodes));
                verification.replicas.extend(topic_partitions);
            }
        }
        if verification.replicas.is_empty() {
            // If no topic matches, Kafka's tool writes an error only to its log, and exits with code 1.
            return Err(ToolExit::Code(1));
        }
        let wanted: Vec<(TopicAndPartition, i64)> =
            verification.replicas.keys().map(|topic_partition| (topic_partition.clone(), time)).collect();
        let mut found = offsets(admin, &wanted).await?;
        // If a partition has no record at or after `time`, the comparison starts at the end of its log.
        let late: Vec<(TopicAndPartition, i64)> = wanted
            .iter()
            .filter(
                |(topic_partition, _)| matches!(found.get(topic_partition), Some(Ok(offset)) if *offset < 0),
            )
            .map(|(topic_partition, _)| (topic_partition.clone(), -1))
            .collect();
        found.extend(offsets(admin, &late).await?);
        for (topic_partition, offset) in found {
            verification.offsets.insert(topic_partition, offset?);
        }
        Ok(verification)
    }

    /// Compares what the replicas returned and advances the offsets.
    fn compare(&mut self, fetched: &Fetched) -> Comparison {
        let mut comparison = Comparison::default();
        self.lag = -1;
        for (topic_partition, replicas) in fetched {
            let next = compare(topic_partition, replicas, &mut comparison);
            let offset = self.offsets.entry(topic_partition.clone()).or_default();
            *offset = next.unwrap_or(*offset);
            let furthest = replicas.values().map(|data| data.high_watermark).max();
            let lag = furthest.unwrap_or(NO_HIGH_WATERMARK).saturating_sub(*offset);
            if lag > self.lag {
                self.lag = lag;
                self.slowest = Some((topic_partition.clone(), *offset));
            }
        }
        comparison
    }

    /// The progress report of the last round.
    fn report(&self) -> String {
        let (topic_partition, offset) = match &self.slowest {
            Some(((topic, partition), offset)) => (format!("{topic}-{partition}"), *offset),
            None => ("null".to_owned(), -1),
        };
        let (lag, count) = (self.lag, self.replicas.len());
        format!(
            "max lag is {lag} for partition {topic_partition} at offset {offset} among {count} partitions"
        )
    }
}

/// Compares batch by batch, as long as every replica has a batch below its high watermark. Returns the offset
/// after the last compared batch.
fn compare(
    topic_partition: &TopicAndPartition,
    replicas: &BTreeMap<i32, ReplicaData>,
    comparison: &mut Comparison,
) -> Option<i64> {
    let of = format!("partition {}-{}", topic_partition.0, topic_partition.1);
    let mut batches: Vec<(i32, i64, Batches<'_>)> =
        replicas.iter().map(|(id, data)| (*id, data.high_watermark, Batches::new(&data.bytes))).collect();
    let mut next = None;
    loop {
        let mut first: Option<(i32, i64, u32)> = None;
        for (id, high_watermark, batches) in &mut batches {
            let Some(Ok(batch)) = batches.next() else { return next };
            let (offset, crc) = (batch.header().last_offset().0, batch.header().crc());
            if offset >= *high_watermark {
                return next;
            }
            match first {
                None => first = Some((*id, offset, crc)),
                Some((other, at, _)) if at != offset => {
                    comparison.lines.push(format!(
                        "{of}: replica {other}'s offset {at} doesn't match replica {id}'s offset {offset}"
                    ));
                    comparison.offsets_differ = true;
                    return next;
                }
                Some((other, _, sum)) if sum != crc => comparison.lines.push(format!(
                    "{of} has unmatched checksum at offset {offset}; replica {other}'s checksum {sum}; replica {id}'s \
                     checksum {crc}"
                )),
                Some(_) => {}
            }
        }
        let (_, offset, _) = first?;
        next = Some(offset.saturating_add(1));
    }
}

/// Fetches all partitions from each of their brokers. If a broker does not answer, its replicas count as empty.
async fn fetch(admin: &Admin, verification: &Verification, limits: &Limits) -> Fetched {
    let brokers: BTreeSet<i32> = verification.replicas.values().flatten().copied().collect();
    let mut fetched: Fetched = BTreeMap::new();
    let mut pending = Vec::new();
    for id in brokers {
        let request = request(verification, id, limits);
        let cluster = admin.cluster.clone();
        // Fetch from all brokers concurrently, because each fetch may block waiting for records.
        pending.push((
            id,
            tokio::spawn(async move {
                cluster.node(NodeId(id)).await?.call_at_most(&request, FETCH_VERSION_MAX).await
            }),
        ));
    }
    let mut has_failure = false;
    for (id, answer) in pending {
        let answer = match answer.await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(error)) => Err(error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        let response = answer.unwrap_or_else(|error| {
            crate::java::warn(&format!("Fetch from node {id} failed: {error}"));
            has_failure = true;
            FetchResponse::default()
        });
        add_response(verification, id, response, &mut fetched);
    }
    if has_failure {
        tokio::time::sleep(Duration::from_millis(u64::try_from(limits.max_wait_ms).unwrap_or(0))).await;
    }
    fetched
}

fn request(verification: &Verification, broker: i32, limits: &Limits) -> FetchRequest {
    let mut topics: BTreeMap<&str, Vec<FetchPartition>> = BTreeMap::new();
    let held = verification.replicas.iter().filter(|(_, replicas)| replicas.contains(&broker));
    for (topic_partition, _) in held {
        topics.entry(&topic_partition.0).or_default().push(FetchPartition {
            partition: topic_partition.1,
            current_leader_epoch: -1,
            fetch_offset: verification.offsets.get(topic_partition).copied().unwrap_or(0),
            last_fetched_epoch: -1,
            log_start_offset: -1,
            partition_max_bytes: limits.fetch_bytes,
            ..FetchPartition::default()
        });
    }
    let topic = |(name, partitions): (&str, Vec<FetchPartition>)| FetchTopic {
        topic: Str::from(name),
        partitions,
        ..FetchTopic::default()
    };
    FetchRequest {
        replica_id: DEBUGGING_REPLICA,
        max_wait_ms: limits.max_wait_ms,
        min_bytes: 1,
        max_bytes: i32::MAX,
        session_epoch: -1,
        topics: topics.into_iter().map(topic).collect(),
        ..FetchRequest::default()
    }
}

fn add_response(verification: &Verification, broker: i32, response: FetchResponse, fetched: &mut Fetched) {
    for (topic_partition, _) in
        verification.replicas.iter().filter(|(_, replicas)| replicas.contains(&broker))
    {
        fetched.entry(topic_partition.clone()).or_default().entry(broker).or_default();
    }
    for topic in response.responses {
        for one in topic.partitions.into_iter().filter(|one| one.error_code == 0) {
            let topic_partition = (topic.topic.to_string(), one.partition_index);
            let Some(data) = fetched.get_mut(&topic_partition).and_then(|of| of.get_mut(&broker)) else {
                continue;
            };
            *data = ReplicaData {
                high_watermark: one.high_watermark,
                bytes: convert_fetched(one.records.bytes().unwrap_or_default(), FIRST_EPOCH),
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::{ApiKey, Message, Writer};
    use records::{BatchBuilder, BatchOptions};
    use types::Offset;

    use super::*;

    fn topic_partition() -> TopicAndPartition {
        ("t".to_owned(), 0)
    }

    /// A batch of one record at this offset.
    fn batch(offset: i64, value: &str) -> Vec<u8> {
        let options = BatchOptions { base_offset: Offset(offset), ..BatchOptions::default() };
        let mut builder = BatchBuilder::new(options);
        builder.append(0, None, Some(value.as_bytes()), &[]).unwrap();
        builder.build_vec().unwrap()
    }

    /// Compares the data of two replicas. Returns the comparison, the next offset and the progress report.
    fn verify(one: (&[Vec<u8>], i64), two: (&[Vec<u8>], i64)) -> (Comparison, i64, String) {
        let mut verification = Verification {
            replicas: BTreeMap::from([(topic_partition(), vec![1, 2])]),
            ..Verification::default()
        };
        let data = |(batches, high_watermark): (&[Vec<u8>], i64)| ReplicaData {
            high_watermark,
            bytes: batches.concat().into(),
        };
        let fetched = Fetched::from([(topic_partition(), BTreeMap::from([(1, data(one)), (2, data(two))]))]);
        let comparison = verification.compare(&fetched);
        (comparison, verification.offsets[&topic_partition()], verification.report())
    }

    #[test]
    fn equal_replicas_are_compared_up_to_the_high_watermark() {
        let three = [batch(0, "a"), batch(1, "b"), batch(2, "c")];
        let (comparison, next, report) = verify((&three, 3), (&three[..2], 3));
        assert_eq!((comparison, next), (Comparison::default(), 2));
        assert_eq!(report, "max lag is 1 for partition t-0 at offset 2 among 1 partitions");
        let (_, next, _) = verify((&three, 1), (&three, 1));
        assert_eq!(next, 1);
    }

    #[test]
    fn report_describes_the_last_round() {
        let mut verification = Verification {
            replicas: BTreeMap::from([(topic_partition(), vec![1, 2])]),
            ..Verification::default()
        };
        let mut round = |one: ReplicaData, two: ReplicaData| {
            let fetched = Fetched::from([(topic_partition(), BTreeMap::from([(1, one), (2, two)]))]);
            assert_eq!(verification.compare(&fetched), Comparison::default());
            verification.report()
        };
        let some = || ReplicaData { high_watermark: 1, bytes: batch(0, "a").into() };
        let nothing = "max lag is -1 for partition null at offset -1 among 1 partitions";
        let behind = "max lag is 1 for partition t-0 at offset 0 among 1 partitions";
        let equal = "max lag is 0 for partition t-0 at offset 1 among 1 partitions";
        let silent = "max lag is -1 for partition t-0 at offset 1 among 1 partitions";
        for (one, two, report) in [
            (ReplicaData::default(), ReplicaData::default(), nothing),
            (some(), ReplicaData::default(), behind),
            (some(), some(), equal),
            (ReplicaData::default(), ReplicaData::default(), silent),
        ] {
            assert_eq!(round(one, two), report);
        }
    }

    /// The Fetch request must not set a field that some version lacks, because the encoder would refuse it in that
    /// version.
    #[test]
    fn a_request_can_be_sent_in_each_version_that_names_topics() {
        let verification = Verification {
            replicas: BTreeMap::from([(topic_partition(), vec![1])]),
            ..Verification::default()
        };
        let sent = request(&verification, 1, &Limits { fetch_bytes: 1 << 20, max_wait_ms: 1000 });
        for version in ApiKey::Fetch.versions().min..=FETCH_VERSION_MAX {
            let mut writer = Writer::new();
            assert_eq!(sent.encode(&mut writer, version).err(), None, "version {version}");
            assert!(writer.into_bytes().is_ok(), "version {version}");
        }
    }

    #[test]
    fn differences_are_reported() {
        let (comparison, next, _) = verify((&[batch(0, "a")], 1), (&[batch(0, "b")], 1));
        let [line] = comparison.lines.as_slice() else { panic!("{comparison:?}") };
        let begin = "partition t-0 has unmatched checksum at offset 0; replica 1's checksum ";
        assert!(line.starts_with(begin) && line.contains("; replica 2's checksum "), "{line}");
        assert_eq!((comparison.offsets_differ, next), (false, 1));
        let (comparison, _, _) = verify((&[batch(0, "a")], 9), (&[batch(1, "a")], 9));
        let line = "partition t-0: replica 1's offset 0 doesn't match replica 2's offset 1";
        assert_eq!(comparison, Comparison { lines: vec![line.to_owned()], offsets_differ: true });
    }
}
