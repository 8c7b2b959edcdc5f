//! A simulated quorum administrator. Concurrently with the other clients, it describes the quorum, removes and re-adds
//! voters, and changes feature levels.

use metadata::features::{
    ELIGIBLE_LEADER_REPLICAS_VERSION, FEATURES, GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION,
};
use protocol::messages::add_raft_voter_request::Listener;
use protocol::messages::describe_quorum_request::TopicData;
use protocol::messages::describe_quorum_response::ReplicaState;
use protocol::messages::update_features_request::FeatureUpdateKey;
use protocol::messages::*;
use protocol::{ApiKey, ErrorCode, Request, Response, Str};
use types::Uuid;

use super::Program;
use super::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::faults::Fault;
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::node::CONTROLLER_PORT;

const METADATA_VERSION: &str = "metadata.version";
const KRAFT_VERSION: &str = "kraft.version";
/// The `metadata.version` levels that this client switches between. Changing from one to the other rewrites no
/// metadata.
const METADATA_LEVELS: [i16; 2] = [30, 31];
/// The `upgrade_type` that raises a level.
const UPGRADE: i8 = 1;

/// Node id and directory id.
type Replica = (i32, Uuid);

pub struct QuorumAdmin {
    listener: u16,
    asks_wrong_node: bool,
    described_after_faults: bool,
    has_restored_streams_groups: bool,
    voters: Vec<Replica>,
    observers: Vec<Replica>,
    exchange: Exchange<()>,
}

impl QuorumAdmin {
    pub fn new(listener: u16) -> QuorumAdmin {
        QuorumAdmin {
            listener,
            asks_wrong_node: false,
            described_after_faults: false,
            has_restored_streams_groups: false,
            voters: Vec::new(),
            observers: Vec::new(),
            exchange: Exchange::default(),
        }
    }

    fn send(&mut self, api: &mut ClientContext<'_>, version: i16, request: impl Into<Request>) {
        self.exchange.send(api, version, request, ());
    }

    fn describe(&mut self, api: &mut ClientContext<'_>) {
        let partitions = vec![Default::default()];
        let topics = vec![TopicData { topic_name: "__cluster_metadata".into(), partitions }];
        // Version 2 is the first with directory ids.
        let version = api.version(ApiKey::DescribeQuorum, 2, i16::MAX);
        self.send(api, version, DescribeQuorumRequest { topics });
    }

    /// Either removes a voter or promotes an observer to voter. A voter is removed only if the remaining voters are
    /// still a majority of all nodes.
    fn change_voters(&mut self, api: &mut ClientContext<'_>) {
        let least = api.model.nodes / 2 + 1;
        let removes = self.voters.len() > least && (self.observers.is_empty() || api.random.one_in(2));
        let from = if removes { &self.voters } else { &self.observers };
        if from.is_empty() {
            return self.describe(api);
        }
        let (id, directory) = from[api.random.below(from.len() as u64) as usize];
        api.log_line(|| format!("{} voter {id}", if removes { "removes" } else { "adds" }));
        if removes {
            // A leader that removes itself must wait for the slowest voter that it needs for a majority.
            let other = self.voters.iter().find(|(other, _)| *other != id);
            if let Some((other, _)) = other
                && id as usize == api.model.controller + 1
            {
                api.fault_of_machine_in(0, Fault::SlowFlush, *other as usize - 1);
            }
            let version = ApiKey::RemoveRaftVoter.previous_stable_versions().max;
            let request =
                RemoveRaftVoterRequest { cluster_id: None, voter_id: id, voter_directory_id: directory };
            return self.send(api, version, request);
        }
        let version = api.version(ApiKey::AddRaftVoter, 0, i16::MAX);
        let host = Str::from(format!("node{id}"));
        let request = AddRaftVoterRequest {
            cluster_id: None,
            timeout_ms: 5000,
            voter_id: id,
            voter_directory_id: directory,
            listeners: vec![Listener { name: "CONTROLLER".into(), host, port: CONTROLLER_PORT }],
            ack_when_committed: version == 0 || api.random.one_in(2),
        };
        self.send(api, version, request);
    }

    fn change_level(&mut self, api: &mut ClientContext<'_>) {
        let drawn = api.random.below(FEATURES.len() as u64 + 2) as usize;
        let (name, level) = match FEATURES.get(drawn) {
            // A lower level gives records up without dead letters.
            Some(feature) if feature.name == SHARE_VERSION && api.model.queues.is_used => {
                return self.describe(api);
            }
            Some(feature) => (feature.name, api.random.below(feature.max as u64 + 1) as i16),
            None if drawn == FEATURES.len() => (KRAFT_VERSION, 1),
            // Leave `metadata.version` unchanged in runs whose metadata does not record each replica's log directory.
            None if !api.model.records_directories => return self.describe(api),
            None => (METADATA_VERSION, METADATA_LEVELS[api.random.below(2) as usize]),
        };
        api.log_line(|| format!("sets {name} to level {level}"));
        api.model.handovers.may_be_disabled |= level == 0 && [GROUP_VERSION, STREAMS_VERSION].contains(&name);
        if (name, level) == (ELIGIBLE_LEADER_REPLICAS_VERSION, 0) {
            api.model.survival.unprotect();
        }
        // Choose randomly between an upgrade and a safe downgrade, although only one of the two is valid for this
        // level.
        let upgrade_type = 1 + api.random.below(2) as i8;
        let update = FeatureUpdateKey {
            feature: Str::from_static(name),
            max_version_level: level,
            upgrade_type,
            ..Default::default()
        };
        let request = UpdateFeaturesRequest {
            timeout_ms: 10_000,
            feature_updates: vec![update],
            validate_only: api.random.one_in(8),
        };
        let version = api.version(ApiKey::UpdateFeatures, 1, i16::MAX);
        self.send(api, version, request);
    }

