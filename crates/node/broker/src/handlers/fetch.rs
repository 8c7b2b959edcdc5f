//! Fetch: reads the partitions of the request or its session, and waits if they have too few records. The work is in
//! `subsystems::fetch`, and `drivers::fetches` runs it while the fetch waits.

use std::sync::Arc;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::fetch_part::{FetchConditions, PartitionFetch};
use actor::message::WorkId;
use protocol::messages::fetch_request::FetchRequest;
use protocol::messages::fetch_response::{FetchResponse, NodeEndpoint};
use protocol::{ApiKey, ErrorCode, Response};

use super::Broker;
use super::requests::Requests;
use crate::cluster::{Cluster, Endpoint};
use crate::runtime::{Answer, Turn};
use crate::subsystems::fetch::{
    FetchKind, FetchWait, Fetches, SessionRequest, Started, adapt_request, may_skip_idle,
};

pub(crate) fn handle(broker: &mut Broker, turn: &mut Turn, call: Call, mut request: FetchRequest) -> Answer {
    // Such a client cannot choose an isolation level.
    let is_legacy = ApiKey::Fetch.is_legacy(call.api_version);
    if is_legacy {
        adapt_request(&mut request, call.api_version, turn.random);
    }
    let replica_id = replica_id(&call, &request);
    let max_bytes = request.max_bytes.min(broker.cluster.node.settings.fetch_max_bytes).max(0);
    let finds_nearest = broker.cluster.node.settings.replica_selector_rack_aware && replica_id < 0;
    let conditions = FetchConditions {
        api_version: call.api_version,
        replica_id,
        broker_epoch: if call.api_version >= 15 { request.replica_state.replica_epoch } else { -1 },
        is_first_read: true,
        max_bytes,
        read_committed: request.isolation_level == 1
            || is_legacy && broker.cluster.layers().has_safe_defaults(),
        needs_whole_batches: broker.quotas.has_fetch_quota(&call),
        client_rack: (finds_nearest && !request.rack_id.is_empty()).then(|| request.rack_id.detached()),
    };
    // A follower without the permission goes on below, where each partition gets the error.
    if call.api_version >= 13 && is_follower(broker, &call, &request) {
        let (fetches, mut reader) = broker.fetch_reader();
        match fetches.replica_session(turn, &mut reader.logs, call.connection, &request) {
            Ok(None) => {}
            Ok(Some(session)) => {
                let completed =
                    fetches.start_replica_fetch(turn, &mut reader, call, &request, conditions, session);
                broker.deliver_fetch(turn, completed);
                return Answer::Later;
            }
            Err(error) => return refuse(error),
        }
    }
    let watch = may_skip_idle(&request, &conditions).then_some(&conditions);
    let begun = match begin_session(broker, turn, &call, &request, watch) {
        Ok(begun) => begun,
        Err(error) => return refuse(error),
    };
    let (fetches, mut reader) = broker.fetch_reader();
    match fetches.start(turn, &mut reader, call, &request, conditions, begun) {
        Started::Complete(wait) => respond(broker, turn, None, wait),
        Started::Waiting(id) => {
            if let Some(connection) = broker.requests.connections.get_mut(&call.connection) {
                connection.fetch = Some(id);
            }
            Answer::Later
        }
    }
}

/// The id of the broker that fetches. It is negative for a consumer.
pub(crate) fn replica_id(call: &Call, request: &FetchRequest) -> i32 {
    if call.api_version >= 15 { request.replica_state.replica_id } else { request.replica_id }
}

fn is_follower(broker: &Broker, call: &Call, request: &FetchRequest) -> bool {
    replica_id(call, request) >= 0 && broker.is_authorized(call, Operation::ClusterAction, Resource::Cluster)
}

/// Applies the request to its session, and returns the partitions to read.
fn begin_session(
    broker: &mut Broker,
    turn: &mut Turn,
    call: &Call,
    request: &FetchRequest,
    watch: Option<&FetchConditions>,
) -> Result<(FetchKind, Vec<PartitionFetch>), ErrorCode> {
    let session = SessionRequest {
        session: request.session_id,
        epoch: request.session_epoch,
        uses_topic_ids: call.api_version >= 13,
        privileged: is_follower(broker, call, request),
        watch,
    };
    let principal = principal(&broker.cluster, &broker.requests, call);
    let begun = broker.fetches.begin_session(turn.now, session, principal, request);
    broker.run_fetches(turn, Fetches::poll_leftovers);
    begun
}

/// The client's principal, if the node has an authorizer.
fn principal<'a>(cluster: &Cluster, requests: &'a Requests, call: &Call) -> Option<&'a Arc<str>> {
    cluster.has_authorizer().then(|| Some(&requests.connections.get(&call.connection)?.principal))?
}

/// Returns a response with no partitions to a consumer that is over its quota. An existing fetch session stays valid.
pub(crate) fn answer_empty(
    broker: &mut Broker,
    turn: &mut Turn,
    call: &Call,
    request: &FetchRequest,
) -> Answer {
    let session_id = match begin_session(broker, turn, call, request, None) {
        Ok((FetchKind::Incremental { session }, _)) => session,
        Ok(_) => 0,
        Err(error) => return refuse(error),
    };
    Answer::Response(Response::Fetch(FetchResponse { session_id, ..Default::default() }))
}

fn refuse(error: ErrorCode) -> Answer {
    Answer::Response(Response::Fetch(FetchResponse { error_code: error.code(), ..Default::default() }))
}

/// `id` is `None` if the fetch has not waited.
pub(super) fn respond(
    broker: &mut Broker,
    turn: &mut Turn,
    id: Option<WorkId>,
    mut wait: FetchWait,
) -> Answer {
    let call = wait.call;
    wait.limit_size();
    let session_id = match wait.kind {
        FetchKind::Sessionless => 0,
        FetchKind::Incremental { session } => session,
        FetchKind::Full { .. } => {
            let owner = principal(&broker.cluster, &broker.requests, &call).cloned();
            let session = broker.fetches.create_session(turn, &broker.cluster, &wait, owner);
            broker.run_fetches(turn, Fetches::poll_leftovers);
            session
        }
    };
    let (responses, leaders) = broker.fetches.finish(turn, &broker.cluster, &mut broker.partitions, id, wait);
    let mut response = FetchResponse { session_id, responses, ..Default::default() };
    if !leaders.is_empty() {
        response.node_endpoints = endpoints(broker, &call, &leaders);
    }
    Response::Fetch(response).into()
}

fn endpoints(broker: &Broker, call: &Call, leaders: &[types::NodeId]) -> Vec<NodeEndpoint> {
    let endpoints = broker.cluster.endpoints(leaders, broker.listener_name(call));
    let endpoint = |endpoint: Endpoint| NodeEndpoint {
        node_id: endpoint.node.0,
        host: endpoint.host,
        port: i32::from(endpoint.port),
        rack: endpoint.rack,
    };
    endpoints.into_iter().map(endpoint).collect()
}
