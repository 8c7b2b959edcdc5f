//! Starts the requests that arrive on the controller listeners, and answers those that only controllers serve.

use actor::call::{Call, NextCall};
use actor::event::ConnectionId;
use actor::requests::describe_cluster::{EndpointType, refuse_endpoint_type};
use actor::served_apis::ListedFeatures;
use actor::turn::Turn;
use protocol::messages::DescribeClusterRequest;
use protocol::messages::describe_cluster_response::{DescribeClusterBroker, DescribeClusterResponse};
use protocol::{ApiKey, ErrorCode, Request, Str};

use crate::node::Quorum;
use crate::rpc::caller::Caller;
use crate::subsystems::listener::Departed;

impl Quorum {
    pub(crate) fn start_calls(&mut self, id: ConnectionId, turn: &mut Turn<'_>) {
        while let Some((next, listener)) = self.listener.next_call(id, self.images.head(), turn) {
            match next {
                NextCall::Handle(call, request) => {
                    self.on_call(Caller::Connection(call, listener), request, turn)
                }
                NextCall::Answer(call, response) => {
                    self.answer(Caller::Connection(call, listener), response, turn)
                }
                NextCall::Settled => return self.send_finished_responses(id, turn),
            }
        }
    }

    /// Answers and closes the connections whose failed login has waited long enough.
    pub(crate) fn end_failed_logins(&mut self, turn: &mut Turn<'_>) {
        while let Some(id) = self.listener.end_failed_login(turn.now) {
            self.send_finished_responses(id, turn);
        }
    }

    pub(crate) fn close_revoked_connections(&mut self, turn: &mut Turn<'_>) {
        for connection in self.listener.take_revoked(self.images.head(), turn.now) {
            self.listener.on_closed(connection);
            turn.effects.push(actor::event::Effect::Close { connection });
        }
    }

    pub(crate) fn close_call(&mut self, call: &Call, turn: &mut Turn<'_>) {
        self.listener.close_call(call);
        self.send_finished_responses(call.connection, turn);
    }

    /// Sends a connection's finished responses, then starts the requests that were queued behind them.
    pub(crate) fn send_finished_responses(&mut self, id: ConnectionId, turn: &mut Turn<'_>) {
        match self.listener.depart(id, turn) {
            Departed::Nothing => {}
            Departed::Responses => self.start_calls(id, turn),
            Departed::Closed => self.on_broker_connection_closed(id, turn),
        }
    }

    fn on_call(&mut self, caller: Caller, request: Request, turn: &mut Turn<'_>) {
        match request {
            Request::ApiVersions(request) => {
                let response =
                    self.listener
                        .served(self.images.head())
                        .answer(&request, caller.version(), || self.listed_features());
                self.answer(caller, response, turn);
            }
            request => self.on_controller_request(caller, Box::new(request), turn),
        }
    }

    fn listed_features(&self) -> ListedFeatures {
        let levels = self.images.head().features.iter().map(|(name, level)| (name.clone(), *level));
        let kraft_version = (Str::from_static("kraft.version"), self.replica.raft().quorum().kraft_version());
        ListedFeatures {
            finalized: levels.chain([kraft_version]).collect(),
            finalized_epoch: self.images.applied().0 - 1,
        }
    }

    /// Answers DescribeCluster with the voters and their endpoints on the listener that received the request.
    pub(crate) fn describe_cluster(
        &self,
        request: &DescribeClusterRequest,
        caller: &Caller,
    ) -> DescribeClusterResponse {
        if !self.images.head().metadata_version().supports_controller_registration() {
            let message =
                "Direct-to-controller communication is not supported with the current MetadataVersion.";
            return DescribeClusterResponse {
                error_code: ErrorCode::UnsupportedVersion.code(),
                error_message: Some(Str::from_static(message)),
                ..Default::default()
            };
        }
        if let Some(refusal) = refuse_endpoint_type(request, caller.version(), EndpointType::Controller) {
            return refusal;
        }
        let mut response = DescribeClusterResponse {
            cluster_id: Str::from(&*self.node.cluster_id),
            controller_id: self.replica.raft().leader().map_or(-1, |id| id.0),
            endpoint_type: EndpointType::Controller as i8,
            ..Default::default()
        };
        if request.include_cluster_authorized_operations {
            response.cluster_authorized_operations =
                self.principal(caller, ApiKey::DescribeCluster).access().cluster_operations();
        }
        let listener = caller.listener().unwrap_or_default();
        for voter in self.replica.raft().voters().iter() {
            let endpoint =
                voter.endpoints.iter().find(|endpoint| endpoint.listener.eq_ignore_ascii_case(listener));
            if let Some(endpoint) = endpoint.or(voter.endpoints.first()) {
                response.brokers.push(DescribeClusterBroker {
                    broker_id: voter.key.id.0,
                    host: Str::from(endpoint.host.clone()),
                    port: i32::from(endpoint.port),
                    ..DescribeClusterBroker::default()
                });
            }
        }
        response
    }
}
