//! DescribeCluster: the brokers that clients can reach. Only a controller's listener describes the
//! controllers.

use actor::call::Call;
use actor::requests::describe_cluster::{EndpointType, refuse_endpoint_type};
use protocol::messages::describe_cluster_request::DescribeClusterRequest;
use protocol::messages::describe_cluster_response::{DescribeClusterBroker, DescribeClusterResponse};
use protocol::{Response, Str};

use super::Broker;
use crate::runtime::Answer;

pub(crate) fn handle(broker: &Broker, call: &Call, request: &DescribeClusterRequest) -> Answer {
    if let Some(refusal) = refuse_endpoint_type(request, call.api_version, EndpointType::Broker) {
        return Answer::Response(Response::DescribeCluster(refusal));
    }
    let mut response = DescribeClusterResponse {
        endpoint_type: EndpointType::Broker as i8,
        cluster_id: Str::from(&*broker.cluster.node.cluster_id),
        ..Default::default()
    };
    let listener = broker.listener_name(call);
    let alive = broker.cluster.alive_endpoints(listener);
    response.controller_id = alive.first().map_or(-1, |endpoint| endpoint.node.0);
    let endpoints =
        if request.include_fenced_brokers { broker.cluster.all_endpoints(listener) } else { alive };
    response.brokers = endpoints
        .into_iter()
        .map(|endpoint| DescribeClusterBroker {
            broker_id: endpoint.node.0,
            host: endpoint.host,
            port: i32::from(endpoint.port),
            rack: endpoint.rack,
            is_fenced: endpoint.fenced,
        })
        .collect();
    if request.include_cluster_authorized_operations {
        response.cluster_authorized_operations = broker.cluster_operations(call);
    }
    Answer::Response(Response::DescribeCluster(response))
}
