//! DescribeConfigs: the configs in force, as of the metadata image that this shard has applied.

use std::collections::BTreeSet;

use actor::authorizer::{Operation, owner_of_configs};
use actor::call::Call;
use actor::requests::describe_configs::{Known, describe, refuse};
use protocol::Response;
use protocol::messages::describe_configs_request::DescribeConfigsRequest;

use crate::shard::{Answer, Shard, Turn};
use crate::shares::activity;

pub(crate) fn handle(
    shard: &mut Shard,
    turn: &mut Turn,
    call: Call,
    mut request: DescribeConfigsRequest,
) -> Answer {
    let mut refused = Vec::new();
    request.resources.retain(|resource| {
        let owner = owner_of_configs(resource.resource_type, &resource.resource_name);
        let authorized = shard.authorize(&call, Operation::DescribeConfigs, owner);
        refused.extend(authorized.err().map(|error| refuse(resource, error)));
        authorized.is_ok()
    });
    let active = request.resources.extract_if(.., |resource| activity::is_asked_for(resource));
    let groups: BTreeSet<_> = active.map(|resource| resource.resource_name).collect();
    let (image, dynamic) = (&shard.cluster.image, &shard.cluster.dynamic);
    let known = Known { image, dynamic, node: &shard.node, loggers: &shard.loggers };
    let mut response = describe(known, &request);
    response.results.extend(refused);
    if !groups.is_empty() {
        return shard.gather_share_activity(turn, call, response, groups);
    }
    Answer::Response(Response::DescribeConfigs(response))
}
