//! What one round of the probe knows, and the request that it sends for each step.

use protocol::Str;
use protocol::messages::describe_producers_request::TopicRequest;
use protocol::messages::*;

use super::scripts::{Action, Committer, FORBIDDEN_OFFSET, Filter, Script, Sender, Step};
use crate::clients::copying::calm::Calm;
use crate::clients::copying::requests::{Identity, Member, fetch_stable_offset};
use crate::clients::copying::router::Target;
use crate::commands::ClientContext;
use crate::invariants::exactly_once::{CopiedNumber, PARTITIONS, TOPIC};

const INSTANCE_ID: &str = "probe";
const SESSION_MS: i32 = 3000;
/// Longer than `transaction.max.timeout.ms`.
const LONG_TIMEOUT_MS: i32 = 900_001;
/// The member epoch with which a static member leaves a consumer group for a restart.
const LEAVES_FOR_RESTART: i32 = -2;

pub struct Round {
    pub script: Script,
    /// The index of the step that is under way.
    pub position: usize,
    pub retries: u32,
    pub calm: Calm,
    pub current: Identity,
    pub previous: Identity,
    pub member: Member,
    pub replaced_member: Member,
    /// The offset of the last batch.
    pub produced_at: i64,
    /// The coordinator epoch that DescribeProducers has reported.
    pub coordinator_epoch: i32,
    /// A ListTransactions answer that is wrong if the node was the coordinator all the time.
    pub wrong_list: Option<String>,
}

impl Round {
    pub fn new(api: &mut ClientContext<'_>) -> Round {
        let script = Script::draw(api.random);
        let identity = Identity::unused(api.model, script.raises_epochs);
        Round {
            script,
            position: 0,
            retries: 0,
            calm: Calm::begin(api, api.now),
            current: identity,
            previous: identity,
            member: Member::NONE,
            replaced_member: Member::NONE,
            produced_at: -1,
            coordinator_epoch: -1,
            wrong_list: None,
        }
    }

    pub fn step(&self) -> Step {
        self.script.steps[self.position]
    }

    fn other_partition(&self) -> i64 {
        (self.script.partition + 1) % PARTITIONS
    }

    pub fn target(&self) -> Target {
        match self.step().action {
            Action::Produce { .. }
            | Action::ProducePlain { .. }
            | Action::DescribeProducers { .. }
            | Action::OperatorMarker
            | Action::OldCoordinatorMarker => Target::Leader(self.script.partition),
            Action::ProduceElsewhere => Target::Leader(self.other_partition()),
            Action::CommitOffset(..)
            | Action::CommitUnknownPartition
            | Action::FetchOffset(_)
            | Action::Join
            | Action::Sync
            | Action::JoinByHeartbeat
            | Action::LeaveForRestart => Target::Group(self.current.job),
            _ => Target::Transaction(self.current.job),
        }
    }

    pub fn send(&self, api: &mut ClientContext<'_>) {
        let sender = match self.step().sender {
            Sender::Current => self.current,
            Sender::Previous => self.previous,
            Sender::Stranger => Identity { producer_id: i64::MAX - self.current.job, ..self.current },
        };
        let newcomer = Identity { producer_id: -1, epoch: -1, ..sender };
        let partition = self.script.partition;
        // The number selects the partition. No transaction with a negative number is ever committed.
        let record = |number| CopiedNumber { job: 0, number, transaction: -sender.job };
        match self.step().action {
            Action::Init => newcomer.init(api),
            Action::InitWithLongTimeout => newcomer.init_with_timeout(api, LONG_TIMEOUT_MS),
            Action::Recover => sender.init(api),
            Action::AddPartition => sender.add_partition(api, partition),
            Action::AddOffsets => sender.add_offsets(api),
            Action::Produce { sequence } => sender.produce(api, record(partition), sequence),
            Action::ProducePlain { sequence } => sender.produce_plain(api, partition, sequence),
            Action::ProduceElsewhere => sender.produce(api, record(self.other_partition()), 0),
            Action::CommitOffset(committer, offset) => {
                sender.commit_offset(api, offset, self.committer(committer));
            }
            Action::CommitUnknownPartition => {
                sender.commit_offset_of(api, i32::MAX, FORBIDDEN_OFFSET, Member::NONE)
            }
            Action::End { commits } => sender.end(api, commits),
            Action::FetchOffset(_) => fetch_stable_offset(api, sender.job),
            Action::Describe => sender.describe(api),
            Action::List(filter) => _ = api.send(2, self.list(filter)),
            Action::DescribeProducers { .. } => {
                let topic = TopicRequest { name: TOPIC.into(), partition_indexes: vec![partition as i32] };
                api.send(0, DescribeProducersRequest { topics: vec![topic] });
            }
            Action::OperatorMarker => sender.abort_in_partition(api, partition, self.coordinator_epoch),
            Action::OldCoordinatorMarker => {
                sender.abort_in_partition(api, partition, self.coordinator_epoch - 1);
            }
            Action::Join => self.current.join(api, INSTANCE_ID, SESSION_MS),
            Action::Sync => self.current.sync(api, &self.member),
            Action::JoinByHeartbeat => self.join_by_heartbeat(api),
            Action::LeaveForRestart => {
                api.send(1, self.heartbeat(self.member.id.clone(), LEAVES_FOR_RESTART));
            }
        }
    }

    fn committer(&self, committer: Committer) -> Member {
        let member = self.member.clone();
        match committer {
            Committer::NoMember => Member::NONE,
            Committer::Member => member,
            Committer::OldGeneration => Member { generation: member.generation - 1, ..member },
            Committer::FutureGeneration => Member { generation: member.generation + 1, ..member },
            Committer::UnknownMember => Member { id: "unknown".into(), instance_id: None, ..member },
            Committer::ReplacedMember => self.replaced_member.clone(),
        }
    }

    pub fn on_joined(&mut self, id: Str, generation: i32) {
        let member = Member { id, instance_id: Some(INSTANCE_ID.into()), generation };
        self.replaced_member = std::mem::replace(&mut self.member, member);
    }

    fn list(&self, filter: Filter) -> ListTransactionsRequest {
        let name = self.current.name();
        let mut request = ListTransactionsRequest::default();
        match filter {
            Filter::ProducerId => request.producer_id_filters.push(self.current.producer_id),
            Filter::OngoingAndPattern => {
                request.state_filters.push("Ongoing".into());
                request.transactional_id_pattern = Some(name);
            }
            Filter::OtherState => request.state_filters.push("CompleteCommit".into()),
            Filter::LongDuration => request.duration_filter = 60_000,
            Filter::Prefix => request.transactional_id_pattern = Some("job".into()),
        }
        request
    }

    fn heartbeat(&self, member_id: Str, member_epoch: i32) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest {
            group_id: self.current.name(),
            member_id,
            member_epoch,
            instance_id: Some(INSTANCE_ID.into()),
            ..Default::default()
        }
    }

    fn join_by_heartbeat(&self, api: &mut ClientContext<'_>) {
        let request = ConsumerGroupHeartbeatRequest {
            rebalance_timeout_ms: SESSION_MS,
            subscribed_topic_names: Some(vec![TOPIC.into()]),
            topic_partitions: Some(Vec::new()),
            ..self.heartbeat(format!("member-{}", self.position).into(), 0)
        };
        api.send(1, request);
    }
}