    /// Switches streams groups on again after the faults, because the Streams application must then catch up. The
    /// request is repeated, since an earlier one that lowers the level may still be on its way.
    fn restore_streams_groups(&mut self, api: &mut ClientContext<'_>) {
        let update = FeatureUpdateKey {
            feature: Str::from_static(STREAMS_VERSION),
            max_version_level: 1,
            upgrade_type: UPGRADE,
            ..Default::default()
        };
        let request =
            UpdateFeaturesRequest { timeout_ms: 10_000, feature_updates: vec![update], validate_only: false };
        self.has_restored_streams_groups = true;
        self.send(api, 1, request);
    }

    fn on_described(&mut self, api: &mut ClientContext<'_>, response: &DescribeQuorumResponse) -> i16 {
        let partition = response.topics.first().and_then(|topic| topic.partitions.first());
        let code = partition.map_or(response.error_code, |one| one.error_code.max(response.error_code));
        let Some(partition) = partition.filter(|_| code == 0) else { return code };
        let claimed =
            api.model.metadata_log.claim(partition.leader_epoch, partition.leader_id, "DescribeQuorum");
        api.model.violations.extend(claimed.err());
        let is_node = |id: i32| (1..=api.model.nodes as i32).contains(&id);
        let key = |one: &ReplicaState| (one.replica_id, one.replica_directory_id);
        self.voters = partition.current_voters.iter().map(key).collect();
        self.observers = partition.observers.iter().map(key).filter(|(id, _)| is_node(*id)).collect();
        self.described_after_faults |= api.model.faults_ended;
        code
    }

    /// Records a response's result in the coverage counters. If the error says that the connected node does not lead
    /// the quorum, the client switches to another node.
    fn on_result(&mut self, api: &mut ClientContext<'_>, api_key: ApiKey, code: i16) {
        api.count_error(api_key, code);
        if code == 0 {
            api.coverage.count("transition", format!("{api_key:?} succeeded"));
        }
        let wrong_node_codes = [ErrorCode::NotLeaderOrFollower, ErrorCode::NotController];
        self.asks_wrong_node = wrong_node_codes.contains(&ErrorCode::from(code));
    }
}

impl Program for QuorumAdmin {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            api.connect();
        }
        if self.exchange.is_waiting() {
            return;
        }
        if self.asks_wrong_node {
            self.asks_wrong_node = false;
            api.close();
            return self.on_closed(api);
        }
        let may_block_application =
            api.model.handovers.may_be_disabled && api.model.counts.needs_streams_groups;
        // A change of the voters can keep this client waiting until the producers have ended.
        let is_recovering =
            api.model.faults_ended && !(api.model.producing_ended && self.has_restored_streams_groups);
        match api.random.below(5) {
            _ if is_recovering && may_block_application && !self.voters.is_empty() => {
                self.restore_streams_groups(api)
            }
            _ if api.model.faults_ended || self.voters.is_empty() => self.describe(api),
            0 => self.describe(api),
            1 | 2 => self.change_voters(api),
            _ => self.change_level(api),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(()) = self.exchange.answered(api, &reply, "the quorum admin") else { return };
        match &reply.response {
            Response::DescribeQuorum(response) => {
                let code = self.on_described(api, response);
                self.on_result(api, ApiKey::DescribeQuorum, code);
            }
            Response::AddRaftVoter(response) => {
                self.on_result(api, ApiKey::AddRaftVoter, response.error_code)
            }
            Response::RemoveRaftVoter(response) => {
                self.on_result(api, ApiKey::RemoveRaftVoter, response.error_code);
            }
            Response::UpdateFeatures(response) => {
                self.on_result(api, ApiKey::UpdateFeatures, response.error_code)
            }
            _ => api.model.violation("the quorum admin got a response to a request that it did not send"),
        }
        // The request may have changed the voter set, so clear the cached copy to force another DescribeQuorum.
        if !matches!(reply.response, Response::DescribeQuorum(_)) {
            self.voters.clear();
        }
        api.wake_in_about(200_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        self.voters.clear();
        api.wake_in_about(30_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        match self.described_after_faults {
            true => Progress::Good,
            false => Progress::Stuck("DescribeQuorum has not succeeded since the faults ended".into()),
        }
    }

    fn listener(&self) -> u16 {
        self.listener
    }

    fn name(&self) -> &'static str {
        "quorum admin"
    }
}
