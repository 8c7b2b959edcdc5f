//! An operator who makes a tiered partition lose records that are already uploaded, so that the bucket has two histories
//! of the same offsets. The client has its own topic with two replicas, and writes and reads it all the time.
//! `tiered/lineage` checks what it reads.

mod phases;
mod requests;

use protocol::messages::FetchResponse;
use protocol::{ErrorCode, Request, Response};
use records::Batches;
use types::{LeaderEpoch, TopicIdPartition};

use super::elector::allow_unclean_elections;
use super::{Program, acls};
use crate::commands::{ClientContext, Command, Reply};
use crate::invariants::elections::Kind;
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::replicas::PartitionState;
use crate::tiered::lineage::Fetched;
use crate::world::{MachineIndex, SECOND};
use phases::{Phase, Script};

const TOPIC: &str = "diverging.topic";
const BUSY_PAUSE_US: u64 = 15_000;
const IDLE_PAUSE_US: u64 = 300_000;
const REQUEST_TIMEOUT_US: u64 = 3 * SECOND / 2;
/// No node gives out ids as high as these.
const PRODUCER_ID_MIN: i64 = 1 << 43;

struct Pending {
    correlation: i32,
    sent_at: u64,
    machine: MachineIndex,
    leader_epoch: i32,
}

/// One pass over the partition, from its log start offset.
struct Pass {
    offset: i64,
    leader_epoch: i32,
    is_last: bool,
}

#[derive(Default)]
pub struct UncleanElections {
    script: Script,
    pending: Option<Pending>,
    producers: i64,
    /// `None` after a write that may have failed. A new producer then takes over.
    next_sequence: Option<i32>,
    sent_sequence: i32,
    pass: Option<Pass>,
    has_read_all: bool,
    has_restored_leader: bool,
}

fn partition_of(model: &Model) -> Option<(TopicIdPartition, &PartitionState)> {
    let (_, image) = model.newest_image.as_ref()?;
    let id = TopicIdPartition { topic_id: image.topics.by_name(TOPIC)?.id, partition: 0 };
    Some((id, model.partitions.get(&id)?))
}

impl UncleanElections {
    fn send(&mut self, api: &mut ClientContext<'_>, machine: MachineIndex, request: Request) {
        if api.machine != Some(machine) || !api.is_connected {
            api.close();
            api.connect_to(Some(machine));
        }
        let leader_epoch = partition_of(api.model).map_or(-1, |(_, partition)| partition.leader_epoch);
        let correlation = api.send(requests::version(&request), request);
        self.pending = Some(Pending { correlation, sent_at: api.now, machine, leader_epoch });
    }

    fn send_next(&mut self, api: &mut ClientContext<'_>, id: TopicIdPartition, partition: &PartitionState) {
        let Some(leader) = partition.leader else {
            if let Phase::Electing { successor, .. } = self.script.phase {
                api.model.survival.give_up(id);
                api.model.in_sync_members.allow_loss(id);
                let request = allow_unclean_elections(api, id.topic_id, TOPIC);
                self.send(api, successor, request.unwrap_or_else(|| requests::elect(Kind::Unclean)));
            }
            return;
        };
        let is_resting = self.script.is_resting();
        let preferred = partition.replicas[0];
        let may_write = !api.model.producing_ended;
        if may_write && self.script.wants_write(partition) && !api.random.one_in(5) {
            self.write(api, leader);
        } else if is_resting && !self.has_restored_leader && partition.in_sync.contains(&preferred) {
            // The replica that has lost its records must serve the new ones too.
            self.has_restored_leader = true;
            self.send(api, leader, requests::elect(Kind::Preferred));
        } else if may_write && is_resting && self.pass.is_none() && !api.random.one_in(8) {
            self.write(api, leader);
        } else if !self.has_read_all && (is_resting || api.random.one_in(8)) {
            self.read(api, id, leader, partition.leader_epoch);
        }
    }

    fn write(&mut self, api: &mut ClientContext<'_>, leader: MachineIndex) {
        // Each history gets producers of its own, which the replicas of the other one must not remember.
        if api.random.one_in(6) {
            self.next_sequence = None;
        }
        self.producers += i64::from(self.next_sequence.is_none());
        self.sent_sequence = self.next_sequence.take().unwrap_or(0);
        let request = requests::produce(api, PRODUCER_ID_MIN + self.producers, self.sent_sequence);
        self.send(api, leader, request);
    }

