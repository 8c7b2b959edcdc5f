//! Plays the brokers and the quorum for a controller: heartbeats, sizes, and replicas that catch up.

use std::collections::BTreeSet;
use std::sync::Arc;

use balancer::state::{Key, RESOURCE, State};
use metadata::controller::{
    BalancerRequest, BalancerStep, Controller, DirectorySizes, Outcome, SizeReport, new_cluster_record,
};
use metadata::image::{Loader, MetadataImage, Partition};
use protocol::messages::*;
use protocol::records::metadata::MetadataRecord;
use protocol::{ErrorCode, Str};
use types::{TopicIdPartition, Uuid};

use crate::harness::Harness;

pub const PARTITION_BYTES: u64 = 1 << 30;

pub struct Brokers {
    pub harness: Harness,
    pub running: BTreeSet<i32>,
    pub voters: Vec<i32>,
    /// Whether replicas catch up.
    pub copies: bool,
    /// A broker whose disk has no space left.
    pub full: Option<i32>,
    /// The brokers whose replicas never catch up.
    pub lagging: BTreeSet<i32>,
    pub copied_replicas: usize,
    pub reports: Vec<String>,
}

impl Brokers {
    /// Brokers 1 to `count`, and the topic `t` with twelve partitions of two replicas.
    pub fn new(count: i32, settings: &[(&str, &str)]) -> Brokers {
        Brokers::with_records(count, settings, vec![new_cluster_record()])
    }

    /// `records` follow the ones with which Kafka begins a cluster.
    pub fn with_records(count: i32, settings: &[(&str, &str)], records: Vec<MetadataRecord>) -> Brokers {
        let mut brokers = Brokers::empty(count, settings, records);
        brokers.create("t", &[]);
        brokers
    }

    pub fn empty(count: i32, settings: &[(&str, &str)], records: Vec<MetadataRecord>) -> Brokers {
        let mut harness = Harness::with(3, settings);
        harness.activate();
        harness.apply(Outcome { records, atomic: true, reply: () });
        let running = BTreeSet::new();
        let mut brokers = Brokers {
            harness,
            running,
            voters: Vec::new(),
            copies: true,
            full: None,
            lagging: BTreeSet::new(),
            copied_replicas: 0,
            reports: Vec::new(),
        };
        for id in 1..=count {
            brokers.start(id);
        }
        brokers.pass(1);
        brokers
    }

    /// With `replicas`, the topic has one partition on them.
    pub fn create(&mut self, name: &str, replicas: &[i32]) {
        let mut topic = create_topics_request::CreatableTopic {
            name: name.into(),
            num_partitions: 12,
            replication_factor: 2,
            ..Default::default()
        };
        if !replicas.is_empty() {
            let assignment = create_topics_request::CreatableReplicaAssignment {
                partition_index: 0,
                broker_ids: replicas.to_vec(),
            };
            topic = create_topics_request::CreatableTopic {
                num_partitions: -1,
                replication_factor: -1,
                assignments: vec![assignment],
                ..topic
            };
        }
        let placed = (!replicas.is_empty()).then(|| topic.name.clone());
        let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
        let (_, response) = self.harness.run(|controller, context| {
            let outcome = controller.create_topics(&request, &|_| true, context);
            controller.with_pins(outcome, &placed)
        });
        assert_eq!(response.topics[0].error_code, 0);
    }

    pub fn start(&mut self, id: i32) {
        self.harness.join(id);
        self.running.insert(id);
    }

    pub fn stop(&mut self, id: i32) {
        self.running.remove(&id);
        let epoch = self.harness.epoch(id);
        self.harness.run(|controller, _| controller.fence_dead_broker(id, epoch));
    }

    /// Replaces the controller with one that knows only the metadata.
    pub fn fail_over(&mut self) {
        let mut loader = Loader::default();
        for record in self.image().snapshot_records() {
            loader.apply(&record, 0).unwrap();
        }
        self.harness.controller = Controller::new(self.harness.controller.config.clone(), loader);
    }

    pub fn image(&self) -> &MetadataImage {
        self.harness.controller.image()
    }

