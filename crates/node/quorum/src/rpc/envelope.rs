//! Envelopes (KIP-590): a broker forwards a client's request to the active controller, and the Envelope response
//! carries the response for the client. The controller trusts the client identity that the broker reports.

use std::net::IpAddr;
use std::sync::Arc;

use actor::message::RequestContext;
use bytes::Bytes;
use protocol::data::DefaultPrincipalData;
use protocol::messages::{EnvelopeRequest, EnvelopeResponse};
use protocol::{
    ApiKey, DecodeError, EncodeError, ErrorCode, Message, Reader, Request, RequestHeader, Response,
    ResponseHeader, Str, Writer,
};

/// Version of the serialized principal.
const PRINCIPAL_VERSION: i16 = 0;
/// From this version on, an UpdateFeatures response has one error instead of a result for each feature.
const SINGLE_FEATURE_ERROR_FROM: i16 = 2;

/// Identifies the client behind a forwarded request, and holds the request header fields needed to encode the response.
#[derive(Clone, Debug)]
pub(crate) struct Inner {
    pub api_key: ApiKey,
    pub api_version: i16,
    pub correlation_id: i32,
    pub principal: Arc<str>,
    pub is_token_authenticated: bool,
    pub address: IpAddr,
    pub client_id: Option<Arc<str>>,
}

pub(crate) fn wrap(request: &Request, context: &RequestContext) -> Result<EnvelopeRequest, EncodeError> {
    let header = RequestHeader {
        api_key: request.api_key().code(),
        api_version: context.api_version,
        correlation_id: 0,
        client_id: context.client_id.as_deref().map(Str::from),
    };
    let mut writer = Writer::new();
    header.encode(&mut writer)?;
    request.encode(context.api_version, &mut writer)?;
    let address = match context.peer.ip().to_canonical() {
        IpAddr::V4(ip) => Bytes::copy_from_slice(&ip.octets()),
        IpAddr::V6(ip) => Bytes::copy_from_slice(&ip.octets()),
    };
    Ok(EnvelopeRequest {
        request_data: writer.into_bytes()?,
        request_principal: Some(principal(&context.principal, context.is_token_authenticated)?),
        client_host_address: address,
    })
}

