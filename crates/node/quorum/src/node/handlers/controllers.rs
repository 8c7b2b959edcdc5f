//! Handles requests that only the active controller can process. They come from this node's shards and from the
//! controller listeners.

use actor::authorizer::{Operation, Resource};
use actor::event::{Level, ShardId};
use actor::turn::Turn;
use metadata::controller::{Outcome, TopicPermissions, list_partition_reassignments};
use protocol::messages::{AllocateProducerIdsRequest, EnvelopeRequest};
use protocol::{ApiKey, ErrorCode, Request, Response, Str};
use raft::RoleName;

use super::authorization::{Principal, RefusedParts};
use crate::log::metadata_log::CHANGE_BYTES;
use crate::node::Quorum;
use crate::rpc::caller::Caller;
use crate::rpc::envelope;
use crate::rpc::refusals::{refusal, refused_with};

impl Quorum {
    pub(crate) fn on_controller_request(
        &mut self,
        caller: Caller,
        request: Box<Request>,
        turn: &mut Turn<'_>,
    ) {
        if self.stopping {
            return self.refuse(caller, turn);
        }
        let mut principal = self.principal(&caller, request.api_key());
        if self.lacks_acls_for(&caller, &principal) {
            self.refuse_without_acls(caller, &request, &principal, turn);
        } else {
            self.route_request(caller, request, &principal, turn);
        }
        principal.refusals.report(self.node.settings.is_audited, turn.effects);
    }

    /// Authorizes a request, and passes it to raft, to the controller on this node, or to the one on another node.
    fn route_request(
        &mut self,
        caller: Caller,
        mut request: Box<Request>,
        principal: &Principal,
        turn: &mut Turn<'_>,
    ) {
        if let Some(asked) = crate::rpc::wire::to_raft(&request, caller.version(), &self.node.cluster_id) {
            if caller.is_own() && self.replica.raft().role() != RoleName::Leader {
                self.audit_request(&caller, principal, &request);
                return self.send_to_controller(caller, request, turn);
            }
            if !principal.may_call() {
                return self.answer_refusal(caller, &request, Resource::Cluster.refusal(), turn);
            }
            match (&asked, &caller) {
                (Ok(raft::Request::Fetch(fetch)), Caller::Connection(call, _)) => {
                    self.read_clock_of_fetch(call.connection, fetch.replica.id, turn.now);
                    if let Some(active) = &mut self.active {
                        self.health.on_metadata_fetch(
                            call.connection,
                            fetch.replica.id,
                            &mut active.controller,
                            turn,
                        );
                    }
                    for removal in &mut self.voter_removals {
                        removal.on_fetch(fetch.replica);
                    }
                }
                (Err(_), Caller::Connection(call, _)) => {
                    let address =
                        self.listener.connection(call.connection).map(|connection| connection.peer.ip());
                    self.replica.on_refused_request(&request, call.api_version, address, turn);
                }
                _ => {}
            }
            if self.replica.raft().role() == RoleName::Leader {
                self.audit_request(&caller, principal, &request);
            }
            self.client_requests.keep(&caller, &request);
            return match asked {
                Ok(raft::Request::RemoveVoter(removal)) => {
                    self.remove_voter(removal.voter, Some(caller), turn)
                }
                Ok(request) => self.ask_raft(Some(caller), request, turn),
                Err(refusal) => self.answer(caller, refusal, turn),
            };
        }
        if let Some(response) = self.answer_about_tokens(&request, &caller, principal) {
            return self.answer(caller, response, turn);
        }
        // If this node is not the active controller, forward its own requests to the node that is. That node also
        // authorizes them.
        if caller.is_own() && self.active.is_none() {
            return match self.answer_locally(&request, &caller) {
                Some(response) => self.answer(caller, response, turn),
                None if self.is_too_large_to_forward(&caller, &request) => {
                    self.answer_refusal(caller, &request, ErrorCode::MessageTooLarge, turn)
                }
                None => {
                    self.audit_request(&caller, principal, &request);
                    self.send_to_controller(caller, request, turn)
                }
            };
        }
        if !principal.may_call() {
            return self.answer_refusal(caller, &request, Resource::Cluster.refusal(), turn);
        }
        if let Request::Envelope(envelope) = &*request {
            return self.on_envelope(caller, envelope, turn);
        }
        self.client_requests.keep(&caller, &request);
        let refused = RefusedParts::take_from(&mut request, principal, self.newest_image());
        if let Some(response) = self.answer_locally(&request, &caller) {
            return self.answer(caller, refused.add_to(response), turn);
        }
        if let Some(response) = self.alter_loggers(&mut request, turn) {
            return self.answer(caller, refused.add_to(response), turn);
        }
        if self.active.is_none() {
            return self.on_request_to_standby(caller, &request, refused, turn);
        }
        self.audit_request(&caller, principal, &request);
        self.decide_request(caller, *request, principal, refused, turn);
    }

