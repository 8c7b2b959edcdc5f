//! Requests and responses as the bytes that clients send and receive.

use bytes::Bytes;
use protocol::{ApiKey, Chunk, Reader, Request, RequestHeader, Response, ResponseHeader, Writer};

/// The frame of a request, without its size prefix.
pub fn encode_request(correlation_id: i32, api_version: i16, request: &Request) -> Bytes {
    let api_key = request.api_key().code();
    let mut writer = Writer::new();
    let header = RequestHeader { api_key, api_version, correlation_id, client_id: Some("test".into()) };
    header.encode(&mut writer).unwrap();
    request.encode(api_version, &mut writer).unwrap();
    writer.into_bytes().unwrap()
}

pub fn correlation_id(frame: &Bytes) -> i32 {
    i32::from_be_bytes(frame[4..8].try_into().unwrap())
}

/// Decodes the frame of a response, with its size prefix.
pub fn decode_response(frame: &Bytes, api_key: ApiKey, api_version: i16) -> Response {
    let mut reader = Reader::new(frame.clone());
    assert_eq!(reader.i32() as usize, frame.len() - 4, "size prefix");
    ResponseHeader::decode(&mut reader, api_key, api_version).unwrap();
    Response::decode(api_key, api_version, &mut reader).unwrap()
}

/// The bytes that the server writes for these chunks.
pub fn bytes_of(chunks: Vec<Chunk>) -> Bytes {
    let mut frame = Vec::new();
    for chunk in chunks {
        match chunk {
            Chunk::Bytes(bytes) => frame.extend_from_slice(&bytes),
            Chunk::File(slice) => frame.extend(slice.read().unwrap()),
        }
    }
    Bytes::from(frame)
}