/// Encodes the principal `type:name` as Kafka's default serialization does.
fn principal(text: &str, token_authenticated: bool) -> Result<Bytes, EncodeError> {
    let (kind, name) = text.split_once(':').unwrap_or(("User", text));
    let data = DefaultPrincipalData { r#type: Str::from(kind), name: Str::from(name), token_authenticated };
    let mut writer = Writer::new();
    writer.i16(PRINCIPAL_VERSION);
    data.encode(&mut writer, PRINCIPAL_VERSION)?;
    writer.into_bytes()
}

/// Decodes a principal to `type:name`, and whether it has logged in with a delegation token. Returns `None` if it is invalid.
fn read_principal(bytes: Bytes) -> Option<(Arc<str>, bool)> {
    let mut reader = Reader::new(bytes);
    let version = reader.i16();
    let data = DefaultPrincipalData::decode(&mut reader, version).ok()?;
    if version != PRINCIPAL_VERSION {
        return None;
    }
    Some((format!("{}:{}", data.r#type, data.name).into(), data.token_authenticated))
}

fn read_address(bytes: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(bytes)
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .ok()
}

/// Returns the client's request, or an error if brokers may not forward such a request.
pub(crate) fn unwrap(request: &EnvelopeRequest) -> Result<(Inner, Request), ErrorCode> {
    let read = RequestHeader::from_frame(request.request_data.clone());
    let (header, mut reader) = read.map_err(|_| ErrorCode::UnsupportedVersion)?;
    let api_key = ApiKey::try_from(header.api_key).map_err(|()| ErrorCode::UnsupportedVersion)?;
    let address = read_address(&request.client_host_address);
    let address = address.filter(|_| api_key.is_forwarded()).ok_or(ErrorCode::InvalidRequest)?;
    if !api_key.stable_versions().contains(header.api_version) && !api_key.is_legacy(header.api_version) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let decoded = Request::decode(api_key, header.api_version, &mut reader);
    let decoded = decoded.map_err(|_| ErrorCode::UnsupportedVersion)?;
    let principal = request.request_principal.clone().and_then(read_principal);
    let (principal, is_token_authenticated) = principal.ok_or(ErrorCode::PrincipalDeserializationFailure)?;
    let RequestHeader { api_version, correlation_id, .. } = header;
    let client_id = header.client_id.as_deref().map(Arc::from);
    Ok((
        Inner { api_key, api_version, correlation_id, principal, is_token_authenticated, address, client_id },
        decoded,
    ))
}

pub(crate) fn wrap_answer(inner: &Inner, response: &Response) -> Response {
    if super::refusals::says_not_controller(response) {
        return refuse(ErrorCode::NotController);
    }
    let mut writer = Writer::new();
    ResponseHeader { correlation_id: inner.correlation_id }.encode(
        &mut writer,
        inner.api_key,
        inner.api_version,
    );
    let written = response.encode(inner.api_version, &mut writer).and_then(|()| writer.into_bytes());
    match written {
        Ok(bytes) => {
            Response::Envelope(EnvelopeResponse { response_data: Some(bytes), ..Default::default() })
        }
        Err(_) => refuse(ErrorCode::UnknownServerError),
    }
}

pub(crate) fn refuse(error: ErrorCode) -> Response {
    Response::Envelope(EnvelopeResponse { response_data: None, error_code: error.code() })
}

pub(crate) fn unwrap_answer(
    response: EnvelopeResponse,
    api_key: ApiKey,
    api_version: i16,
) -> Result<Response, DecodeError> {
    let mut reader = Reader::new(response.response_data.unwrap_or_default());
    ResponseHeader::decode(&mut reader, api_key, api_version)?;
    Response::decode(api_key, api_version, &mut reader)
}

/// Keeps the errors of a response that an older controller has given in a lower version than the client's.
pub(crate) fn raise_answer(response: &mut Response, client_version: i16) {
    if let Response::UpdateFeatures(response) = response
        && client_version >= SINGLE_FEATURE_ERROR_FROM
        && let Some(failed) = response.results.iter().find(|result| result.error_code != 0)
    {
        response.error_code = failed.error_code;
        response.error_message = failed.error_message.clone();
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::update_features_response::UpdatableFeatureResult;
    use protocol::messages::{DeleteTopicsRequest, DeleteTopicsResponse, UpdateFeaturesResponse};

    use super::*;
    use actor::event::{ConnectionId, ListenerId};

    fn context(peer: &str) -> RequestContext {
        RequestContext {
            connection: ConnectionId(1),
            listener: ListenerId(0),
            peer: peer.parse().expect("an address"),
            client_id: Some("admin".into()),
            principal: "User:ANONYMOUS".into(),
            api_version: 6,
            acts_as_node: false,
            is_token_authenticated: false,
        }
    }

    #[test]
    fn wrapped_requests_and_answers_are_unwrapped_unchanged() {
        let asked = Request::DeleteTopics(DeleteTopicsRequest { timeout_ms: 7, ..Default::default() });
        for (peer, address) in [("127.0.0.1:5", 4), ("[::1]:5", 16), ("[::ffff:10.0.0.1]:5", 4)] {
            let envelope = wrap(&asked, &context(peer)).expect("encoded");
            assert_eq!(envelope.client_host_address.len(), address, "{peer}");
            let principal = envelope.request_principal.clone().expect("a principal");
            assert_eq!(&principal[..], b"\0\0\x05User\x0aANONYMOUS\0\0");
            let (inner, request) = unwrap(&envelope).expect("a valid envelope");
            assert_eq!((inner.api_key, inner.api_version), (ApiKey::DeleteTopics, 6));
            assert_eq!(&*inner.principal, "User:ANONYMOUS");
            assert_eq!(inner.address, context(peer).peer.ip().to_canonical());
            assert!(matches!(request, Request::DeleteTopics(request) if request.timeout_ms == 7));
            let answer =
                Response::DeleteTopics(DeleteTopicsResponse { throttle_time_ms: 9, ..Default::default() });
            let Response::Envelope(answer) = wrap_answer(&inner, &answer) else { panic!() };
            let answer = unwrap_answer(answer, inner.api_key, inner.api_version);
            assert!(matches!(answer, Ok(Response::DeleteTopics(answer)) if answer.throttle_time_ms == 9));
        }
    }

    #[test]
    fn the_error_of_one_feature_reaches_a_client_whose_version_has_no_results() {
        let invalid = ErrorCode::InvalidUpdateVersion.code();
        for (codes, client_version, expected) in
            [([0, invalid], 2, invalid), ([0, 0], 2, 0), ([0, invalid], 1, 0)]
        {
            let results = codes.map(|error_code| UpdatableFeatureResult { error_code, ..Default::default() });
            let mut response = Response::UpdateFeatures(UpdateFeaturesResponse {
                results: results.into(),
                ..Default::default()
            });
            raise_answer(&mut response, client_version);
            assert!(
                matches!(response, Response::UpdateFeatures(response) if response.error_code == expected)
            );
        }
    }

    #[test]
    fn invalid_envelopes_are_refused() {
        let not_forwarded = wrap(&Request::Metadata(Default::default()), &context("127.0.0.1:5"));
        let mut bad_address =
            wrap(&Request::DeleteTopics(Default::default()), &context("127.0.0.1:5")).expect("encoded");
        bad_address.client_host_address = Bytes::from_static(&[1]);
        let garbage =
            EnvelopeRequest { request_data: Bytes::from_static(&[0, 20, 0]), ..bad_address.clone() };
        let valid =
            wrap(&Request::DeleteTopics(Default::default()), &context("127.0.0.1:5")).expect("encoded");
        let without_principal = EnvelopeRequest { request_principal: None, ..valid.clone() };
        let newer_principal = Some(Bytes::from_static(b"\0\x01\x05User\x02a\0\0"));
        let newer_principal = EnvelopeRequest { request_principal: newer_principal, ..valid };
        for (envelope, error) in [
            (not_forwarded.expect("encoded"), ErrorCode::InvalidRequest),
            (bad_address, ErrorCode::InvalidRequest),
            (garbage, ErrorCode::UnsupportedVersion),
            (without_principal, ErrorCode::PrincipalDeserializationFailure),
            (newer_principal, ErrorCode::PrincipalDeserializationFailure),
        ] {
            assert_eq!(unwrap(&envelope).err(), Some(error));
        }
    }
}
