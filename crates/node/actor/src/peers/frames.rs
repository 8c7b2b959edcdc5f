//! Encodes requests to a peer and decodes its responses. The first request on each connection is ApiVersions,
//! which returns the versions that the peer supports.

use bytes::Bytes;
use protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use protocol::{
    ApiKey, Chunk, EncodeError, ErrorCode, Message, Reader, Request, RequestHeader, Response, ResponseHeader,
    Str, Versions, Writer,
};

use super::{HeaderTags, older_versions};

const SOFTWARE_NAME: &str = "barnabas";

/// How the peer has answered ApiVersions.
pub(super) enum ApiVersionsAnswer {
    Versions(Vec<(i16, Versions)>),
    /// The peer does not support the version that was used. The request must be retried with the given version.
    RetryWith(i16),
}

/// Encodes the whole frame of a request: size, header, body.
pub fn encode(
    request: Request,
    version: i16,
    correlation_id: i32,
    client_id: &str,
) -> Result<Vec<Chunk>, EncodeError> {
    encode_with_tags(request, &HeaderTags::default(), version, correlation_id, client_id)
}

pub(super) fn encode_with_tags(
    mut request: Request,
    tags: &HeaderTags,
    version: i16,
    correlation_id: i32,
    client_id: &str,
) -> Result<Vec<Chunk>, EncodeError> {
    older_versions::adapt(&mut request, version);
    let header = RequestHeader {
        api_key: request.api_key().code(),
        api_version: version,
        correlation_id,
        client_id: Some(Str::from(client_id)),
    };
    let mut writer = Writer::frame();
    if tags.is_empty() || request.api_key().request_header_version(version) < 2 {
        header.encode(&mut writer)?;
    } else {
        tags.encode(&header, &mut writer)?;
    }
    request.encode(version, &mut writer)?;
    writer.finish_frame()
}

/// Decodes a response without its size prefix, and checks its correlation id.
pub fn decode(frame: Bytes, api_key: ApiKey, version: i16, correlation_id: i32) -> Result<Response, String> {
    let mut reader = Reader::new(frame);
    let header = ResponseHeader::decode(&mut reader, api_key, version).map_err(|error| error.to_string())?;
    if header.correlation_id != correlation_id {
        return Err(format!(
            "the response has correlation id {} instead of {correlation_id}",
            header.correlation_id
        ));
    }
    Response::decode(api_key, version, &mut reader).map_err(|error| format!("{api_key} v{version}: {error}"))
}

pub(super) fn encode_api_versions(
    version: i16,
    correlation_id: i32,
    client_id: &str,
) -> Result<Vec<Chunk>, EncodeError> {
    encode(Request::ApiVersions(api_versions_request()), version, correlation_id, client_id)
}

/// Builds the request that asks the peer for its supported versions and reports the name of this software.
pub fn api_versions_request() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: Str::from_static(SOFTWARE_NAME),
        client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
        ..Default::default()
    }
}

/// Decodes the response to ApiVersions. If the peer does not know the version of the request, it answers in
/// version 0, with the versions of ApiVersions that it supports.
pub(super) fn decode_api_versions(
    frame: Bytes,
    version: i16,
    correlation_id: i32,
) -> Result<ApiVersionsAnswer, String> {
    let mut reader = Reader::new(frame.clone());
    let _ = reader.i32();
    let code = ErrorCode::from(reader.i16());
    reader.check().map_err(|error| error.to_string())?;
    if code == ErrorCode::UnsupportedVersion && version > 0 {
        let mut reader = Reader::new(frame);
        let _ = reader.i32();
        let answer = ApiVersionsResponse::decode(&mut reader, 0).map_err(|error| error.to_string())?;
        let known = supported_versions(&answer);
        let common = common_version(ApiKey::ApiVersions, &known).filter(|common| *common < version);
        return Ok(ApiVersionsAnswer::RetryWith(common.unwrap_or(0)));
    }
    match decode(frame, ApiKey::ApiVersions, version, correlation_id)? {
        Response::ApiVersions(answer) if !code.is_error() => {
            Ok(ApiVersionsAnswer::Versions(supported_versions(&answer)))
        }
        _ => Err(format!("ApiVersions: {code}")),
    }
}

fn supported_versions(answer: &ApiVersionsResponse) -> Vec<(i16, Versions)> {
    answer.api_keys.iter().map(|row| (row.api_key, Versions::new(row.min_version, row.max_version))).collect()
}

/// The highest version of an API that both this node and the peer support. This node supports the same versions as the
/// Kafka release that it implements.
pub(super) fn common_version(api_key: ApiKey, theirs: &[(i16, Versions)]) -> Option<i16> {
    let (_, theirs) = theirs.iter().find(|(key, _)| *key == api_key.code())?;
    api_key.previous_stable_versions().highest_common(*theirs)
}