    /// Lets the active controller decide a request from which the `refused` parts are already removed.
    fn decide_request(
        &mut self,
        caller: Caller,
        request: Request,
        principal: &Principal,
        refused: RefusedParts,
        turn: &mut Turn<'_>,
    ) {
        debug_assert!(self.active.is_some(), "only the active controller decides requests");
        let version = caller.version();
        let forwarded = caller.is_forwarded();
        let may = |operation, topic: &str| principal.may(operation, Resource::Topic(topic));
        let sees_configs =
            |topic: &str| principal.access().allows(Operation::DescribeConfigs, Resource::Topic(topic));
        let may_delete_all = || principal.access().allows(Operation::Delete, Resource::Cluster);
        let permissions = TopicPermissions {
            describe: &|topic| may_delete_all() || may(Operation::Describe, topic),
            delete: &|topic| may_delete_all() || may(Operation::Delete, topic),
        };
        match request {
            Request::CreateTopics(request) => {
                let outcome = self.decide_within_quota(&caller, ApiKey::CreateTopics, turn, |c, context| {
                    let outcome = c.create_topics(&request, &sees_configs, context);
                    let placed = request.topics.iter().filter(|topic| !topic.assignments.is_empty());
                    c.with_pins(outcome, placed.map(|topic| &topic.name))
                });
                self.append_and_answer(outcome, caller, |reply| refused.add_to(reply), turn);
            }
            Request::DeleteTopics(request) => {
                let outcome = self.decide_within_quota(&caller, ApiKey::DeleteTopics, turn, |c, context| {
                    c.delete_topics(&request, version, &permissions, &mut context.mutations)
                });
                self.append_and_answer(outcome, caller, |reply| reply, turn);
            }
            Request::CreatePartitions(request) => {
                let outcome =
                    self.decide_within_quota(&caller, ApiKey::CreatePartitions, turn, |c, context| {
                        let outcome = c.create_partitions(&request, context);
                        let placed = request.topics.iter().filter(|topic| topic.assignments.is_some());
                        c.with_pins(outcome, placed.map(|topic| &topic.name))
                    });
                self.append_and_answer(outcome, caller, |reply| refused.add_to(reply), turn);
            }
            Request::AlterConfigs(request) => {
                let outcome = self.decide(turn, |c, _| c.alter_configs(&request, forwarded));
                let wrap = |reply| refused.add_to(Response::AlterConfigs(reply));
                self.append_and_answer(outcome, caller, wrap, turn);
            }
            Request::IncrementalAlterConfigs(request) => {
                let outcome = self.decide(turn, |c, _| c.incremental_alter_configs(&request, forwarded));
                let wrap = |reply| refused.add_to(Response::IncrementalAlterConfigs(reply));
                self.append_and_answer(outcome, caller, wrap, turn);
            }
            Request::ElectLeaders(request) => self.queue_election(request, caller, turn),
            Request::ListPartitionReassignments(request) => {
                let response = list_partition_reassignments(self.images.head(), &request);
                self.answer(caller, Response::ListPartitionReassignments(response), turn);
            }
            Request::UpdateFeatures(request) => self.update_features(&request, caller, turn),
            Request::UnregisterBroker(request) => {
                let outcome = self.decide(turn, |c, _| c.unregister_broker(&request));
                self.append_and_answer(outcome, caller, Response::UnregisterBroker, turn);
            }
            Request::UnregisterController(request) => {
                let outcome = self.decide(turn, |c, _| c.unregister_controller(&request));
                self.append_and_answer(outcome, caller, Response::UnregisterController, turn);
            }
            Request::AllocateProducerIds(request) => {
                let outcome = self.decide(turn, |c, _| c.allocate_producer_ids(&request));
                self.append_and_answer(outcome, caller, Response::AllocateProducerIds, turn);
            }
            Request::AlterPartitionReassignments(request) => {
                let outcome = self.decide(turn, |c, _| c.reassign_and_pin(&request));
                self.append_and_answer(outcome, caller, Response::AlterPartitionReassignments, turn);
            }
            Request::CreateAcls(request) => {
                let outcome = self.decide(turn, |c, context| c.create_acls(&request, context));
                self.append_and_answer(outcome, caller, Response::CreateAcls, turn);
            }
            Request::DeleteAcls(request) => {
                let outcome = self.decide(turn, |c, _| c.delete_acls(&request));
                self.append_and_answer(outcome, caller, Response::DeleteAcls, turn);
            }
            Request::AlterClientQuotas(request) => {
                let outcome = self.decide(turn, |c, _| c.alter_client_quotas(&request));
                self.append_and_answer(outcome, caller, Response::AlterClientQuotas, turn);
                self.reconfigure_mutation_quotas(turn);
            }
            Request::AlterUserScramCredentials(request) => {
                let keys = &super::security::scram_keys;
                let outcome = self.decide(turn, |c, _| c.alter_user_scram_credentials(&request, keys));
                self.append_and_answer(outcome, caller, Response::AlterUserScramCredentials, turn);
            }
            Request::CreateDelegationToken(_)
            | Request::RenewDelegationToken(_)
            | Request::ExpireDelegationToken(_) => {
                let outcome = self.decide_on_token(&request, &principal.name, turn);
                self.append_and_answer(outcome, caller, |reply| reply, turn);
            }
            other => self.on_broker_request(other, caller, turn),
        }
    }

