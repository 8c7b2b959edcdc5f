//! What a node and the process of a service say to each other over their socket pair.
//!
//! The node first sends the descriptors in a message of one byte. Each further message is JSON after its length. All
//! settings and the environment travel here, because other users can read a process's arguments.

use std::ffi::OsString;
use std::io::{self, IoSlice, IoSliceMut, Read};
use std::mem::MaybeUninit;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;

use client::Properties;
use metadata::configs::SubjectStrategy;
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use server::services::{Field, SchemaAnswer, SchemaId, SchemaQuestion};

use super::Role;
use crate::log_file::Destination;

/// The kernel's limit for one message.
const DESCRIPTORS_MAX: usize = 253;
/// The node does not trust a service, whose messages are all short.
const TO_NODE_BYTES_MAX: usize = 1 << 20;
const LENGTH_BYTES: usize = 4;

/// The first message to a service.
#[derive(Serialize, Deserialize)]
pub struct Start {
    pub role: Role,
    pub environment: Vec<(OsString, OsString)>,
    pub log_file: Option<Destination>,
    pub log_directives: Option<String>,
    /// The node's static configuration, and the same with its dynamic configs.
    pub given: Properties,
    pub current: Properties,
    /// The bound port of each entry of `listeners`.
    pub ports: Vec<u16>,
}

#[derive(Serialize, Deserialize)]
pub enum ToService {
    Ready,
    Ping,
    /// The node has begun to stop its services, one after the other.
    NodeStopping,
    Stop,
    /// Never sent: the process has got SIGTERM.
    Terminated,
    Reconfigured(Properties),
    LogDirectives(String),
    MirrorPlan(Box<mirror::Plan>),
    CheckSchema(u64, Question),
    /// The response to the `ToNode::Request` with this number.
    Response(u64, Response),
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub enum ToNode {
    /// Why the service is about to exit.
    Failed(String),
    Pong,
    SchemaChecked(u64, #[serde(with = "Answer")] SchemaAnswer),
    Request(u64, Request),
    /// With the number of failures, which includes those that the status does not repeat.
    Backup(backup::Status, u64),
    Mirrors(Vec<mirror::ReportLine>),
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub enum Request {
    Metrics,
    Events,
    /// The node's metadata, if it includes the record at this offset.
    Metadata(i64),
}

#[derive(Serialize, Deserialize)]
pub enum Response {
    Metrics(Option<String>),
    Events(Vec<console::EventRow>),
    Metadata(Option<Box<backup::Snapshot>>),
}

#[derive(Serialize, Deserialize)]
pub struct Question {
    #[serde(with = "Id")]
    id: SchemaId,
    is_key: bool,
    #[serde(with = "Strategy")]
    strategy: SubjectStrategy,
    topic: String,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "SchemaId")]
enum Id {
    Number(i32),
    Guid([u8; 16]),
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "SubjectStrategy")]
enum Strategy {
    Topic,
    Record,
    TopicAndRecord,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "SchemaAnswer")]
enum Answer {
    Registered,
    Refused(String),
    Unavailable(String),
}

impl From<SchemaQuestion> for Question {
    fn from(SchemaQuestion { id, field, strategy, topic }: SchemaQuestion) -> Question {
        Question { id, is_key: field == Field::Key, strategy, topic: topic.to_string() }
    }
}

impl From<Question> for SchemaQuestion {
    fn from(Question { id, is_key, strategy, topic }: Question) -> SchemaQuestion {
        let field = if is_key { Field::Key } else { Field::Value };
        SchemaQuestion { id, field, strategy, topic: topic.as_str().into() }
    }
}

pub fn encode(message: &impl Serialize) -> Vec<u8> {
    let json = serde_json::to_vec(message).expect("messages have only strings as keys");
    [&(json.len() as u32).to_be_bytes()[..], &json].concat()
}

/// Waits for the node's next message.
pub fn read<T: DeserializeOwned>(mut socket: &UnixStream) -> io::Result<T> {
    let mut length = [0; LENGTH_BYTES];
    socket.read_exact(&mut length)?;
    let mut json = vec![0; u32::from_be_bytes(length) as usize];
    socket.read_exact(&mut json)?;
    Ok(serde_json::from_slice(&json)?)
}

/// Removes the first message from the bytes that a service has sent, if it is complete.
pub fn take(input: &mut Vec<u8>) -> io::Result<Option<ToNode>> {
    let Some((length, rest)) = input.split_first_chunk::<LENGTH_BYTES>() else { return Ok(None) };
    let length = u32::from_be_bytes(*length) as usize;
    if length > TO_NODE_BYTES_MAX {
        return Err(io::Error::other(format!("a message of {length} bytes")));
    }
    let Some(json) = rest.get(..length) else { return Ok(None) };
    let message = serde_json::from_slice(json)?;
    input.drain(..LENGTH_BYTES + length);
    Ok(Some(message))
}

pub fn send_descriptors(socket: &UnixStream, descriptors: &[BorrowedFd<'_>]) -> io::Result<()> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(DESCRIPTORS_MAX))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if !control.push(SendAncillaryMessage::ScmRights(descriptors)) {
        return Err(io::Error::other("too many listeners"));
    }
    rustix::net::sendmsg(socket, &[IoSlice::new(&[0])], &mut control, SendFlags::NOSIGNAL)?;
    Ok(())
}

pub fn receive_descriptors(socket: &UnixStream) -> io::Result<Vec<OwnedFd>> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(DESCRIPTORS_MAX))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    rustix::net::recvmsg(socket, &mut [IoSliceMut::new(&mut [0])], &mut control, RecvFlags::CMSG_CLOEXEC)?;
    let mut descriptors = Vec::new();
    for message in control.drain() {
        if let RecvAncillaryMessage::ScmRights(received) = message {
            descriptors.extend(received);
        }
    }
    Ok(descriptors)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_taken_whole_however_they_are_split() {
        let sent = [
            ToNode::SchemaChecked(7, SchemaAnswer::Refused("é\n".to_owned())),
            ToNode::Request(8, Request::Events),
            ToNode::Failed(String::new()),
        ];
        let bytes: Vec<u8> = sent.iter().flat_map(encode).collect();
        for size in 1..=bytes.len() {
            let mut input = Vec::new();
            let mut taken = Vec::new();
            for piece in bytes.chunks(size) {
                input.extend(piece);
                taken.extend(std::iter::from_fn(|| take(&mut input).unwrap()));
            }
            assert_eq!(taken, sent);
            assert!(input.is_empty());
        }
    }

    #[test]
    fn a_long_or_damaged_message_is_an_error() {
        assert!(take(&mut vec![0, 0x10, 0, 1]).is_err());
        assert!(take(&mut vec![0, 0, 0, 1, b'{']).is_err());
    }
}
