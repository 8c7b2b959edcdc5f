//! Cuts the bytes of an AMQP connection into commands, and commands into frames. A command is a method, and for some
//! methods a message. The connectors use one channel, so only channel 0 can come between the frames of a message.

use bytes::{BufMut, Bytes, BytesMut};
use connect_api::{Error, Result};

use super::fields::Reader;
use crate::wire::MESSAGE_BYTES_MAX;

/// A class and a method in it.
pub type Method = (u16, u16);

pub const START: Method = (10, 10);
pub const START_OK: Method = (10, 11);
pub const TUNE: Method = (10, 30);
pub const TUNE_OK: Method = (10, 31);
pub const OPEN: Method = (10, 40);
pub const CLOSE: Method = (10, 50);
pub const CLOSE_OK: Method = (10, 51);
pub const BLOCKED: Method = (10, 60);
pub const UNBLOCKED: Method = (10, 61);
pub const CHANNEL_OPEN: Method = (20, 10);
pub const CHANNEL_CLOSE: Method = (20, 40);
pub const EXCHANGE_DECLARE: Method = (40, 10);
pub const DECLARE: Method = (50, 10);
pub const DECLARE_OK: Method = (50, 11);
pub const QOS: Method = (60, 10);
pub const CONSUME: Method = (60, 20);
pub const CONSUME_OK: Method = (60, 21);
pub const CANCEL: Method = (60, 30);
pub const PUBLISH: Method = (60, 40);
pub const RETURN: Method = (60, 50);
pub const DELIVER: Method = (60, 60);
pub const ACK: Method = (60, 80);
pub const NACK: Method = (60, 120);
pub const CONFIRM_SELECT: Method = (85, 10);

pub const GREETING: &[u8] = b"AMQP\0\0\x09\x01";
pub const HEARTBEAT: &[u8] = &[8, 0, 0, 0, 0, 0, 0, END];
/// The bytes of a frame around its payload.
pub const OVERHEAD: usize = 8;
/// The bytes of a content header before the properties.
pub const CONTENT_PREFIX: usize = 12;
/// RabbitMQ sends a message's properties in one frame, also if that is larger than the agreed size.
const FRAME_BYTES_MAX: usize = 4 << 20;

const METHOD: u8 = 1;
const CONTENT_HEADER: u8 = 2;
const CONTENT_BODY: u8 = 3;
const END: u8 = 0xce;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Command {
    pub method: Method,
    pub arguments: Bytes,
    /// The encoded properties of the message.
    pub properties: Bytes,
    pub body: Bytes,
}

impl Command {
    pub fn new(method: Method, arguments: impl Into<Bytes>) -> Command {
        Command { method, arguments: arguments.into(), ..Command::default() }
    }

    /// The frames. None of the body's is larger than `frame_max`.
    pub fn encode(&self, frame_max: usize) -> Bytes {
        let (mut out, (class, method)) = (Vec::new(), self.method);
        let mut frame = |kind: u8, parts: &[&[u8]]| {
            out.put_u8(kind);
            out.put_u16((class != START.0).into());
            out.put_u32(parts.iter().map(|part| part.len() as u32).sum());
            parts.iter().for_each(|part| out.put_slice(part));
            out.put_u8(END);
        };
        frame(METHOD, &[&class.to_be_bytes(), &method.to_be_bytes(), &self.arguments]);
        if has_message(self.method) {
            let size = (self.body.len() as u64).to_be_bytes();
            frame(CONTENT_HEADER, &[&class.to_be_bytes(), &[0, 0], &size, &self.properties]);
            self.body.chunks(frame_max - OVERHEAD).for_each(|chunk| frame(CONTENT_BODY, &[chunk]));
        }
        out.into()
    }
}

fn has_message(method: Method) -> bool {
    matches!(method, PUBLISH | RETURN | DELIVER)
}

/// Keeps a command whose message has not fully arrived.
#[derive(Default)]
pub struct Assembler {
    command: Option<Command>,
    /// The size that the content header has announced.
    size: Option<usize>,
    body: Vec<u8>,
}

impl Assembler {
    /// Removes frames from `input` until a command is complete.
    pub fn take(&mut self, input: &mut BytesMut) -> Result<Option<Command>> {
        while let Some((kind, mut payload)) = take_frame(input)? {
            match (kind, &mut self.command, self.size) {
                (METHOD, ..) => {
                    let command = Command::new((payload.u16()?, payload.u16()?), payload.0);
                    if !has_message(command.method) {
                        return Ok(Some(command));
                    }
                    *self = Assembler { command: Some(command), ..Assembler::default() };
                }
                (CONTENT_HEADER, Some(command), None) => {
                    payload.bytes(4)?;
                    let size = usize::try_from(payload.u64()?).ok().filter(|size| *size <= MESSAGE_BYTES_MAX);
                    self.size = Some(size.ok_or_else(|| Error::failed("a message is larger than 128 MiB"))?);
                    command.properties = payload.0;
                }
                (CONTENT_BODY, _, Some(size)) if self.body.len() + payload.0.len() <= size => {
                    self.body.extend_from_slice(&payload.0);
                }
                (CONTENT_HEADER | CONTENT_BODY, ..) => return Err(not_amqp()),
                _ => {}
            }
            if self.size == Some(self.body.len()) {
                let Assembler { command, body, .. } = std::mem::take(self);
                return Ok(command.map(|command| Command { body: body.into(), ..command }));
            }
        }
        Ok(None)
    }
}

fn take_frame(input: &mut BytesMut) -> Result<Option<(u8, Reader)>> {
    let Some(&[kind, _, _, a, b, c, d]) = input.first_chunk() else { return Ok(None) };
    let size = u32::from_be_bytes([a, b, c, d]) as usize;
    if !matches!(kind, METHOD | CONTENT_HEADER | CONTENT_BODY | 8) || size > FRAME_BYTES_MAX {
        return Err(not_amqp());
    }
    match input.get(size + OVERHEAD - 1) {
        None => Ok(None),
        Some(&END) => {
            let frame = input.split_to(size + OVERHEAD).freeze();
            Ok(Some((kind, Reader(frame.slice(OVERHEAD - 1..size + OVERHEAD - 1)))))
        }
        Some(_) => Err(not_amqp()),
    }
}

fn not_amqp() -> Error {
    Error::failed(
        "the server's response is not AMQP 0-9-1. Check rabbitmq.port and rabbitmq.security.protocol",
    )
}
