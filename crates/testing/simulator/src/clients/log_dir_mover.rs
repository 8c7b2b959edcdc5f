//! A simulated operator who moves replicas between a broker's log directories. It also polls the progress of the moves,
//! cordons directories, and sometimes crashes a machine or fails a directory during a move.

use protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::{
    AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, DescribeLogDirsRequest,
    IncrementalAlterConfigsRequest,
};
use protocol::{ApiKey, ErrorCode, Response, Str};
use types::TopicIdPartition;

use super::Program;
use super::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::faults::Fault;
use crate::invariants::liveness::Progress;
use crate::invariants::moves;
use crate::model::Model;
use crate::node::directory_path;
use crate::world::MachineIndex;

/// `resource_type` of a broker in IncrementalAlterConfigs.
const BROKER: i8 = 4;

enum AwaitedReply {
    Move { machine: MachineIndex, id: TopicIdPartition, directory: usize },
    Describe,
    Cordon,
}

/// The name of this client in violation reports.
const NAME: &str = "the log directory mover";

#[derive(Default)]
pub struct LogDirMover {
    machine: MachineIndex,
    exchange: Exchange<AwaitedReply>,
}

fn path(directory: usize) -> Str {
    Str::from(directory_path(directory).display().to_string())
}

impl LogDirMover {
    pub fn new() -> LogDirMover {
        LogDirMover::default()
    }

    /// Picks a random partition, preferably one with a replica on the connected machine. A replica whose log has a gap
    /// takes priority.
    fn choose(&self, api: &mut ClientContext<'_>) -> Option<(Str, TopicIdPartition)> {
        if let Some((id, _)) =
            api.model.replica_with_gap.take().filter(|(_, machine)| *machine == self.machine)
            && let Some(topic) = api.model.topic(id.topic_id).filter(|topic| !topic.is_reused)
        {
            return Some((topic.name.clone(), id));
        }
        let has_it = |model: &Model, id: &TopicIdPartition| {
            model.partitions.get(id).is_some_and(|partition| partition.replicas.contains(&self.machine))
        };
        for _ in 0..4 {
            let chosen = api.choose_partition();
            if chosen.as_ref().is_some_and(|(_, id)| has_it(api.model, id)) {
                return chosen;
            }
        }
        api.choose_partition()
    }

    fn alter(&mut self, api: &mut ClientContext<'_>) {
        let Some((name, id)) = self.choose(api) else { return self.describe(api) };
        let machine = self.machine;
        let directory = api.random.below(api.model.directories as u64) as usize;
        api.log_line(|| format!("moves {id} on machine {machine} to directory {directory}"));
        let topics = vec![AlterReplicaLogDirTopic { name, partitions: vec![id.partition] }];
        let dirs = vec![AlterReplicaLogDir { path: path(directory), topics }];
        let version = api.version(ApiKey::AlterReplicaLogDirs, 1, i16::MAX);
        let pending = AwaitedReply::Move { machine, id, directory };
        self.exchange.send(api, version, AlterReplicaLogDirsRequest { dirs }, pending);
    }