    pub fn state(&self) -> State<'_> {
        self.image().balancer_state()
    }

    pub fn topic_id(&self, name: &str) -> Uuid {
        self.image().topics.id(name).unwrap()
    }

    pub fn partition(&self, topic: &str, index: i32) -> &Partition {
        self.image().topics.partition(self.topic_id(topic), index).unwrap()
    }

    fn count(&self, counts: impl Fn(&Partition, i32) -> bool) -> Vec<usize> {
        let of = |id: &i32| self.image().topics.partitions().filter(|(.., one)| counts(one, *id)).count();
        self.image().cluster.brokers.keys().map(of).collect()
    }

    pub fn replicas(&self) -> Vec<usize> {
        self.count(|partition, id| partition.replicas.contains(&id))
    }

    pub fn leaders(&self) -> Vec<usize> {
        self.count(|partition, id| partition.leader == id)
    }

    pub fn moving(&self) -> usize {
        self.image().topics.partitions().filter(|(.., one)| one.is_reassigning()).count()
    }

    pub fn alter(&mut self, resource: &str, name: &str, value: Option<&str>) -> ErrorCode {
        let config = incremental_alter_configs_request::AlterableConfig {
            name: name.into(),
            config_operation: value.is_none().into(),
            value: value.map(Str::from),
        };
        let resource = incremental_alter_configs_request::AlterConfigsResource {
            resource_type: 4,
            resource_name: resource.into(),
            configs: vec![config],
        };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        let (_, response) =
            self.harness.run(|controller, _| controller.incremental_alter_configs(&request, true));
        ErrorCode::from(response.responses[0].error_code)
    }

    pub fn set(&mut self, key: Key, value: Option<&str>) {
        assert_eq!(self.alter(RESOURCE, &key.to_string(), value), ErrorCode::None);
    }

    pub fn reassign(&mut self, topic: &str, partition_index: i32, replicas: &[i32]) {
        let partition = alter_partition_reassignments_request::ReassignablePartition {
            partition_index,
            replicas: Some(replicas.to_vec()),
        };
        let topic = alter_partition_reassignments_request::ReassignableTopic {
            name: topic.into(),
            partitions: vec![partition],
        };
        let request = AlterPartitionReassignmentsRequest { topics: vec![topic], ..Default::default() };
        self.harness.run(|controller, _| controller.reassign_and_pin(&request));
    }

    pub fn pass(&mut self, seconds: i64) {
        for quarter in 0..4 * seconds {
            self.harness.now_ms += 250;
            if quarter % 4 == 0 {
                for id in self.running.clone() {
                    self.harness.heartbeat(id, self.harness.epoch(id), false, false);
                }
                self.catch_up();
            }
            self.report_sizes();
            if self.harness.controller.balancer_deadline_ms().is_some_and(|at| at <= self.harness.now_ms) {
                self.run_round();
            }
        }
    }

    fn run_round(&mut self) {
        for step in BalancerStep::ALL {
            let voters = self.voters.clone();
            let (_, requests) =
                self.harness.run(|controller, context| controller.run_balancer(step, &voters, context));
            for request in requests {
                match request {
                    BalancerRequest::Report(text) => self.reports.push(text),
                    BalancerRequest::RemoveVoter(id) => self.voters.retain(|voter| *voter != id),
                    BalancerRequest::Plan(mut planning) => {
                        planning.run();
                        self.harness.controller.on_planned(*planning);
                    }
                }
            }
        }
    }

    fn report_sizes(&mut self) {
        let Some(survey) = self.state().survey() else { return };
        for id in self.running.clone() {
            let partitions =
                self.image().topics.partitions().filter(|(.., one)| one.in_sync_replicas.contains(&id));
            let replicas = partitions.map(|(topic, partition, _)| {
                (TopicIdPartition { topic_id: topic.id, partition }, PARTITION_BYTES)
            });
            let capacity_bytes = if self.full == Some(id) { 10 * PARTITION_BYTES } else { 0 };
            let directories =
                vec![DirectorySizes { replicas: replicas.collect(), capacity_bytes, ..Default::default() }];
            self.harness.controller.on_size_report(id, Arc::new(SizeReport { survey, directories }));
        }
    }

    fn catch_up(&mut self) {
        let image = self.image().clone();
        for (topic, partition_index, partition) in image.topics.partitions() {
            let keeps_up = |id: &i32| self.running.contains(id) && !self.lagging.contains(id);
            let running = Vec::from_iter(partition.replicas.iter().copied().filter(keeps_up));
            if !self.copies || partition.leader < 0 || running.len() == partition.in_sync_replicas.len() {
                continue;
            }
            let is_new = |id: &&i32| running.contains(id) && !partition.in_sync_replicas.contains(id);
            self.copied_replicas += partition.adding_replicas.iter().filter(is_new).count();
            let change = alter_partition_request::PartitionData {
                partition_index,
                leader_epoch: partition.leader_epoch,
                partition_epoch: partition.partition_epoch,
                new_isr: running,
                ..Default::default()
            };
            let request = AlterPartitionRequest {
                broker_id: partition.leader,
                broker_epoch: self.harness.epoch(partition.leader),
                topics: vec![alter_partition_request::TopicData {
                    topic_id: topic.id,
                    partitions: vec![change],
                }],
            };
            self.harness.run(|controller, _| controller.alter_partition(&request, 2));
        }
    }
}
