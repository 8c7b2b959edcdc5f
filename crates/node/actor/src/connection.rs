//! An actor's view of a client connection. Incoming frames are queued until their request may start; a request that has
//! started is a *call*. There are two invariants: responses are sent in request order, and a call starts only after all
//! earlier calls have been answered. As an exception, a Produce request may start early if all unanswered calls are
//! also Produce requests.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use protocol::{ApiKey, Chunk, DecodeError, Request, RequestHeader, Str};

use crate::authentication::Login;
use crate::authorizer::Verdicts;
use crate::call::{Call, NextCall};
use crate::client_counts::ClientCounts;
use crate::event::{ConnectionId, Effect, ListenerId};
use crate::findings::Subject;
use crate::invalid_request::InvalidRequest;
use crate::message::WorkId;
use crate::served_apis::ServedApis;

/// The position of a call among the calls on its connection.
pub type Sequence = u64;

/// Whether a request of this API may start while earlier requests of the same API are still unanswered. Only Produce is
/// pipelined like this, because its records are appended immediately even though, with acks=all, its response has to
/// wait for the followers.
pub const fn is_pipelined(api_key: i16) -> bool {
    api_key == ApiKey::Produce as i16
}

/// The result of a call.
#[derive(Debug)]
enum Outcome {
    Waiting,
    Reply(Vec<Chunk>),
    /// The client expects no response (acks=0).
    Silence,
    /// Close the connection and drop its later calls.
    Close,
}

#[derive(Debug)]
struct StartedCall {
    is_pipelined: bool,
    outcome: Outcome,
}

/// The outcome of a connection's oldest call: the actor replies, sends nothing, or closes the connection.
#[derive(Debug)]
pub enum Departure {
    Reply(Vec<Chunk>),
    Silence,
    Close,
}

/// A client's connection.
#[derive(Debug)]
pub struct ClientConnection {
    pub listener: ListenerId,
    pub peer: SocketAddr,
    pub principal: Arc<str>,
    /// Whether the client has logged in with a delegation token. Such a client cannot use the APIs for tokens.
    pub is_token_authenticated: bool,
    /// `None` unless the listener uses SASL.
    pub(crate) login: Option<Box<Login>>,
    /// The client id of the most recent request. The connection's calls share this allocation, so the id is copied only
    /// when it changes.
    pub client_id: Option<Arc<str>>,
    /// The name and the version of the client's library, from its ApiVersions request.
    pub software: Option<Box<(Str, Str)>>,
    /// False if the client is known to have no quota. Must be reset to true whenever the principal, the client id or
    /// the quotas change, so that the next request looks the quotas up again.
    pub may_have_quota: bool,
    /// The size of the most recently started request.
    pub request_bytes: usize,
    /// The most recent fetch that had to wait. It may have been answered since. A connection has at most one waiting
    /// fetch.
    pub fetch: Option<WorkId>,
    /// What the authorizer has allowed this connection.
    pub verdicts: Verdicts,
    pub counts: ClientCounts,
    /// The group or the transactional id of the most recent request to a coordinator.
    pub subject: Subject,
    frames: VecDeque<Bytes>,
    calls: VecDeque<StartedCall>,
    /// The sequence number of the oldest call in `calls`.
    first: Sequence,
    closing: bool,
}

impl ClientConnection {
    /// A connection whose client needs no login. Actors use `Authenticator::open`.
    pub(crate) fn new(listener: ListenerId, peer: SocketAddr, principal: Arc<str>) -> ClientConnection {
        ClientConnection {
            listener,
            peer,
            principal,
            is_token_authenticated: false,
            login: None,
            client_id: None,
            software: None,
            may_have_quota: true,
            request_bytes: 0,
            fetch: None,
            verdicts: Verdicts::default(),
            counts: ClientCounts::default(),
            subject: Subject::Cluster,
            frames: VecDeque::new(),
            calls: VecDeque::new(),
            first: 0,
            closing: false,
        }
    }

