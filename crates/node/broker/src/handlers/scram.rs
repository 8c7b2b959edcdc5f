//! DescribeUserScramCredentials, as of the metadata image that this shard has applied.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::requests::scram::describe;
use protocol::messages::{DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse};
use protocol::{Response, Str};

use super::Broker;
use crate::runtime::Answer;

pub(crate) fn handle(broker: &Broker, call: &Call, request: &DescribeUserScramCredentialsRequest) -> Answer {
    let response = match broker.authorize(call, Operation::Describe, Resource::Cluster) {
        Ok(()) => describe(&broker.cluster.image, request),
        Err(error) => DescribeUserScramCredentialsResponse {
            error_code: error.code(),
            error_message: Some(Str::from_static(error.message())),
            ..Default::default()
        },
    };
    Answer::Response(Response::DescribeUserScramCredentials(response))
}