    /// Handles a request from another node while this node is a standby controller. The sender gets NOT_CONTROLLER and
    /// has to find the active controller. The exception is ListPartitionReassignments, which any controller can answer.
    fn on_request_to_standby(
        &mut self,
        caller: Caller,
        request: &Request,
        refused: RefusedParts,
        turn: &mut Turn<'_>,
    ) {
        debug_assert!(!caller.is_own(), "this node forwards its own requests");
        if let Request::ListPartitionReassignments(request) = request {
            let response = list_partition_reassignments(self.images.head(), request);
            return self.answer(caller, Response::ListPartitionReassignments(response), turn);
        }
        match refusal(request, ErrorCode::NotController) {
            Some(response) => self.answer(caller, refused.add_to(response), turn),
            None => self.refuse(caller, turn),
        }
    }

    fn on_envelope(&mut self, caller: Caller, request: &EnvelopeRequest, turn: &mut Turn<'_>) {
        debug_assert!(matches!(caller, Caller::Connection(..)), "an envelope is never forwarded");
        let Caller::Connection(call, listener) = caller else { return self.refuse(caller, turn) };
        if self.listener.is_stale_envelope(call.connection) {
            // A broker that still uses the connection sends the request again.
            return self.close_call(&call, turn);
        }
        match envelope::unwrap(request) {
            Ok((inner, request)) => {
                let caller = Caller::Enveloped(call, listener, inner);
                self.on_controller_request(caller, Box::new(request), turn);
            }
            Err(error) => self.answer(Caller::Connection(call, listener), envelope::refuse(error), turn),
        }
    }

    /// Handles the requests that brokers and controllers send to the active controller.
    fn on_broker_request(&mut self, request: Request, caller: Caller, turn: &mut Turn<'_>) {
        let version = caller.version();
        match request {
            Request::BrokerRegistration(request) => {
                let outcome = self.decide(turn, |c, context| c.register_broker(&request, version, context));
                self.append_and_answer(outcome, caller, Response::BrokerRegistration, turn);
            }
            Request::BrokerHeartbeat(request) => self.on_heartbeat(&request, caller, turn),
            Request::ControllerRegistration(request) => {
                let outcome = self.decide(turn, |c, _| c.register_controller(&request));
                self.append_and_answer(outcome, caller, Response::ControllerRegistration, turn);
            }
            Request::AlterPartition(request) => {
                let outcome = self.decide(turn, |c, _| c.alter_partition(&request, version));
                self.append_and_answer(outcome, caller, Response::AlterPartition, turn);
            }
            Request::AssignReplicasToDirs(request) => {
                let outcome = self.decide(turn, |c, _| c.assign_replicas_to_dirs(&request));
                self.append_and_answer(outcome, caller, Response::AssignReplicasToDirs, turn);
            }
            _ => self.refuse(caller, turn),
        }
    }

    pub(crate) fn refuse(&mut self, caller: Caller, turn: &mut Turn<'_>) {
        self.audited.forget(&caller);
        self.client_requests.take(&caller);
        if let Caller::Connection(call, _) | Caller::Enveloped(call, _, _) = caller {
            self.close_call(&call, turn);
        }
    }

