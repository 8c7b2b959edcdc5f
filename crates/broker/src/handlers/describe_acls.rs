//! DescribeAcls, as of the metadata image that this shard has applied.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::requests::acls;
use protocol::messages::DescribeAclsRequest;

use crate::shard::{Answer, Shard};

pub(crate) fn handle(shard: &Shard, call: &Call, request: &DescribeAclsRequest) -> Answer {
    Answer::Response(match shard.authorize(call, Operation::Describe, Resource::Cluster) {
        Ok(()) => acls::describe(&shard.node.settings, &shard.cluster.image.acls, request),
        Err(error) => acls::refuse(error, error.message()),
    })
}
