//! The headers of requests and responses.

use bytes::Bytes;

use crate::{ApiKey, DecodeError, EncodeError, Reader, Str, Writer};

/// The request header: version 1, or version 2 with tagged fields if the API version is flexible.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestHeader {
    pub api_key: i16,
    pub api_version: i16,
    pub correlation_id: i32,
    pub client_id: Option<Str>,
}

impl RequestHeader {
    /// Decodes the header and leaves the reader at the start of the body. An unknown API key is an error. An unknown
    /// API version is accepted and treated like the newest known version, so that the caller can answer an ApiVersions
    /// request of any version.
    pub fn decode(reader: &mut Reader) -> Result<RequestHeader, DecodeError> {
        reader.set_flexible(false);
        let mut header = RequestHeader {
            api_key: reader.i16(),
            api_version: reader.i16(),
            correlation_id: reader.i32(),
            client_id: None,
        };
        reader.check()?;
        let api_key =
            ApiKey::try_from(header.api_key).map_err(|()| DecodeError::UnknownApiKey(header.api_key))?;
        // The client id is never a compact string, not even in version 2 of the header.
        header.client_id = reader.nullable_string(true);
        reader.set_flexible(api_key.request_header_version(header.api_version) >= 2);
        reader.skip_tags();
        reader.check().map(|()| header)
    }

    pub fn encode(&self, writer: &mut Writer) -> Result<(), EncodeError> {
        writer.set_flexible(false);
        writer.i16(self.api_key);
        writer.i16(self.api_version);
        writer.i32(self.correlation_id);
        writer.nullable_string(true, &self.client_id);
        let version = ApiKey::try_from(self.api_key)
            .map_or(1, |api_key| api_key.request_header_version(self.api_version));
        writer.set_flexible(version >= 2);
        writer.tag_count(0);
        writer.check()
    }

    /// Decodes the request header of a frame. Also returns a reader positioned at the start of the body.
    #[inline]
    pub fn from_frame(frame: Bytes) -> Result<(RequestHeader, Reader), DecodeError> {
        let mut reader = Reader::new(frame);
        RequestHeader::decode(&mut reader).map(|header| (header, reader))
    }
}

/// The response header: version 0, or version 1 with tagged fields if the API version is flexible. ApiVersions
/// always has version 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ResponseHeader {
    pub correlation_id: i32,
}

impl ResponseHeader {
    pub fn decode(
        reader: &mut Reader,
        api_key: ApiKey,
        api_version: i16,
    ) -> Result<ResponseHeader, DecodeError> {
        let correlation_id = reader.i32();
        reader.set_flexible(api_key.response_header_version(api_version) >= 1);
        reader.skip_tags();
        reader.check().map(|()| ResponseHeader { correlation_id })
    }

    pub fn encode(&self, writer: &mut Writer, api_key: ApiKey, api_version: i16) {
        writer.i32(self.correlation_id);
        writer.set_flexible(api_key.response_header_version(api_version) >= 1);
        writer.tag_count(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(bytes: &'static [u8], expected: Result<(i16, Option<&str>, usize), DecodeError>) {
        let result = RequestHeader::from_frame(Bytes::from_static(bytes)).map(|(header, reader)| {
            let mut writer = Writer::new();
            header.encode(&mut writer).unwrap();
            let written = writer.into_bytes().unwrap();
            assert_eq!(written, bytes[..written.len()]);
            (header.api_version, header.client_id, reader.remaining())
        });
        assert_eq!(result, expected.map(|(version, client, rest)| (version, client.map(Str::from), rest)));
    }

    #[test]
    fn request_headers_are_decoded_and_encoded() {
        check(b"\x00\x03\x00\x01\x00\x00\x00\x07\x00\x01aX", Ok((1, Some("a"), 1)));
        check(b"\x00\x03\x00\x01\x00\x00\x00\x07\xff\xffXY", Ok((1, None, 2)));
        check(b"\x00\x03\x00\x09\x00\x00\x00\x07\x00\x01a\x00X", Ok((9, Some("a"), 1)));
        // An unknown, newer version of ApiVersions has header version 2.
        check(b"\x00\x12\x00\x63\x00\x00\x00\x07\x00\x01a\x00X", Ok((99, Some("a"), 1)));
        check(b"\x00\x04\x00\x00\x00\x00\x00\x07\x00\x00", Err(DecodeError::UnknownApiKey(4)));
        check(b"\x00\x03\x00\x01\x00\x00", Err(DecodeError::Truncated));
    }

    #[test]
    fn response_headers_are_decoded_and_encoded() {
        for (api_key, version, size) in
            [(ApiKey::Metadata, 8, 4), (ApiKey::Metadata, 9, 5), (ApiKey::ApiVersions, 4, 4)]
        {
            let mut writer = Writer::new();
            ResponseHeader { correlation_id: 7 }.encode(&mut writer, api_key, version);
            let bytes = writer.into_bytes().unwrap();
            assert_eq!(bytes.len(), size);
            let header = ResponseHeader::decode(&mut Reader::new(bytes), api_key, version);
            assert_eq!(header, Ok(ResponseHeader { correlation_id: 7 }));
        }
    }
}
