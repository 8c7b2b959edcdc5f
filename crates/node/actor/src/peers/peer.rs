//! One peer: the state of its connection, the versions that it supports, and the requests to it.

use std::collections::VecDeque;

use bytes::Bytes;
use platform::Time;
use protocol::{ApiKey, Chunk, Request, Response, Versions};
use types::NodeId;

use super::frames::{self, ApiVersionsAnswer};
use super::{Done, Failure, HeaderTags, PeerSettings, older_versions};
use crate::event::{Address, ConnectionId};

#[derive(Debug)]
enum State {
    Idle,
    Backoff {
        until_us: u64,
    },
    Dialing {
        connection: ConnectionId,
        deadline_us: u64,
    },
    /// Asks the peer which versions it supports. `version` is the version of this ApiVersions request, and
    /// `correlation_id` is `None` until the request is sent.
    CheckingApiVersions {
        connection: ConnectionId,
        deadline_us: u64,
        version: i16,
        correlation_id: Option<i32>,
    },
    Ready {
        connection: ConnectionId,
        since_us: u64,
    },
}

#[derive(Debug)]
struct Unsent<T> {
    request: Request,
    tags: HeaderTags,
    token: T,
    deadline_us: u64,
}

#[derive(Debug)]
struct Sent<T> {
    token: T,
    deadline_us: u64,
    correlation_id: i32,
    api_key: ApiKey,
    version: i16,
    /// The version of the request inside an Envelope. For other requests it equals `version`.
    inner_version: i16,
}

type Ended<T> = (T, Result<(i16, Response), Failure>);

/// The result of handling an event or writing requests.
pub(super) struct PeerOutput<T> {
    pub frames: Vec<(ConnectionId, Vec<Chunk>)>,
    pub done: Vec<Ended<T>>,
    /// The header tags of the response in `done`, which has at most one.
    pub tags: HeaderTags,
    /// If the connection has become unusable, this holds the reason.
    pub broken: Option<String>,
}

impl<T> PeerOutput<T> {
    fn nothing() -> PeerOutput<T> {
        PeerOutput { frames: Vec::new(), done: Vec::new(), tags: HeaderTags::default(), broken: None }
    }

    fn broken(reason: impl ToString) -> PeerOutput<T> {
        PeerOutput { broken: Some(reason.to_string()), ..PeerOutput::nothing() }
    }
}

/// A peer with its requests. `PeerConnections` calls it for each event and carries out the returned `PeerOutput`.
#[derive(Debug)]
pub(super) struct Peer<T> {
    pub address: Address,
    /// The number of consecutive failures.
    pub failures: u32,
    /// The cause of the latest one.
    pub last_failure: String,
    state: State,
    versions: Vec<(i16, Versions)>,
    unsent: VecDeque<Unsent<T>>,
    sent: VecDeque<Sent<T>>,
    last_correlation_id: i32,
}

impl<T> Peer<T> {
    pub fn new(address: Address) -> Peer<T> {
        Peer {
            address,
            failures: 0,
            last_failure: String::new(),
            state: State::Idle,
            versions: Vec::new(),
            unsent: VecDeque::new(),
            sent: VecDeque::new(),
            last_correlation_id: 0,
        }
    }

    pub fn count(&self) -> usize {
        self.unsent.len() + self.sent.len()
    }

    pub fn is_in_backoff(&self, now: Time) -> bool {
        matches!(self.state, State::Backoff { until_us } if until_us > now.monotonic_us)
    }

    pub fn needs_dial(&self) -> bool {
        matches!(self.state, State::Idle | State::Backoff { .. })
    }

    pub fn push(&mut self, request: Request, tags: HeaderTags, token: T, deadline_us: u64) {
        self.unsent.push_back(Unsent { request, tags, token, deadline_us });
    }

    pub fn dial(&mut self, connection: ConnectionId, deadline_us: u64) {
        debug_assert!(self.needs_dial() && self.sent.is_empty(), "a peer has one connection");
        self.state = State::Dialing { connection, deadline_us };
    }

    pub fn on_dialed(&mut self) -> PeerOutput<T> {
        if let State::Dialing { connection, deadline_us } = self.state {
            let version = ApiKey::ApiVersions.previous_stable_versions().max;
            self.state =
                State::CheckingApiVersions { connection, deadline_us, version, correlation_id: None };
        }
        PeerOutput::nothing()
    }

    fn next_correlation_id(&mut self) -> i32 {
        self.last_correlation_id = self.last_correlation_id.checked_add(1).unwrap_or(0);
        self.last_correlation_id
    }

    /// Encodes the requests that can be sent now.
    pub fn write(&mut self, settings: &PeerSettings) -> PeerOutput<T> {
        match self.state {
            State::CheckingApiVersions { connection, deadline_us, version, correlation_id: None } => {
                let id = self.next_correlation_id();
                self.state =
                    State::CheckingApiVersions { connection, deadline_us, version, correlation_id: Some(id) };
                match frames::encode_api_versions(version, id, &settings.client_id) {
                    Ok(chunks) => PeerOutput { frames: vec![(connection, chunks)], ..PeerOutput::nothing() },
                    Err(error) => PeerOutput::broken(error),
                }
            }
            State::Ready { connection, .. } => self.write_requests(connection, settings),
            _ => PeerOutput::nothing(),
        }
    }

