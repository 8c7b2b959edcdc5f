//! Runs the requests of clients that have a quota, and charges their bytes and time.

use std::sync::Arc;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use protocol::Request;
use protocol::extensions::client_ids;
use protocol::messages::FetchRequest;
use quota::{Kind, Limit};

use crate::handlers::dispatch::dispatch;
use crate::handlers::{self, Broker};
use crate::runtime::{Answer, Turn};

/// A fixed amount of CPU time charged for receiving a request and sending its response. The server does that work, so a
/// shard cannot measure it.
const TRANSPORT_NS: u64 = 10_000;

impl Broker {
    /// Handles the request of a connection that may have a quota.
    #[cold]
    pub(crate) fn dispatch_metered(&mut self, turn: &mut Turn, call: Call, mut request: Request) -> Answer {
        let request_bytes = match self.requests.connections.get_mut(&call.connection) {
            Some(connection) => self.quotas.update_meter(&self.cluster, &call, connection),
            None => 0,
        };
        self.update_exemption(&call, &request);
        let mut payer = self.quotas.limit(&call, Kind::Request);
        match &mut request {
            Request::Produce(produce) => {
                self.quotas.charge(turn, &call, Kind::Produce, request_bytes as f64);
                // As in Kafka, a request with acks=0 counts against the byte quota only, not against
                // `request_percentage`.
                payer = payer.filter(|_| produce.acks != 0);
            }
            Request::Fetch(fetch) => {
                if let Some(answer) = self.limit_fetch(turn, &call, fetch) {
                    return answer;
                }
            }
            // The acknowledgements in the request must still take effect, so it only gets no records.
            Request::ShareFetch(fetch) => {
                if let Some((bytes_max, is_far_over)) =
                    self.quotas.fetch_allowance(turn, &self.cluster, &call)
                {
                    fetch.max_bytes = if is_far_over { 0 } else { fetch.max_bytes.min(bytes_max.max(1)) };
                }
            }
            _ => {}
        }
        let Some(payer) = payer else { return dispatch(self, turn, call, request) };
        let (answer, throttle_ms) = self.run_and_charge_time(turn, payer, TRANSPORT_NS, |broker, turn| {
            dispatch(broker, turn, call, request)
        });
        self.quotas.extend_mute(turn, &call, throttle_ms);
        answer
    }

    /// Runs `work`, and charges its processor time and `extra_ns` to `payer`. Also returns the throttle time.
    #[cold]
    pub(crate) fn run_and_charge_time<T>(
        &mut self,
        turn: &mut Turn,
        payer: Arc<Limit>,
        extra_ns: u64,
        work: impl FnOnce(&mut Broker, &mut Turn) -> T,
    ) -> (T, i32) {
        let thread_time_ns = self.cluster.node.settings.thread_time_ns;
        turn.payer = Some(Arc::clone(&payer));
        let started_ns = thread_time_ns();
        let result = work(self, turn);
        let used_ns = thread_time_ns().saturating_sub(started_ns) + extra_ns;
        turn.payer = None;
        (result, self.quotas.charge_time(turn, &payer, used_ns))
    }

    fn update_exemption(&mut self, call: &Call, request: &Request) {
        if self.quotas.is_metered(call) {
            let is_broker = is_between_brokers(call, request)
                && self.is_authorized(call, Operation::ClusterAction, Resource::Cluster);
            let is_exempt = is_broker || is_handshake(call, request);
            // Any client can choose such an id, so it counts only with the permission of a broker.
            let is_of_service = self.quotas.client_id(call).is_some_and(|id| is_service(id, request))
                && self.is_authorized(call, Operation::ClusterAction, Resource::Cluster);
            self.quotas.set_exempt(call, is_exempt, is_of_service);
        }
    }

    /// Caps a fetch at the bytes allowed in one quota window, so that the consumer gets a steady flow. If the consumer
    /// is far over its quota, returns an empty response: otherwise it could evade the quota by opening new connections.
    fn limit_fetch(&mut self, turn: &mut Turn, call: &Call, request: &mut FetchRequest) -> Option<Answer> {
        let (bytes_max, is_far_over) = self.quotas.fetch_allowance(turn, &self.cluster, call)?;
        request.max_bytes = request.max_bytes.min(bytes_max);
        is_far_over.then(|| handlers::fetch::answer_empty(self, turn, call, request))
    }
}

/// Whether a service of a node sends its requests with this client id.
fn is_service(client_id: &str, request: &Request) -> bool {
    match client_id {
        client_ids::BACKUP | client_ids::SCHEMA_REGISTRY => true,
        // The mirror of another cluster fetches with this id too, and is an ordinary client here.
        client_ids::MIRROR => matches!(request, Request::Produce(_)),
        _ => {
            client_id.starts_with(client_ids::AUDIT_PREFIX)
                || client_id.strip_prefix(client_ids::CONNECT_GROUP).is_some_and(|rest| rest.starts_with('-'))
        }
    }
}

/// Whether the request sets up its connection. A client may need two ApiVersions requests to agree on a version.
fn is_handshake(call: &Call, request: &Request) -> bool {
    match request {
        Request::ApiVersions(_) => call.sequence < 2,
        Request::SaslHandshake(_) | Request::SaslAuthenticate(_) => true,
        _ => false,
    }
}

/// Whether only brokers send such a request. A default quota also matches brokers, and must not slow down replication
/// or transactions.
fn is_between_brokers(call: &Call, request: &Request) -> bool {
    match request {
        Request::Fetch(request) => handlers::fetch::replica_id(call, request) >= 0,
        Request::ListOffsets(request) => request.replica_id >= 0,
        Request::OffsetForLeaderEpoch(request) => request.replica_id >= 0,
        Request::AddPartitionsToTxn(_) => call.api_version >= 4,
        Request::WriteTxnMarkers(_)
        | Request::InitializeShareGroupState(_)
        | Request::ReadShareGroupState(_)
        | Request::WriteShareGroupState(_)
        | Request::DeleteShareGroupState(_)
        | Request::ReadShareGroupStateSummary(_) => true,
        _ => false,
    }
}
