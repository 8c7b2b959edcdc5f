//! Merges the responses to the parts of a split Produce request into a single response.

use bytes::{Bytes, BytesMut};
use protocol::Chunk;
use protocol::messages::produce_response::{NodeEndpoint, ProduceResponse};
use protocol::{ApiKey, Message, Reader, ResponseHeader, Writer};

use super::Part;

/// The response that has been assembled so far. `None` if no split request is in progress, or if the client expects no
/// response (acks=0).
#[derive(Debug, Default)]
pub struct ResponseJoiner(Option<Box<(ResponseHeader, ProduceResponse)>>);

/// Joining failed, either because the response to a part is not a Produce response, or because the joined response is
/// too large for a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot build the response to a large Produce request; this is a bug in Barnabas")]
pub struct JoinError;

impl ResponseJoiner {
    /// Adds the encoded response to one part of the request. Returns the complete response if this was the last part,
    /// and no chunks otherwise.
    pub fn add(&mut self, part: Part, answer: Vec<Chunk>) -> Result<Vec<Chunk>, JoinError> {
        if !answer.is_empty() {
            let (header, answer) = read(part.api_version, answer)?;
            match &mut self.0 {
                None => self.0 = Some(Box::new((header, answer))),
                Some(whole) => append(&mut whole.1, answer, part.continues_topic),
            }
        }
        if !part.is_last {
            return Ok(Vec::new());
        }
        self.0.take().map_or(Ok(Vec::new()), |whole| write(part.api_version, &whole.0, &whole.1))
    }
}

fn append(whole: &mut ProduceResponse, part: ProduceResponse, continues_topic: bool) {
    let mut topics = part.responses.into_iter();
    if continues_topic && let Some(last) = whole.responses.last_mut() {
        last.partition_responses
            .extend(topics.next().into_iter().flat_map(|topic| topic.partition_responses));
    }
    whole.responses.extend(topics);
    whole.throttle_time_ms = whole.throttle_time_ms.max(part.throttle_time_ms);
    part.node_endpoints.into_iter().for_each(|endpoint| add_endpoint(&mut whole.node_endpoints, endpoint));
}

/// Inserts `endpoint`, keeping the list sorted by node id as in the broker's responses. It replaces any earlier entry
/// for the same node, whose address may have changed.
fn add_endpoint(endpoints: &mut Vec<NodeEndpoint>, endpoint: NodeEndpoint) {
    match endpoints.binary_search_by_key(&endpoint.node_id, |known| known.node_id) {
        Ok(at) => endpoints[at] = endpoint,
        Err(at) => endpoints.insert(at, endpoint),
    }
}

fn read(api_version: i16, answer: Vec<Chunk>) -> Result<(ResponseHeader, ProduceResponse), JoinError> {
    let mut reader = Reader::new(one_piece(answer)?);
    // Skip the response's size prefix.
    reader.i32();
    let header = ResponseHeader::decode(&mut reader, ApiKey::Produce, api_version).map_err(|_| JoinError)?;
    let response = ProduceResponse::decode(&mut reader, api_version).map_err(|_| JoinError)?;
    Ok((header, response))
}

fn one_piece(chunks: Vec<Chunk>) -> Result<Bytes, JoinError> {
    if let [Chunk::Bytes(bytes)] = &chunks[..] {
        return Ok(bytes.clone());
    }
    let mut all = BytesMut::new();
    for chunk in chunks {
        let Chunk::Bytes(bytes) = chunk else { return Err(JoinError) };
        all.extend_from_slice(&bytes);
    }
    Ok(all.freeze())
}

fn write(
    api_version: i16,
    header: &ResponseHeader,
    response: &ProduceResponse,
) -> Result<Vec<Chunk>, JoinError> {
    let mut writer = Writer::frame();
    header.encode(&mut writer, ApiKey::Produce, api_version);
    response.encode(&mut writer, api_version).map_err(|_| JoinError)?;
    writer.finish_frame().map_err(|_| JoinError)
}
