//! Responses that are always empty: this broker serves no ACLs. It ignores those that
//! the data directory of a Kafka broker may contain.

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
