//! How a mirror writes to a partition: a Produce request with a value of `acks` that Kafka refuses. The records of each
//! partition begin with a command, and the result has the partition's position after it. Only this module knows how
//! both are encoded.
//!
//! A command that changes the log names the position that it expects, so a repeated or delayed one has no effect.

use crate::messages::produce_response::PartitionProduceResponse;

/// The `acks` of such a request. It is acknowledged like one with `acks=all`.
pub const ACKS: i16 = -77;

const ENCODED_BYTES: usize = 21;

/// The end of a log, and the leader epoch of its last record, which is -1 if it has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    pub end_offset: i64,
    pub epoch: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    /// Changes nothing, and does not wait.
    Describe,
    /// Appends the batches that follow the command unchanged, and deletes the records below the source's log start.
    Append { at: Position, log_start_offset: i64 },
    /// Removes the records from `offset` on. The topic must be paused.
    Truncate { at: Position, offset: i64 },
    /// Aborts the open transactions of a topic that is stopping, and waits until the whole log is committed.
    Finish,
    /// As `Describe`, but refused unless the topic is copying and the high watermark is certain. So the high watermark
    /// never covers a record of a producer, even if the sender has not learned of an ending.
    DescribeCopied,
}

impl Command {
    pub fn encode(self, batches: &[u8]) -> Vec<u8> {
        let nowhere = Position { end_offset: -1, epoch: -1 };
        let (kind, at, offset) = match self {
            Command::Describe => (0, nowhere, -1),
            Command::Append { at, log_start_offset } => (1, at, log_start_offset),
            Command::Truncate { at, offset } => (2, at, offset),
            Command::Finish => (3, nowhere, -1),
            Command::DescribeCopied => (4, nowhere, -1),
        };
        let parts: [&[u8]; 5] =
            [&[kind], &at.end_offset.to_be_bytes(), &at.epoch.to_be_bytes(), &offset.to_be_bytes(), batches];
        parts.concat()
    }

    /// Returns the command and the batches.
    pub fn decode(bytes: &[u8]) -> Option<(Command, &[u8])> {
        let (head, batches) = bytes.split_at_checked(ENCODED_BYTES)?;
        let (kind, head) = head.split_first()?;
        let (end_offset, head) = head.split_first_chunk()?;
        let (epoch, head) = head.split_first_chunk()?;
        let at = Position { end_offset: i64::from_be_bytes(*end_offset), epoch: i32::from_be_bytes(*epoch) };
        let offset = i64::from_be_bytes(*head.first_chunk()?);
        let command = match kind {
            0 => Command::Describe,
            1 => return Some((Command::Append { at, log_start_offset: offset }, batches)),
            2 if offset >= 0 => Command::Truncate { at, offset },
            3 => Command::Finish,
            4 => Command::DescribeCopied,
            _ => return None,
        };
        batches.is_empty().then_some((command, batches))
    }
}

/// The state of a partition after a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Written {
    pub position: Position,
    /// From before the command's own records were committed.
    pub high_watermark: i64,
}

impl Written {
    /// A Produce response has no fields for this state, so its three numbers carry it, whatever their names say.
    pub fn encode(self) -> PartitionProduceResponse {
        PartitionProduceResponse {
            base_offset: self.position.end_offset,
            log_append_time_ms: self.position.epoch.into(),
            log_start_offset: self.high_watermark,
            ..Default::default()
        }
    }

    /// The response must have no error.
    pub fn decode(response: &PartitionProduceResponse) -> Written {
        let position =
            Position { end_offset: response.base_offset, epoch: response.log_append_time_ms as i32 };
        Written { position, high_watermark: response.log_start_offset }
    }

    /// The last offset that a fetch can get.
    pub fn last_committed(&self) -> Option<i64> {
        (self.high_watermark > 0).then(|| self.high_watermark - 1)
    }
}
