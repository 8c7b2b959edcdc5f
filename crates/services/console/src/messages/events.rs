//! The body of a reader's response: lines of JSON with messages and progress, or a file with the messages only.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use futures_util::StreamExt;
use gateway::ApiError;
use serde::{Deserialize, Serialize, Serializer};
use tokio::sync::mpsc;
use tokio::time::Instant;
use utoipa::ToSchema;

use super::message::{Extent, Message};
use super::source::Offsets;
use crate::list::inert;

const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);
const PIECE_BYTES: usize = 64 << 10;

/// One line of the response. The first is `start`, and the last is `end` or `error`.
#[derive(Serialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
#[schema(as = MessageEvent)]
pub enum Event {
    Start {
        #[serde(flatten)]
        progress: Progress,
        partition_count: usize,
        /// Partitions that are left out because they have no leader.
        unavailable: Vec<i32>,
        /// Whether records are left out because an open transaction begins before them.
        ends_before_open_transaction: bool,
    },
    Message(Box<Message>),
    Progress(Progress),
    /// The count of the records that are read so far.
    PartialCount(Count),
    /// With `format=count` or `check=true`, just before `end`.
    Count(Count),
    End(Progress),
    Error(ApiError),
}

#[derive(Serialize, ToSchema)]
#[schema(as = MessageCount)]
pub struct Count {
    pub count: u64,
    /// By time, and then the most frequent first.
    pub groups: Vec<Group>,
    #[serde(flatten)]
    pub undecoded: Undecoded,
    /// The fields of `filter` that no record has had.
    pub missing_fields: Vec<String>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = MessageGroup)]
pub struct Group {
    /// With `bucket_ms`, the start of the bucket.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timestamp: Option<i64>,
    /// With `group_by`, JSON as text, so that numbers keep all digits: an array for several fields. A missing field is `null`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    pub count: u64,
}

/// The records that may be missed, counted or shown wrongly, because their schemas did not decode them with certainty.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[schema(as = MessagesUndecoded)]
pub struct Undecoded {
    #[serde(rename = "undecoded")]
    pub count: u64,
    #[serde(rename = "first_undecoded", skip_serializing_if = "Option::is_none")]
    pub first: Option<UndecodedRecord>,
}

#[derive(Clone, Debug, Serialize, ToSchema)]
#[schema(as = MessageUndecoded)]
pub struct UndecodedRecord {
    pub partition: i32,
    pub offset: i64,
    pub reason: String,
}

/// How far a reader has come.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[schema(as = MessageProgress)]
pub struct Progress {
    /// A request with this cursor continues after the messages that were sent before this line.
    #[schema(value_type = String)]
    pub cursor: Cursor,
    /// The records that the reader has looked at.
    pub records: u64,
    /// The bytes that the reader has unpacked.
    pub bytes: u64,
    /// The offsets that are left to read.
    pub remaining: i64,
    /// The offsets over which a live reader has jumped.
    pub skipped: i64,
    #[serde(flatten)]
    pub undecoded: Undecoded,
    /// In `end`, the fields of `filter` that no record has had.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub missing_fields: Vec<String>,
}

/// A position in each partition, written `0:15,1:20`. It lies just before the record with that offset.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cursor(pub Offsets);

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut positions = self.0.iter().enumerate();
        positions.try_for_each(|(index, (of, at))| write!(f, "{}{of}:{at}", if index > 0 { "," } else { "" }))
    }
}

impl Serialize for Cursor {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl FromStr for Cursor {
    type Err = ApiError;

    fn from_str(text: &str) -> Result<Cursor, ApiError> {
        let position = |text: &str| {
            let (partition, offset) = text.split_once(':')?;
            Some((partition.trim().parse().ok()?, offset.trim().parse().ok().filter(|offset| *offset >= 0)?))
        };
        let cursor = text.split(',').map(position).collect::<Option<_>>().map(Cursor);
        cursor.ok_or_else(|| {
            ApiError::bad_request("`cursor` must list partitions with offsets, like 0:15,1:20.")
        })
    }
}

/// The kind of the response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = MessageOutput)]
pub enum Output {
    /// Progress, and messages whose large parts are cut.
    #[default]
    Events,
    /// A file with one whole message in each line.
    Ndjson,
    /// A file with one whole message in each row.
    Csv,
    /// A file from which an import restores the exact records.
    Dump,
    /// Progress, and the number of matches.
    Count,
}

impl Output {
    pub fn is_file(self) -> bool {
        !matches!(self, Output::Events | Output::Count)
    }

    pub fn extent(self) -> Extent {
        if self == Output::Events { Extent::LIST } else { Extent::WHOLE }
    }