    /// The number of frames and calls that have no response yet.
    pub fn unanswered(&self) -> usize {
        self.frames.len() + self.calls.len()
    }

    #[inline]
    pub fn push_frame(&mut self, frame: Bytes) {
        self.counts.bytes_in += frame.len() as u64;
        if !self.closing {
            self.frames.push_back(frame);
        }
    }

    /// Whether the client has logged in, or need not.
    pub fn is_logged_in(&self) -> bool {
        self.login.as_ref().is_none_or(|login| login.is_complete())
    }

    /// Decodes a frame and starts a call for it. An invalid request closes the connection with a warning, as in Kafka.
    pub(crate) fn start_call(
        &mut self,
        id: ConnectionId,
        frame: Bytes,
        served: ServedApis,
        effects: &mut Vec<Effect>,
    ) -> NextCall {
        self.request_bytes = frame.len();
        let sequence = self.start(is_pipelined(api_key(&frame)));
        self.read_call(id, sequence, frame, served).unwrap_or_else(|invalid| {
            let text = format!("{}: closed: {}", self.peer, invalid.describe(self.client_id.as_deref()));
            effects.push(Effect::WarnAboutClient { text });
            self.counts.add_error(invalid.error_code());
            self.close(sequence);
            NextCall::Settled
        })
    }

    /// Decodes a frame into a call. Fails if the frame is not a request that this connection may make.
    pub(crate) fn read_call(
        &mut self,
        connection: ConnectionId,
        sequence: Sequence,
        frame: Bytes,
        served: ServedApis,
    ) -> Result<NextCall, InvalidRequest> {
        let (header, mut reader) = RequestHeader::from_frame(frame).map_err(InvalidRequest::Header)?;
        let api_key = ApiKey::try_from(header.api_key)
            .map_err(|()| InvalidRequest::Header(DecodeError::UnknownApiKey(header.api_key)))?;
        if self.client_id.as_deref() != header.client_id.as_deref() {
            self.client_id = header.client_id.as_deref().map(Arc::from);
            self.may_have_quota = true;
        }
        self.counts.count_request(api_key);
        let RequestHeader { correlation_id, api_version: version, .. } = header;
        let call = Call { connection, sequence, correlation_id, api_key, api_version: version };
        if !served.contains(&api_key) {
            return Err(InvalidRequest::NotServed { api_key, version });
        }
        let supported = served.versions_of(api_key);
        if !supported.contains(version) {
            if api_key != ApiKey::ApiVersions {
                return Err(InvalidRequest::UnsupportedVersion { api_key, version, supported });
            }
            // An ApiVersions request in an unsupported version is answered with the list of supported versions, so that
            // the client can retry with one of them. The response is encoded in version 0, which every client can read.
            return Ok(NextCall::Answer(Call { api_version: 0, ..call }, served.unsupported_api_versions()));
        }
        let request = Request::decode(api_key, version, &mut reader)
            .map_err(|error| InvalidRequest::Body { api_key, version, error })?;
        Ok(NextCall::Handle(call, request))
    }

    /// Dequeues the next frame if it can be handled now: either no call is in progress, or both the frame and the
    /// oldest call allow pipelining.
    #[inline]
    pub(crate) fn next_frame(&mut self) -> Option<Bytes> {
        let frame = self.frames.front().filter(|_| !self.closing)?;
        let may_start = match self.calls.front() {
            None => true,
            Some(oldest) => oldest.is_pipelined && is_pipelined(api_key(frame)),
        };
        if may_start { self.frames.pop_front() } else { None }
    }

    pub(crate) fn start(&mut self, is_pipelined: bool) -> Sequence {
        self.calls.push_back(StartedCall { is_pipelined, outcome: Outcome::Waiting });
        self.first + self.calls.len() as u64 - 1
    }

    pub fn reply(&mut self, sequence: Sequence, chunks: Vec<Chunk>) {
        self.counts.count_response(&chunks);
        self.settle(sequence, Outcome::Reply(chunks));
    }

