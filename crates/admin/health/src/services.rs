//! The services of a node that have failed recently, as Barnabas' brokers report them.

use client::messages::DescribeConfigsResponse;
use client::protocol::extensions::status::{self, SERVICE_FAILURES};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceFailure {
    pub broker: i32,
    pub service: String,
    pub reason: String,
}

impl ServiceFailure {
    /// From a broker's response to [`failures_request`](crate::failures_request).
    pub fn in_response(broker: i32, response: &DescribeConfigsResponse) -> Vec<ServiceFailure> {
        let failure = |(service, reason): (&str, &str)| ServiceFailure {
            broker,
            service: service.to_owned(),
            reason: reason.to_owned(),
        };
        status::failures(response, SERVICE_FAILURES).map(failure).collect()
    }
}