    fn write_requests(&mut self, connection: ConnectionId, settings: &PeerSettings) -> PeerOutput<T> {
        let mut output = PeerOutput::nothing();
        while let Some(Unsent { mut request, tags, token, deadline_us }) = self.unsent.pop_front() {
            let api_key = request.api_key();
            let correlation_id = self.next_correlation_id();
            let version = frames::common_version(api_key, &self.versions);
            let encoded = version.and_then(|version| {
                let inner_version = match &mut request {
                    Request::Envelope(envelope) => older_versions::adapt_envelope(envelope, &self.versions)?,
                    _ => version,
                };
                let client_id = &settings.client_id;
                let chunks =
                    frames::encode_with_tags(request, &tags, version, correlation_id, client_id).ok()?;
                Some((version, inner_version, chunks))
            });
            match encoded {
                Some((version, inner_version, chunks)) => {
                    output.frames.push((connection, chunks));
                    self.sent.push_back(Sent {
                        token,
                        deadline_us,
                        correlation_id,
                        api_key,
                        version,
                        inner_version,
                    });
                }
                None => output.done.push((token, Err(Failure::UnsupportedVersion))),
            }
        }
        output
    }

    pub fn on_frame(&mut self, now: Time, frame: Bytes) -> PeerOutput<T> {
        match self.state {
            State::CheckingApiVersions {
                connection,
                deadline_us,
                version,
                correlation_id: Some(correlation_id),
            } => match frames::decode_api_versions(frame, version, correlation_id) {
                Ok(ApiVersionsAnswer::Versions(versions)) => {
                    self.versions = versions;
                    self.failures = 0;
                    self.state = State::Ready { connection, since_us: now.monotonic_us };
                    PeerOutput::nothing()
                }
                Ok(ApiVersionsAnswer::RetryWith(version)) => {
                    self.state =
                        State::CheckingApiVersions { connection, deadline_us, version, correlation_id: None };
                    PeerOutput::nothing()
                }
                Err(reason) => PeerOutput::broken(reason),
            },
            State::Ready { .. } => self.on_answer(frame),
            _ => PeerOutput::broken("the peer sent a response without a request"),
        }
    }

    fn on_answer(&mut self, frame: Bytes) -> PeerOutput<T> {
        let Some(sent) = self.sent.pop_front() else {
            return PeerOutput::broken("the peer sent a response without a request");
        };
        let has_tags = sent.api_key.response_header_version(sent.version) >= 1;
        let tags = if has_tags { HeaderTags::from_response(frame.clone()) } else { HeaderTags::default() };
        match frames::decode(frame, sent.api_key, sent.version, sent.correlation_id) {
            Ok(response) => PeerOutput {
                done: vec![(sent.token, Ok((sent.inner_version, response)))],
                tags,
                ..PeerOutput::nothing()
            },
            Err(reason) => {
                let done = vec![(sent.token, Err(Failure::Disconnected))];
                PeerOutput { done, ..PeerOutput::broken(reason) }
            }
        }
    }

    /// How long the connection has been ready, in microseconds.
    pub fn ready_us(&self, now: Time) -> u64 {
        match self.state {
            State::Ready { since_us, .. } => now.monotonic_us.saturating_sub(since_us),
            _ => 0,
        }
    }

    pub fn take_connection(&mut self) -> Option<ConnectionId> {
        match std::mem::replace(&mut self.state, State::Idle) {
            State::Dialing { connection, .. }
            | State::CheckingApiVersions { connection, .. }
            | State::Ready { connection, .. } => Some(connection),
            State::Idle | State::Backoff { .. } => None,
        }
    }

    /// Starts the backoff after a failure. Returns a message to log, but only for the first of a series of consecutive
    /// failures.
    pub fn back_off(&mut self, until_us: u64, id: NodeId, reason: &str) -> Option<String> {
        debug_assert!(self.count() == 0, "the requests of a failed connection have ended");
        self.state = State::Backoff { until_us };
        self.failures = self.failures.saturating_add(1);
        reason.clone_into(&mut self.last_failure);
        (self.failures == 1).then(|| format!("connection to node {id} at {} failed: {reason}", self.address))
    }

    pub fn end_backoff(&mut self, now: Time) -> bool {
        let is_over = matches!(self.state, State::Backoff { until_us } if until_us <= now.monotonic_us);
        if is_over {
            self.state = State::Idle;
        }
        is_over
    }

    pub fn fail_all(&mut self, id: NodeId, failure: Failure) -> Vec<Done<T>> {
        let sent = std::mem::take(&mut self.sent).into_iter().map(|one| one.token);
        let unsent = std::mem::take(&mut self.unsent).into_iter().map(|one| one.token);
        sent.chain(unsent).map(|token| Done::failed(token, id, failure)).collect()
    }

    /// Removes the requests whose deadline has passed, and returns them as timed out.
    pub fn take_late(&mut self, now: Time, id: NodeId) -> Vec<Done<T>> {
        let mut late = Vec::new();
        let done = |token| Done::failed(token, id, Failure::TimedOut);
        for one in std::mem::take(&mut self.sent) {
            if one.deadline_us <= now.monotonic_us {
                late.push(done(one.token))
            } else {
                self.sent.push_back(one)
            }
        }
        for one in std::mem::take(&mut self.unsent) {
            if one.deadline_us <= now.monotonic_us {
                late.push(done(one.token))
            } else {
                self.unsent.push_back(one)
            }
        }
        late
    }

    /// The next time at which a request times out, the connection set-up times out, or the backoff ends, in monotonic
    /// microseconds.
    pub fn deadline(&self) -> Option<u64> {
        let own = match self.state {
            State::Backoff { until_us } => Some(until_us),
            State::Dialing { deadline_us, .. } | State::CheckingApiVersions { deadline_us, .. } => {
                Some(deadline_us)
            }
            State::Idle | State::Ready { .. } => None,
        };
        let sent = self.sent.iter().map(|one| one.deadline_us);
        let unsent = self.unsent.iter().map(|one| one.deadline_us);
        own.into_iter().chain(sent).chain(unsent).min()
    }
}