    /// Closes the connection after the reply. The call must be the newest one.
    pub(crate) fn reply_and_close(&mut self, sequence: Sequence, chunks: Vec<Chunk>) {
        debug_assert!(
            self.closing || sequence + 1 == self.first + self.calls.len() as u64,
            "the call is the newest one"
        );
        self.reply(sequence, chunks);
        self.calls.push_back(StartedCall { is_pipelined: false, outcome: Outcome::Close });
    }

    pub fn silence(&mut self, sequence: Sequence) {
        self.settle(sequence, Outcome::Silence);
    }

    pub fn close(&mut self, sequence: Sequence) {
        self.settle(sequence, Outcome::Close);
    }

    fn settle(&mut self, sequence: Sequence, outcome: Outcome) {
        let index = sequence.checked_sub(self.first).and_then(|index| usize::try_from(index).ok());
        let Some(call) = index.and_then(|index| self.calls.get_mut(index)) else {
            debug_assert!(self.closing, "only a closed connection has dropped a call without an outcome");
            return;
        };
        debug_assert!(matches!(call.outcome, Outcome::Waiting), "a request gets one response");
        call.outcome = outcome;
    }

    /// Removes the oldest call and returns its outcome. Returns `None` if the call has no outcome yet.
    pub fn depart(&mut self) -> Option<Departure> {
        if matches!(self.calls.front()?.outcome, Outcome::Waiting) {
            return None;
        }
        let StartedCall { outcome, .. } = self.calls.pop_front()?;
        self.first += 1;
        match outcome {
            Outcome::Reply(chunks) => Some(Departure::Reply(chunks)),
            Outcome::Silence => Some(Departure::Silence),
            Outcome::Waiting => None,
            Outcome::Close => {
                self.closing = true;
                self.frames.clear();
                self.calls.clear();
                Some(Departure::Close)
            }
        }
    }
}

