//! Defines `Call`, a request that is waiting for its response, and encodes the response frame.

use bytes::{BufMut, Bytes, BytesMut};
use protocol::{ApiKey, Chunk, EncodeError, Records, Request, Response, ResponseHeader, Writer};

use crate::connection::Sequence;
use crate::event::ConnectionId;
use crate::peers::HeaderTags;

/// A request that has no response yet.
#[derive(Clone, Copy, Debug)]
pub struct Call {
    pub connection: ConnectionId,
    pub sequence: Sequence,
    pub correlation_id: i32,
    pub api_key: ApiKey,
    pub api_version: i16,
}

/// Tells the actor what to do with the next frame of a connection.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "a box would cost an allocation for each request")]
pub enum NextCall {
    /// Handle the request and answer the call.
    Handle(Call, Request),
    /// The request is ApiVersions in an unsupported version. Send this response without running a handler.
    Answer(Call, Response),
    /// The frame needs no handler: it is invalid, so that the connection has to be closed, or it belongs to a login.
    /// Send the connection's departures.
    Settled,
}

/// Encodes the whole frame of a response, with its size prefix.
pub fn encode(call: &Call, response: &Response) -> Result<Vec<Chunk>, EncodeError> {
    let mut writer = Writer::with_capacity(256 + expected_size(response));
    writer.i32(0);
    ResponseHeader { correlation_id: call.correlation_id }.encode(
        &mut writer,
        call.api_key,
        call.api_version,
    );
    finish(call, response, writer)
}

/// Like `encode`, with tagged fields in the header. A version without tagged fields drops them.
pub fn encode_with_tags(
    call: &Call,
    response: &Response,
    tags: &HeaderTags,
) -> Result<Vec<Chunk>, EncodeError> {
    if tags.is_empty() || call.api_key.response_header_version(call.api_version) < 1 {
        return encode(call, response);
    }
    let mut writer = Writer::new();
    writer.i32(0);
    tags.encode_response(call.correlation_id, &mut writer)?;
    finish(call, response, writer)
}

/// Appends the response to a frame that has its header.
fn finish(call: &Call, response: &Response, mut writer: Writer) -> Result<Vec<Chunk>, EncodeError> {
    response.encode(call.api_version, &mut writer)?;
    let size =
        u32::try_from(writer.size().saturating_sub(4)).map_err(|_| EncodeError::TooLong(usize::MAX))?;
    let mut chunks = writer.finish();
    if let Some(Chunk::Bytes(first)) = chunks.first_mut() {
        *first = with_size(std::mem::take(first), size);
    }
    Ok(chunks)
}

/// The writer copies small records, and would copy them again each time that its buffer grows.
fn expected_size(response: &Response) -> usize {
    const FIELDS_BYTES: usize = 40;
    const COPIED_BYTES_MAX: usize = 4096;
    let Response::Fetch(fetch) = response else { return 0 };
    let partitions = fetch.responses.iter().flat_map(|topic| &topic.partitions);
    let sizes = partitions.map(|partition| match &partition.records {
        Records::Bytes(bytes) if bytes.len() < COPIED_BYTES_MAX => FIELDS_BYTES + bytes.len(),
        _ => FIELDS_BYTES,
    });
    sizes.sum()
}

/// Overwrites the first four bytes with the frame size. The buffer is not shared yet, so it is modified in place
/// without a copy.
fn with_size(bytes: Bytes, size: u32) -> Bytes {
    let mut bytes = bytes.try_into_mut().unwrap_or_else(|shared| BytesMut::from(&shared[..]));
    if let Some(mut head) = bytes.get_mut(..4) {
        head.put_u32(size);
    }
    bytes.freeze()
}
