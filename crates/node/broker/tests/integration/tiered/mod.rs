//! Tiered storage in a cluster of three nodes. A test that names a public bug report repeats its situation.

mod compaction;
mod copy_lag;
mod deletion;
mod node_limits;
mod outages;
mod reads;
mod replicas;

use actor::config::Settings;
use actor::event::ConnectionId;
use protocol::messages::*;
use protocol::records::metadata::{ConfigRecord, MetadataRecord};
use protocol::{ErrorCode, Response};
use records::{BatchBuilder, BatchOptions};
use tiering::{METADATA_TOPIC, TopicStatistics};
use types::{ProducerEpoch, ProducerId, Uuid};

use crate::cluster::Cluster;
use crate::replication::{produce_request, produced};
use crate::support::values;

/// A segment has four batches of one record.
const TOPIC_CONFIGS: [(&str, &str); 4] = [
    ("remote.storage.enable", "true"),
    ("internal.segment.bytes", "4400"),
    ("local.retention.bytes", "1"),
    ("index.interval.bytes", "100"),
];
const VALUE_BYTES: usize = 1000;
/// More than `remote.log.manager.task.interval.ms`.
const ROUND_MS: u64 = 1_500;

const EARLIEST: i64 = -2;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;

/// A cluster with the tiered topic `t`. The record at offset N has the value N and is one millisecond newer than the
/// one before it.
struct Tiered {
    cluster: Cluster,
    topic: Uuid,
    metadata: Uuid,
    leader: i32,
    first_ms: i64,
    next_offset: i64,
}

impl Tiered {
    fn new(replicas: &[i32], configs: &[(&str, &str)]) -> Tiered {
        Tiered::on(Cluster::new(3, 2), replicas, configs)
    }

    fn with_property(name: &str, value: &str, configs: &[(&str, &str)]) -> Tiered {
        let mut cluster = Cluster::new(3, 2);
        cluster.properties.push((name.to_owned(), value.to_owned()));
        Tiered::on(cluster, &[1], configs)
    }

    fn on(mut cluster: Cluster, replicas: &[i32], configs: &[(&str, &str)]) -> Tiered {
        cluster.settings = Settings {
            remote_key_prefix: Some("prefix/".into()),
            transaction_partition_verification_enable: false,
            ..cluster.settings.clone()
        };
        for (name, value) in [
            ("remote.log.manager.task.interval.ms", "1000"),
            ("remote.log.manager.task.retry.backoff.max.ms", "1000"),
            ("barnabas.remote.request.timeout.ms", "2000"),
            ("barnabas.remote.cache.bytes", "32768"),
        ] {
            cluster.properties.push((name.to_owned(), value.to_owned()));
        }
        for node in 1..=3 {
            cluster.kill(node, false);
            cluster.start(node);
        }
        cluster.run();
        let metadata =
            cluster.create_topic(METADATA_TOPIC, &[3], &[("flush.messages", "1"), ("retention.ms", "-1")]);
        let topic = cluster.create_topic("t", replicas, &[&TOPIC_CONFIGS, configs].concat());
        cluster.pass(600);
        let first_ms = cluster.now.wall_ms;
        Tiered { cluster, topic, metadata, leader: replicas[0], first_ms, next_offset: 0 }
    }

    fn call(&mut self, version: i16, request: impl Into<protocol::Request>) -> Response {
        let client = self.cluster.connect(self.leader, 0);
        self.call_on(client, version, request)
    }

    /// Lets time pass until the response comes.
    fn call_on(
        &mut self,
        client: ConnectionId,
        version: i16,
        request: impl Into<protocol::Request>,
    ) -> Response {
        self.cluster.send(client, version, request);
        for _ in 0..400 {
            if let Some(response) = self.cluster.take_reply(client) {
                return response;
            }
            self.cluster.pass(100);
        }
        panic!("no response: {:#?}", self.cluster.log);
    }

    fn produce(&mut self, count: usize) {
        for _ in 0..count {
            self.produce_as(BatchOptions::default());
        }
    }

    fn produce_as(&mut self, options: BatchOptions) {
        let offset = self.next_offset;
        assert_eq!(self.send_batch(options, offset), (ErrorCode::None, offset));
        self.next_offset += 1;
    }

