//! DescribeCluster: a broker's listener describes the brokers, a controller's listener the controllers (KIP-919).

use protocol::messages::{DescribeClusterRequest, DescribeClusterResponse};
use protocol::{ErrorCode, Str};

/// The kind of nodes that DescribeCluster lists. The values are the protocol's codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndpointType {
    Broker = 1,
    Controller = 2,
}

impl EndpointType {
    fn from_code(code: i8) -> Option<EndpointType> {
        [EndpointType::Broker, EndpointType::Controller].into_iter().find(|one| *one as i8 == code)
    }

    fn name(self) -> &'static str {
        match self {
            EndpointType::Broker => "BROKER",
            EndpointType::Controller => "CONTROLLER",
        }
    }
}

/// Returns an error response if the request asks for an endpoint type that this listener does not describe. Version 0
/// has no endpoint type field and always asks for brokers. In that version the error is INVALID_REQUEST, because such
/// clients do not know the newer error codes.
pub fn refuse_endpoint_type(
    request: &DescribeClusterRequest,
    api_version: i16,
    described: EndpointType,
) -> Option<DescribeClusterResponse> {
    let (error, message) = match EndpointType::from_code(request.endpoint_type) {
        Some(wanted) if wanted == described => return None,
        Some(wanted) => (
            ErrorCode::MismatchedEndpointType,
            format!(
                "The request was sent to an endpoint of type {}, but we wanted an endpoint of type {}",
                described.name(),
                wanted.name()
            ),
        ),
        None => (
            ErrorCode::UnsupportedEndpointType,
            format!("Unsupported endpoint type {}", request.endpoint_type),
        ),
    };
    let error = if api_version == 0 { ErrorCode::InvalidRequest } else { error };
    Some(DescribeClusterResponse {
        error_code: error.code(),
        error_message: Some(Str::from(message)),
        ..Default::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listener_refuses_the_endpoint_types_of_others() {
        use EndpointType::{Broker, Controller};
        let cases = [
            (0, 1, Broker, None),
            (0, 1, Controller, Some(ErrorCode::InvalidRequest)),
            (1, 1, Controller, Some(ErrorCode::MismatchedEndpointType)),
            (1, 2, Controller, None),
            (1, 2, Broker, Some(ErrorCode::MismatchedEndpointType)),
            (2, 3, Controller, Some(ErrorCode::UnsupportedEndpointType)),
            (2, 0, Broker, Some(ErrorCode::UnsupportedEndpointType)),
        ];
        for (version, endpoint_type, described, expected) in cases {
            let request = DescribeClusterRequest { endpoint_type, ..Default::default() };
            let refused = refuse_endpoint_type(&request, version, described);
            let error = refused.map(|response| ErrorCode::from(response.error_code));
            assert_eq!(error, expected, "version {version}, type {endpoint_type} at {described:?}");
        }
    }
}