/// The API key of a request, from its first two bytes. -1 if the frame is shorter.
pub(crate) fn api_key(frame: &Bytes) -> i16 {
    frame.first_chunk().map_or(-1, |bytes| i16::from_be_bytes(*bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::{Listener, Response};

    const SERVED: ServedApis =
        ServedApis::new(Listener::Broker, &[ApiKey::Produce, ApiKey::SaslHandshake, ApiKey::ApiVersions])
            .in_release(metadata::features::Release::Kafka43 { unstable: false });

    fn connection() -> ClientConnection {
        ClientConnection::new(ListenerId(0), "127.0.0.1:1".parse().unwrap(), "User:ANONYMOUS".into())
    }

    fn produce() -> Bytes {
        Bytes::from_static(&[0, 0, 0, 9])
    }

    fn fetch() -> Bytes {
        Bytes::from_static(&[0, 1, 0, 12])
    }

    /// A request with correlation id 7, no client id, and this body.
    fn request(api_key: ApiKey, api_version: u8, body: &[u8]) -> Bytes {
        let header = [0, api_key as u8, 0, api_version, 0, 0, 0, 7, 0xff, 0xff];
        [&header[..], body].concat().into()
    }

    fn reply(text: &'static str) -> Vec<Chunk> {
        vec![Chunk::Bytes(Bytes::from_static(text.as_bytes()))]
    }

    fn departed(connection: &mut ClientConnection) -> Vec<String> {
        let mut seen = Vec::new();
        while let Some(departure) = connection.depart() {
            seen.push(match departure {
                Departure::Reply(chunks) => format!("{chunks:?}").split('"').nth(1).unwrap_or("").to_owned(),
                Departure::Silence => "silence".into(),
                Departure::Close => "close".into(),
            });
        }
        seen
    }

    #[test]
    fn only_produce_starts_while_produce_is_unanswered() {
        for (frames, started) in [
            (vec![produce(), produce(), produce()], 3),
            (vec![produce(), fetch(), produce()], 1),
            (vec![fetch(), produce()], 1),
            (vec![fetch(), fetch()], 1),
        ] {
            let mut connection = connection();
            frames.iter().for_each(|frame| connection.push_frame(frame.clone()));
            let mut count = 0;
            while let Some(frame) = connection.next_frame() {
                connection.start(is_pipelined(api_key(&frame)));
                count += 1;
            }
            assert_eq!(count, started, "{frames:?}");
        }
    }

    #[test]
    fn answers_leave_in_the_order_of_the_frames() {
        let mut connection = connection();
        let calls: Vec<_> = (0..3).map(|_| connection.start(true)).collect();
        connection.reply(calls[2], reply("three"));
        connection.silence(calls[1]);
        assert_eq!(departed(&mut connection), Vec::<String>::new());
        connection.reply(calls[0], reply("one"));
        assert_eq!(departed(&mut connection), ["one", "silence", "three"]);
        let next = connection.start(false);
        connection.reply(next, reply("four"));
        assert_eq!(departed(&mut connection), ["four"]);
    }

    #[test]
    fn a_closed_connection_drops_later_calls_and_frames() {
        let mut connection = connection();
        let (first, second) = (connection.start(true), connection.start(true));
        connection.push_frame(produce());
        connection.reply(second, reply("never"));
        connection.close(first);
        assert_eq!(departed(&mut connection), ["close"]);
        connection.push_frame(produce());
        assert_eq!(connection.next_frame(), None);
    }

    #[test]
    fn a_frame_is_handled_answered_or_closes_the_connection() {
        let handshake = request(ApiKey::SaslHandshake, 1, b"\0\x05PLAIN");
        let produce = request(ApiKey::Produce, 3, &[0xff, 0xff, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0]);
        for (frame, expected) in [
            (handshake, "handle"),
            (produce, "handle"),
            (request(ApiKey::ApiVersions, 0, &[]), "handle"),
            (request(ApiKey::ApiVersions, 99, &[0]), "answer"),
            // These frames close the connection: an unsupported version, an API that is not served, a truncated body,
            // and bytes that are not a request at all.
            (request(ApiKey::SaslHandshake, 99, b"\0\x05PLAIN"), "close"),
            (request(ApiKey::Heartbeat, 0, &[]), "close"),
            (request(ApiKey::SaslHandshake, 1, b"\0\x05PL"), "close"),
            (Bytes::from_static(&[0]), "close"),
        ] {
            let mut connection = connection();
            let mut effects = Vec::new();
            let next = match connection.start_call(ConnectionId(1), frame.clone(), SERVED, &mut effects) {
                NextCall::Handle(call, _) => {
                    assert_eq!(call.correlation_id, 7);
                    "handle"
                }
                NextCall::Answer(call, response) => {
                    assert!(call.api_version == 0 && matches!(response, Response::ApiVersions(_)));
                    "answer"
                }
                NextCall::Settled => "close",
            };
            assert_eq!(next, expected, "{frame:?}");
            assert_eq!(departed(&mut connection) == ["close"], expected == "close");
            assert_eq!(effects.len(), usize::from(expected == "close"));
        }
    }

    #[test]
    fn the_warning_names_the_client_and_its_request() {
        let with_id = Bytes::from_static(b"\0\x11\0\x07\0\0\0\x07\0\x03a\nb");
        for (frame, expected) in [
            (with_id, r#"client "a\nb" has sent SaslHandshake v7, but the supported versions are 0-1"#),
            (request(ApiKey::Heartbeat, 0, &[]), "has sent Heartbeat v0, which this listener does not serve"),
            (
                request(ApiKey::SaslHandshake, 1, b"\0"),
                "a malformed SaslHandshake v1: the message ends too early",
            ),
            (
                Bytes::from_static(&[9, 9, 0, 0, 0, 0, 0, 7]),
                "an invalid request header: unknown API key 2313",
            ),
        ] {
            let mut effects = Vec::new();
            connection().start_call(ConnectionId(1), frame, SERVED, &mut effects);
            let [Effect::WarnAboutClient { text }] = &effects[..] else { panic!("{effects:?}") };
            assert!(text.starts_with("127.0.0.1:1: closed: ") && text.ends_with(expected), "{text}");
        }
    }
}