    pub fn message(self, message: Message) -> Vec<u8> {
        match self {
            Output::Events => json_line(&Event::Message(Box::new(message))),
            Output::Csv => {
                let (numbers, texts) = message.csv_cells();
                csv_row(numbers.iter().map(i64::to_string).chain(texts.iter().map(|text| csv_text(text))))
            }
            _ => json_line(&message),
        }
    }
}

fn json_line(value: &impl Serialize) -> Vec<u8> {
    let mut line = serde_json::to_vec(value).unwrap_or_default();
    line.push(b'\n');
    line.shrink_to_fit();
    line
}

pub fn csv_text(text: &str) -> String {
    // A negative number is no formula, also as a string, which is how a decimal arrives.
    let is_negative = text.starts_with('-') && text.parse::<f64>().is_ok_and(f64::is_finite);
    if is_negative { text.to_owned() } else { inert(text) }
}

pub fn csv_row(cells: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Vec<u8> {
    let mut writer = csv::WriterBuilder::new().terminator(csv::Terminator::CRLF).from_writer(Vec::new());
    writer.write_record(cells).ok().and_then(|()| writer.into_inner().ok()).unwrap_or_default()
}

/// The pieces of a body. An empty piece marks its end.
pub type Pieces = mpsc::Sender<Result<Bytes, ApiError>>;

/// A body that fails unless it gets its end, so that a reader that panics or is dropped leaves no complete transfer.
pub fn body() -> (Pieces, Body) {
    let (sender, mut receiver) = mpsc::channel::<Result<Bytes, ApiError>>(1);
    let stream = futures_util::stream::poll_fn(move |context| {
        receiver.poll_recv(context).map(|piece| match piece {
            Some(Ok(bytes)) if bytes.is_empty() => None,
            None => Some(Err(ApiError::new(500, "The reader has stopped."))),
            piece => piece,
        })
    });
    (sender, Body::from_stream(stream.fuse()))
}

/// Fails the transfer. A file also gets a last line, because a proxy or a pipe can hide that failure.
pub async fn break_off(pieces: &Pieces, output: Output, error: ApiError) {
    if output.is_file() {
        let line = format!("ERROR: This file is incomplete. {}", inert(&error.message));
        let line = if output == Output::Csv { csv_row([line]) } else { (line + "\n").into_bytes() };
        let _ = pieces.send(Ok(line.into())).await;
        // The server drops what it has not written when the body fails.
        tokio::time::sleep(PROGRESS_INTERVAL).await;
    }
    let _ = pieces.send(Err(error)).await;
}

/// Collects lines into pieces of the body. Sending waits while the caller does not read.
pub struct Sink {
    output: Output,
    piece: Vec<u8>,
    pieces: Pieces,
    reported: Instant,
}

impl Sink {
    pub fn new(output: Output, head: Vec<u8>, pieces: Pieces) -> Sink {
        Sink { output, piece: head, pieces, reported: Instant::now() }
    }

    pub async fn message(&mut self, line: &[u8]) {
        self.piece.extend_from_slice(line);
        if self.piece.len() >= PIECE_BYTES {
            self.flush().await;
        }
    }

    /// Whether it is time to report progress.
    pub fn is_due(&self) -> bool {
        self.reported.elapsed() >= PROGRESS_INTERVAL
    }

    pub async fn progress(&mut self, progress: Progress) {
        self.event(&Event::Progress(progress)).await;
    }

    pub async fn event(&mut self, event: &Event) {
        if !self.output.is_file() {
            self.piece.extend(json_line(event));
        }
        self.flush().await;
        self.reported = Instant::now();
    }

    /// Ends the response.
    pub async fn finish(mut self, outcome: Result<(), ApiError>, progress: Progress) {
        match outcome {
            Ok(()) => self.event(&Event::End(progress)).await,
            Err(error) if !self.output.is_file() => {
                self.progress(progress).await;
                self.event(&Event::Error(error)).await;
            }
            Err(error) => {
                self.flush().await;
                return break_off(&self.pieces, self.output, error).await;
            }
        }
        let _ = self.pieces.send(Ok(Bytes::new())).await;
    }

    async fn flush(&mut self) {
        if !self.piece.is_empty() {
            // A caller that has gone ends the reader's task, so a failure needs no handling here.
            let _ = self.pieces.send(Ok(std::mem::take(&mut self.piece).into())).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_finished_file_is_a_complete_transfer() {
        for (outcome, expected) in [
            (Some(Ok(())), "a\n"),
            (Some(Err(ApiError::new(503, "Down."))), "a\nERROR: This file is incomplete. Down.\n<failed>"),
            (None, "a\n<failed>"),
        ] {
            let (pieces, body) = body();
            tokio::spawn(async move {
                let mut sink = Sink::new(Output::Dump, b"a\n".into(), pieces);
                sink.flush().await;
                if let Some(outcome) = outcome {
                    sink.finish(outcome, Progress::default()).await;
                }
            });
            let mut stream = body.into_data_stream();
            let mut received = String::new();
            while !received.ends_with("<failed>")
                && let Some(piece) = stream.next().await
            {
                received += piece.as_ref().map_or("<failed>", |bytes| str::from_utf8(bytes).unwrap());
            }
            assert_eq!(received, expected);
        }
    }
}