    fn send_batch(&mut self, options: BatchOptions, value: i64) -> (ErrorCode, i64) {
        let transactional_id = options.transactional.then(|| "id".into());
        let mut batch = BatchBuilder::new(options);
        let text = format!("{value:0VALUE_BYTES$}");
        batch.append(self.first_ms + value, None, Some(text.as_bytes()), &[]).unwrap();
        let request = produce_request(batch.build().unwrap(), -1, 30_000);
        let answer = produced(Some(self.call(10, ProduceRequest { transactional_id, ..request })));
        (ErrorCode::from(answer.error_code), answer.base_offset)
    }

    fn end_transaction(&mut self, producer_id: i64, is_committed: bool) {
        use write_txn_markers_request::*;
        let topics = vec![WritableTxnMarkerTopic { name: "t".into(), partition_indexes: vec![0] }];
        let marker =
            WritableTxnMarker { producer_id, transaction_result: is_committed, topics, ..Default::default() };
        self.call(1, WriteTxnMarkersRequest { markers: vec![marker] });
        self.next_offset += 1;
    }

    fn fetch(&mut self, offset: i64, max_bytes: i32, reads_committed: bool) -> fetch_response::PartitionData {
        self.fetch_with_version(12, offset, max_bytes, reads_committed)
    }

    fn fetch_with_version(
        &mut self,
        version: i16,
        offset: i64,
        max_bytes: i32,
        reads_committed: bool,
    ) -> fetch_response::PartitionData {
        let partition = fetch_request::FetchPartition {
            fetch_offset: offset,
            partition_max_bytes: max_bytes,
            ..Default::default()
        };
        let topic = fetch_request::FetchTopic {
            topic: "t".into(),
            partitions: vec![partition],
            ..Default::default()
        };
        let request = FetchRequest {
            max_wait_ms: 500,
            min_bytes: 1,
            isolation_level: reads_committed.into(),
            topics: vec![topic],
            ..Default::default()
        };
        let Response::Fetch(mut response) = self.call(version, request) else { panic!() };
        response.responses.remove(0).partitions.remove(0)
    }

    /// Checks that the log has exactly the records from `start` on.
    #[track_caller]
    fn assert_records_from(&mut self, start: i64) {
        assert_eq!(self.offset(EARLIEST), start, "{:#?}", self.cluster.log);
        let mut next = start;
        while next < self.next_offset {
            let data = self.fetch(next, 2500, false);
            let records = values(&data.records.bytes().unwrap_or_default());
            assert!(!records.is_empty(), "at {next}: {data:?} {:#?}", self.cluster.log);
            for (offset, value) in records {
                assert_eq!((offset, value.parse()), (next, Ok(next)));
                next += 1;
            }
        }
    }

    fn look_up(&mut self, timestamp: i64) -> (ErrorCode, i64) {
        use list_offsets_request::*;
        let partitions = vec![ListOffsetsPartition { timestamp, ..Default::default() }];
        let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
        let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
        let Response::ListOffsets(response) = self.call(11, request) else { panic!() };
        let answer = &response.topics[0].partitions[0];
        (ErrorCode::from(answer.error_code), answer.offset)
    }

    #[track_caller]
    fn offset(&mut self, timestamp: i64) -> i64 {
        let (error, offset) = self.look_up(timestamp);
        assert_eq!(error, ErrorCode::None);
        offset
    }

    fn configure(&mut self, configs: &[(&str, &str)]) {
        let record = |(name, value): &(&str, &str)| {
            MetadataRecord::Config(ConfigRecord {
                resource_type: 2,
                resource_name: "t".into(),
                name: (*name).into(),
                value: Some((*value).into()),
            })
        };
        self.cluster.commit(configs.iter().map(record).collect());
    }

    fn elect(&mut self, leader: i32, in_sync: &[i32]) {
        self.cluster.elect(self.topic, leader, in_sync);
        self.leader = leader;
    }

    fn statistics(&mut self) -> TopicStatistics {
        self.cluster.metrics(self.leader).remote.remove("t").expect("the topic is tiered")
    }

    fn local_segments(&mut self, node: i32) -> u64 {
        self.cluster.metrics(node).partitions.iter().find(|row| row.topic == "t").expect("a replica").segments
    }

    fn has_logged(&self, text: &str) -> bool {
        self.cluster.log.iter().any(|(_, line)| line.contains(text))
    }
}

fn producer(id: i64, base_sequence: i32, transactional: bool) -> BatchOptions {
    BatchOptions {
        producer_id: ProducerId(id),
        producer_epoch: ProducerEpoch(0),
        base_sequence,
        transactional,
        ..Default::default()
    }
}
