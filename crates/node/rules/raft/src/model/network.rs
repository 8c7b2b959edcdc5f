//! The messages in flight between the model's nodes. Any message may be delivered next, or never. Correlation ids are
//! *renamed* to a number that identifies the connection, so that two states compare as equal if they only differ in how
//! many requests were sent in the past.

use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use types::{LeaderEpoch, NodeId};

use crate::connections::ConnectionState;
use crate::machine::{Raft, Token};
use crate::message::{Answer, Body, Request};

/// The correlation id of a request whose sender no longer waits for the answer.
pub const STALE: u64 = 0;
/// The token of requests to add or remove a voter. They come from a client, not from a node.
pub const CLIENT: Token = Token(u64::MAX);
/// New requests get correlation ids above this value, until `rename` replaces them with connection numbers.
pub const FRESH: u64 = 1000;

#[derive(Clone, PartialEq, Eq)]
pub struct Message {
    pub from: u8,
    pub to: u8,
    /// The correlation id of the request. An answer has the id of its request.
    pub correlation: u64,
    pub body: Content,
    pub fingerprint: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Content {
    Request(Request),
    Answer(Answer),
}

/// Formats a message for counterexample traces, showing its sender, receiver and content.
impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let late = if self.is_stale() { " late" } else { "" };
        write!(f, "{}->{}{late} ", self.from + 1, self.to + 1)?;
        match &self.body {
            Content::Request(Request::Vote(vote)) => {
                let kind = if vote.pre_vote { "pre-vote" } else { "vote" };
                write!(f, "{kind} {} log {}@{}", vote.epoch, vote.last_epoch, vote.last_offset)
            }
            Content::Request(Request::Fetch(fetch)) => {
                write!(f, "fetch {} at {} after {}", fetch.epoch, fetch.offset, fetch.last_epoch)
            }
            Content::Request(Request::BeginQuorumEpoch(begin)) => write!(f, "begin {}", begin.epoch),
            Content::Request(Request::EndQuorumEpoch(end)) => write!(f, "end {}", end.epoch),
            Content::Request(request) => request.fmt(f),
            Content::Answer(answer) => {
                write!(f, "answer {:?} {} {:?}", answer.code, answer.epoch, answer.body)
            }
        }
    }
}

impl Message {
    pub fn new(from: u8, to: u8, correlation: u64, body: Content) -> Arc<Message> {
        let fingerprint = fingerprint(&(from, to, correlation, &body));
        Arc::new(Message { from, to, correlation, body, fingerprint })
    }

    pub fn is_stale(&self) -> bool {
        self.correlation == STALE
    }

    fn requester(&self) -> u8 {
        match self.body {
            Content::Request(_) => self.from,
            Content::Answer(_) => self.to,
        }
    }

    /// Whether this message is worth keeping after its sender has stopped waiting for the response, because it can
    /// still have an effect that no other message has. The model drops all other stale messages.
    pub fn has_effect(&self) -> bool {
        match &self.body {
            Content::Request(Request::Vote(vote)) => !vote.pre_vote,
            Content::Request(Request::Fetch(_) | Request::BeginQuorumEpoch(_)) => true,
            _ => false,
        }
    }

    /// Whether this is a successful BeginQuorumEpoch or EndQuorumEpoch response, which merely acknowledges the request.
    pub fn is_receipt(&self) -> bool {
        let Content::Answer(answer) = &self.body else { return false };
        let is_good = !answer.top.is_error() && !answer.code.is_error();
        is_good && matches!(answer.body, Body::BeginQuorumEpoch | Body::EndQuorumEpoch)
    }

    pub fn epoch(&self) -> Option<LeaderEpoch> {
        match &self.body {
            Content::Request(Request::Vote(request)) => Some(request.epoch),
            Content::Request(Request::BeginQuorumEpoch(request)) => Some(request.epoch),
            Content::Request(Request::EndQuorumEpoch(request)) => Some(request.epoch),
            Content::Request(Request::Fetch(request)) => Some(request.epoch),
            Content::Request(Request::FetchSnapshot(request)) => Some(request.epoch),
            _ => None,
        }
    }
}

pub fn fingerprint(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Packs the sender's node index and the request's correlation id into a token.
pub fn token(requester: u8, correlation: u64) -> Token {
    Token(u64::from(requester) << 32 | correlation)
}

pub fn requester_of(token: Token) -> (u8, u64) {
    ((token.0 >> 32) as u8, token.0 & 0xffff_ffff)
}

fn connection_number(to: NodeId) -> u64 {
    if to.0 >= 0 { to.0 as u64 } else { 100 + to.0.unsigned_abs() as u64 }
}

/// A node's outstanding requests, as pairs of correlation id and connection number.
#[derive(Default)]
pub struct InFlight(Vec<(u64, u64)>);

impl InFlight {
    /// Replaces the correlation id of each of the node's outstanding requests with its connection number. Returns the
    /// mapping from old to new ids.
    pub fn rename(raft: &mut Raft) -> InFlight {
        let mut in_flight = Vec::new();
        for (to, connection) in &mut raft.connections.by_node {
            if let ConnectionState::InFlight { correlation, .. } = connection {
                in_flight.push((*correlation, connection_number(*to)));
                *correlation = connection_number(*to);
            }
        }
        raft.connections.last_correlation = FRESH;
        InFlight(in_flight)
    }

    fn name(&self, correlation: u64) -> u64 {
        self.0.iter().find(|(known, _)| *known == correlation).map_or(STALE, |(_, name)| *name)
    }

    /// Rewrites the correlation ids in all messages that belong to `requester`'s requests, and drops the responses that
    /// it is no longer waiting for.
    pub fn rename_messages(&self, requester: u8, network: &mut Vec<Arc<Message>>) {
        network.retain_mut(|message| {
            if message.requester() != requester {
                return true;
            }
            let name = self.name(message.correlation);
            if name != message.correlation {
                *message = Message::new(message.from, message.to, name, message.body.clone());
            }
            name != STALE || matches!(message.body, Content::Request(_))
        });
    }

    /// Translates the token under which another node is holding a request from `requester`. Returns the new token if
    /// the request's correlation id was renamed, and `None` otherwise.
    pub fn renamed(&self, requester: u8, old: Token) -> Option<Token> {
        let (of, correlation) = requester_of(old);
        let name = self.name(correlation);
        (old != CLIENT && of == requester && name != correlation).then(|| token(requester, name))
    }
}
