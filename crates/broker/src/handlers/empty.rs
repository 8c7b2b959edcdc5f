//! Responses that are always empty, because this broker does not support ACLs. It ignores any ACLs in a data directory
//! written by Kafka.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::requests::acls;
use protocol::messages::DescribeAclsResponse;
use protocol::{Response, Str};

use crate::shard::{Answer, Shard};

pub(crate) fn describe_acls(shard: &Shard, call: &Call) -> Answer {
    match shard.authorize(call, Operation::Describe, Resource::Cluster) {
        Ok(()) => Answer::Response(acls::no_acls()),
        Err(error) => Answer::Response(Response::DescribeAcls(DescribeAclsResponse {
            error_code: error.code(),
            error_message: Some(Str::from_static(error.message())),
            ..Default::default()
        })),
    }
}
