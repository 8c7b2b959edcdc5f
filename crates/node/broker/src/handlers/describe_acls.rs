//! DescribeAcls, as of the metadata image that this shard has applied.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::requests::acls;
use protocol::messages::DescribeAclsRequest;

use super::Broker;
use crate::runtime::Answer;

pub(crate) fn handle(broker: &Broker, call: &Call, request: &DescribeAclsRequest) -> Answer {
    Answer::Response(match broker.authorize(call, Operation::Describe, Resource::Cluster) {
        Ok(()) => acls::describe(&broker.cluster.node.settings, &broker.cluster.image.acls, request),
        Err(error) => acls::refuse(error, error.message()),
    })
}