    fn describe(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::DescribeLogDirs, 1, i16::MAX);
        self.exchange.send(api, version, DescribeLogDirsRequest { topics: None }, AwaitedReply::Describe);
    }

    /// Cordons one directory of the machine, so that it gets no new replicas, or removes the cordon.
    fn cordon(&mut self, api: &mut ClientContext<'_>) {
        let one = path(api.random.below(api.model.directories as u64) as usize);
        let is_set = api.random.one_in(2);
        let config = AlterableConfig {
            name: "cordoned.log.dirs".into(),
            config_operation: if is_set { 0 } else { 1 },
            value: is_set.then_some(one),
        };
        let resource = AlterConfigsResource {
            resource_type: BROKER,
            resource_name: Str::from((self.machine + 1).to_string()),
            configs: vec![config],
        };
        let version = api.version(ApiKey::IncrementalAlterConfigs, 0, 1);
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        self.exchange.send(api, version, request, AwaitedReply::Cordon);
    }

    /// Occasionally crashes the machine or fails a log directory while a replica is moving between directories.
    fn maybe_crash_node(&self, api: &mut ClientContext<'_>) {
        if api.model.faults_ended || !api.random.one_in(16) {
            return;
        }
        const ALL: [Fault; 6] = [
            Fault::Kill,
            Fault::KillInCall,
            Fault::PowerLoss,
            Fault::PowerLossInCall,
            Fault::DirectoryFails,
            Fault::DirectoryFails,
        ];
        let kinds = if api.model.is_cluster && api.model.is_lossless { 2 } else { ALL.len() as u64 };
        let fault = ALL[api.random.below(kinds) as usize];
        let after = api.random.below(8000);
        api.fault_of_machine_in(after, fault, self.machine);
    }

    fn on_altered(
        &mut self,
        api: &mut ClientContext<'_>,
        (machine, id, directory): (MachineIndex, TopicIdPartition, usize),
        response: &AlterReplicaLogDirsResponse,
    ) {
        let first = response.results.first().and_then(|topic| topic.partitions.first());
        let code = first.map_or(ErrorCode::UnknownServerError.code(), |partition| partition.error_code);
        api.count_error(ApiKey::AlterReplicaLogDirs, code);
        if ErrorCode::from(code) == ErrorCode::None {
            api.model.moves.accepted(machine, id, directory);
            // A node with late metadata may have moved an earlier replica, which it deletes before it creates the new one.
            if api.model.partitions.get(&id).is_some_and(|partition| partition.adding.contains(&machine)) {
                api.model.moves.mark_unclear(machine, id);
            }
            api.coverage.count("transition", "replica move accepted");
            self.maybe_crash_node(api);
        }
    }
}

impl Program for LogDirMover {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            let members = api.model.members();
            let drawn = members[api.random.below(members.len() as u64) as usize];
            self.machine = api.model.replica_with_gap.take().map_or(drawn, |(_, machine)| machine);
            api.connect_to(Some(self.machine));
        }
        if self.exchange.is_waiting() {
            return;
        }
        let is_gap_elsewhere = api.model.replica_with_gap.is_some_and(|(_, machine)| machine != self.machine);
        if api.random.one_in(5) || is_gap_elsewhere && !api.model.faults_ended {
            api.close();
            return self.on_closed(api);
        }
        match api.random.below(12) {
            _ if api.model.faults_ended => self.describe(api),
            0..3 => self.describe(api),
            3 => self.cordon(api),
            _ => self.alter(api),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(pending) = self.exchange.answered(api, &reply, NAME) else { return };
        match (&reply.response, pending) {
            (Response::AlterReplicaLogDirs(response), AwaitedReply::Move { machine, id, directory }) => {
                self.on_altered(api, (machine, id, directory), response);
            }
            (Response::DescribeLogDirs(response), AwaitedReply::Describe) => {
                match moves::check_described(response) {
                    Ok(0) => {}
                    Ok(_) => api.coverage.count("transition", "replica move in progress"),
                    Err(text) => api.model.violation(text),
                }
            }
            (Response::IncrementalAlterConfigs(response), AwaitedReply::Cordon) => {
                let code = response.responses.first().map_or(0, |resource| resource.error_code);
                api.count_error(ApiKey::IncrementalAlterConfigs, code);
                if code == 0 {
                    api.coverage.count("transition", "log directory cordoned or uncordoned");
                }
            }
            _ => api.model.violation(format!("{NAME} got a response to a request that it did not send")),
        }
        api.wake_in_about(if api.model.faults_ended { 800_000 } else { 60_000 });
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if let Some(AwaitedReply::Move { machine, id, .. }) = self.exchange.on_closed() {
            api.model.moves.mark_unclear(machine, id);
        }
        api.wake_in_about(30_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        self.exchange.progress(NAME)
    }

    fn name(&self) -> &'static str {
        "log directory mover"
    }
}