    pub(crate) fn append_and_answer<R>(
        &mut self,
        outcome: Option<Outcome<R>>,
        caller: Caller,
        wrap: impl FnOnce(R) -> Response,
        turn: &mut Turn<'_>,
    ) {
        debug_assert!(outcome.is_some(), "the active controller decides each request that reaches it");
        let Some(outcome) = outcome else { return self.refuse(caller, turn) };
        let Outcome { records, atomic, reply } = outcome;
        let response = wrap(reply);
        if !records.is_empty() && !self.has_free_space_for(&response) {
            return self.refuse_on_full_disk(caller, &response, turn);
        }
        self.answer_when_appended(Outcome { records, atomic, reply: () }, caller, response, turn);
    }

    fn answer_when_appended(
        &mut self,
        outcome: Outcome<()>,
        caller: Caller,
        response: Response,
        turn: &mut Turn<'_>,
    ) {
        match self.append(outcome, turn) {
            Some(((), offset)) => self.answer_after(offset, caller, response),
            None if self.has_ended => {}
            None => self.answer(caller, refused_with(&response, ErrorCode::NotController), turn),
        }
    }

    fn refuse_on_full_disk(&mut self, caller: Caller, response: &Response, turn: &mut Turn<'_>) {
        let text = "a metadata change was refused because the disk of the metadata log is full: free disk space \
                    or delete topics";
        turn.log(Level::Warning, text.to_owned());
        self.answer(caller, refused_with(response, ErrorCode::KafkaStorageError), turn);
    }

    /// Whether the disk has space for the metadata records behind this response. Requests that help to free space, or that
    /// keep the other nodes' partitions writable, are allowed to use the disk reserve.
    fn has_free_space_for(&self, response: &Response) -> bool {
        match response {
            Response::DeleteTopics(_)
            | Response::AlterConfigs(_)
            | Response::IncrementalAlterConfigs(_)
            | Response::AlterPartition(_)
            | Response::BrokerHeartbeat(_) => self.replica.log().has_reserve(),
            _ => self.replica.log().has_free_space(CHANGE_BYTES),
        }
    }

    fn update_features(
        &mut self,
        request: &protocol::messages::UpdateFeaturesRequest,
        caller: Caller,
        turn: &mut Turn<'_>,
    ) {
        let version = caller.version();
        debug_assert!(self.active.is_some(), "only the active controller decides requests");
        let Some(mut outcome) = self.decide(turn, |c, _| c.update_features(request, version)) else {
            return self.refuse(caller, turn);
        };
        let writes_records = !outcome.records.is_empty() || outcome.reply.kraft_version.is_some();
        if writes_records && !self.replica.log().has_free_space(CHANGE_BYTES) {
            let response = Response::UpdateFeatures(outcome.reply.response);
            return self.refuse_on_full_disk(caller, &response, turn);
        }
        if let Some(level) = outcome.reply.kraft_version {
            match self.replica.upgrade_kraft_version(level, turn.now) {
                Err(fatal) => return self.fail(fatal.to_string(), turn),
                Ok(Ok(_)) => self.update_kraft_version(),
                Ok(Err(code)) => {
                    let error = ErrorCode::from(code.0);
                    let is_upgrade = level > self.replica.raft().quorum().kraft_version();
                    let message = if is_upgrade && error == ErrorCode::InvalidUpdateVersion {
                        "Not every controller has reported to the active one that it supports this kraft.version. \
                         Start all controllers, and try again in a few seconds."
                    } else {
                        error.message()
                    };
                    outcome.records.clear();
                    outcome.reply.response.error_code = code.0;
                    outcome.reply.response.error_message = Some(Str::from(message));
                    outcome.reply.response.results.clear();
                }
            }
        }
        let Outcome { records, atomic, reply } = outcome;
        let response = Response::UpdateFeatures(reply.response);
        self.answer_when_appended(Outcome { records, atomic, reply: () }, caller, response, turn);
    }

    fn update_kraft_version(&mut self) {
        let level = self.replica.raft().quorum().kraft_version();
        if let Some(active) = &mut self.active {
            active.controller.config.kraft_version = level;
        }
    }

    pub(crate) fn allocate_producer_ids(&mut self, shard: ShardId, turn: &mut Turn<'_>) {
        let broker_epoch = self.local_broker.epoch().unwrap_or(-1);
        let request = AllocateProducerIdsRequest { broker_id: self.node.node_id.0, broker_epoch };
        let caller = Caller::ProducerIds(shard);
        self.on_controller_request(caller, Box::new(Request::AllocateProducerIds(request)), turn);
    }
}