    fn read(&mut self, api: &mut ClientContext<'_>, id: TopicIdPartition, leader: MachineIndex, epoch: i32) {
        self.pass.take_if(|pass| pass.leader_epoch != epoch);
        let start = api.model.tiered.log_starts.get(&(id, leader)).copied().unwrap_or(0);
        let is_last = api.model.producing_ended;
        let offset = self.pass.get_or_insert(Pass { offset: start, leader_epoch: epoch, is_last }).offset;
        self.send(api, leader, requests::fetch(id, epoch, offset));
    }

    fn on_fetched(&mut self, api: &mut ClientContext<'_>, pending: &Pending, response: &FetchResponse) {
        let Some(topic) = response.responses.first() else { return };
        let Some(data) = topic.partitions.first() else { return };
        let Some(mut pass) = self.pass.take().filter(|_| data.error_code == 0) else { return };
        let id = TopicIdPartition { topic_id: topic.topic_id, partition: 0 };
        let bytes = data.records.bytes().unwrap_or_default();
        api.log_line(|| format!("history of {id} from {}: {} bytes", pass.offset, bytes.len()));
        let mut batches = Vec::new();
        for batch in Batches::new(&bytes).flatten() {
            // Each batch has one record.
            if batch.base_offset().0 != pass.offset && !api.model.may_have_gap.contains(&id) {
                let text =
                    format!("a reader of {id} gets offset {} for {}", batch.base_offset(), pass.offset);
                return api.model.violation(text);
            }
            pass.offset = batch.next_offset().0;
            batches.push((batch.last_offset(), batch.leader_epoch()));
        }
        let leader_epoch = LeaderEpoch(pending.leader_epoch);
        let fetched = Fetched { id, machine: pending.machine, leader_epoch, batches };
        api.commands.push(Command::CheckFetchedLineage(Box::new(fetched)));
        if pass.offset >= data.high_watermark {
            self.has_read_all = pass.is_last;
            return;
        }
        self.pass = Some(pass);
        if !bytes.is_empty() {
            api.wake_in_about(1000);
        }
    }
}

impl Program for UncleanElections {
    /// The client wakes also while it waits for a response, because nodes stay down only as long as it says so.
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.pending.take_if(|pending| api.now > pending.sent_at + REQUEST_TIMEOUT_US).is_some() {
            api.close();
            return api.wake_in(1);
        }
        let Some((id, partition)) = partition_of(api.model) else {
            if self.pending.is_none() && !api.model.faults_ended {
                let machine = api.random.below(api.model.nodes as u64) as usize;
                let request = requests::create_topic(api, machine);
                self.send(api, machine, request);
            }
            return api.wake_in_about(5 * BUSY_PAUSE_US);
        };
        let partition = partition.clone();
        api.model.tiered.unclean_partition = Some(id);
        self.script.advance(api, id, &partition);
        if self.pending.is_none() {
            self.send_next(api, id, &partition);
        }
        api.wake_in_about(if self.script.is_resting() { IDLE_PAUSE_US } else { BUSY_PAUSE_US });
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(pending) = self.pending.take_if(|pending| pending.correlation == reply.correlation) else {
            return;
        };
        let error = actor::response_error::first_error(&reply.response);
        api.count_error(reply.response.api_key(), error.code());
        match &reply.response {
            Response::Fetch(response) => self.on_fetched(api, &pending, response),
            Response::Produce(response) if error == ErrorCode::None => {
                self.next_sequence = Some(self.sent_sequence + 1);
                self.script.on_written(response.responses[0].partition_responses[0].base_offset);
            }
            Response::CreateTopics(response) if error == ErrorCode::InvalidConfig => {
                api.model.violation(format!("a valid topic is refused: {response:?}"));
            }
            _ => {}
        }
    }

    fn on_closed(&mut self, _: &mut ClientContext<'_>) {
        self.pending = None;
    }

    fn progress(&self, model: &Model) -> Progress {
        match partition_of(model) {
            Some((id, partition)) if partition.in_sync.len() < partition.replicas.len() => {
                Progress::Stuck(format!("not all replicas of {id} are in sync: {partition:?}"))
            }
            Some((id, _)) if !self.has_read_all => {
                Progress::Stuck(format!("it cannot read {id} from its start"))
            }
            _ => Progress::Good,
        }
    }

    fn principal(&self) -> Option<&'static str> {
        Some(acls::SUPER_USER)
    }

    fn name(&self) -> &'static str {
        "operator of unclean elections"
    }
}
