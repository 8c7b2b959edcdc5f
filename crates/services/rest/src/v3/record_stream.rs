//! A stream of records in one request. One task reads the body and queues its records, while the response waits for
//! their outcomes and sends them in order. The task stops reading while too many answers are unsent.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;

use axum::body::{Body, BodyDataStream};
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use barnabas_http::{Hangup, PANIC_MESSAGE, catch_panic};
use bytes::Bytes;
use client::boxed;
use futures_util::{StreamExt, stream};
use gateway::{Access, ApiError, BodyMemory};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

use super::objects::Objects;
use super::records::{Converted, Destination, Record, Sent, Size, format_time};
use crate::errors::{BAD_PAYLOAD, BAD_REQUEST};
use crate::formats::write_json;
use crate::limits::REQUEST_BYTES_MAX;
use crate::request::{is_utf_16, parse, read_body};

/// The memory for unsent answers, of which each takes about `ANSWER_BYTES`. Many HTTP clients read nothing before they
/// have sent everything.
const UNSENT_BYTES_MAX: usize = 8 << 20;
const ANSWER_BYTES: usize = 128;
/// The most records that are queued together.
const GROUP_RECORDS_MAX: usize = 1024;

type Group = (Sent, OwnedSemaphorePermit);

pub async fn run(destination: Destination, access: Access, body: Body) -> Result<Response, ApiError> {
    let (sender, groups) = mpsc::unbounded_channel();
    let mut answers = Answers::new(groups, &access.cluster_id, &destination.topic);
    let capacity = Arc::new(Semaphore::new(UNSENT_BYTES_MAX));
    tokio::spawn(boxed(Hangup::current().scope(Intake { destination, sender, capacity }.run(access, body))));
    let first = answers.next().await.ok_or_else(|| ApiError::new(BAD_PAYLOAD, "The body has no record."))?;
    let body = if answers.groups.is_closed() && answers.groups.is_empty() {
        Body::from(first)
    } else {
        let rest = stream::unfold(answers, |mut answers| async { Some((answers.next().await?, answers)) });
        Body::from_stream(stream::iter([first]).chain(rest).map(Ok::<_, Infallible>))
    };
    Ok(([(CONTENT_TYPE, "application/json")], body).into_response())
}

struct Intake {
    destination: Destination,
    sender: mpsc::UnboundedSender<Group>,
    capacity: Arc<Semaphore>,
}

impl Intake {
    async fn run(self, access: Access, body: Body) {
        let reading = pin!(self.read(body.into_data_stream()));
        tokio::select! {
            outcome = catch_panic(reading) => {
                let outcome = outcome.unwrap_or_else(|panic| {
                    tracing::error!("rest: a stream of records has failed with a panic: {panic}");
                    Err(ApiError::new(500, PANIC_MESSAGE))
                });
                if let Err(error) = outcome {
                    self.queue(vec![Err(error)]).await;
                }
            }
            error = access.revoked() => self.queue(vec![Err(error)]).await,
            () = self.sender.closed() => {}
        }
    }

    /// Returns the error that has ended the stream early.
    async fn read(&self, mut body: BodyDataStream) -> Result<(), ApiError> {
        let mut objects = Objects::new(REQUEST_BYTES_MAX);
        let mut memory = BodyMemory::default();
        let mut piece = first_piece(&mut body).await?;
        while let Some(bytes) = piece {
            objects.push(&bytes);
            loop {
                let mut records = Vec::new();
                let has_more = self.convert(&mut objects, &mut records);
                self.queue(records).await;
                if !has_more? {
                    break;
                }
                tokio::task::yield_now().await;
            }
            memory.hold(objects.unfinished_bytes())?;
            piece = next_piece(&mut body).await?;
        }
        objects.finish()
    }

    /// Converts a group of complete objects. Returns whether more may be complete.
    fn convert(&self, objects: &mut Objects, records: &mut Vec<Converted>) -> Result<bool, ApiError> {
        while records.len() < GROUP_RECORDS_MAX {
            let Some(object) = objects.pop()? else { return Ok(false) };
            records.push(match parse::<Record<'_>>(&object) {
                Ok(record) => record.convert(&self.destination.topic, &object),
                // After broken JSON, the start of the next object is not known.
                Err(broken) if broken.code == BAD_REQUEST => return Err(broken),
                Err(unfit) => Err(ApiError::new(BAD_REQUEST, unfit.message)),
            });
        }
        Ok(true)
    }

    async fn queue(&self, records: Vec<Converted>) {
        if records.is_empty() {
            return;
        }
        let messages = records.iter().filter_map(|record| Some(record.as_ref().err()?.message.len()));
        let bytes = (records.len() * ANSWER_BYTES + messages.sum::<usize>()).min(UNSENT_BYTES_MAX);
        if let Ok(permit) = Arc::clone(&self.capacity).acquire_many_owned(bytes as u32).await {
            let _ = self.sender.send((self.destination.send(records).await, permit));
        }
    }
}

/// UTF-16 comes from a file, not from a running program, so it is converted as a whole.
async fn first_piece(body: &mut BodyDataStream) -> Result<Option<Bytes>, ApiError> {
    match next_piece(body).await? {
        Some(first) if is_utf_16(&first) => {
            let rest = std::mem::replace(body, Body::empty().into_data_stream());
            read_body(Body::from_stream(stream::iter([Ok(first)]).chain(rest))).await.map(Some)
        }
        first => Ok(first),
    }
}

async fn next_piece(body: &mut BodyDataStream) -> Result<Option<Bytes>, ApiError> {
    body.next()
        .await
        .transpose()
        .map_err(|_| ApiError::new(BAD_REQUEST, "The body is incomplete, or has paused for too long."))
}

/// Writes the lines of the response. It copies their constant parts, because serializing each line would cost as much as
/// producing its record.
struct Answers {
    groups: mpsc::UnboundedReceiver<Group>,
    /// What every line of a written record starts with.
    start: Vec<u8>,
    /// The last timestamp, and its field.
    time: (i64, Vec<u8>),
}

impl Answers {
    fn new(groups: mpsc::UnboundedReceiver<Group>, cluster_id: &str, topic: &str) -> Answers {
        let mut start = br#"{"error_code":200,"cluster_id":"#.to_vec();
        write_json(cluster_id, &mut start);
        start.extend_from_slice(br#","topic_name":"#);
        write_json(topic, &mut start);
        start.extend_from_slice(br#","partition_id":"#);
        Answers { groups, start, time: (-1, Vec::new()) }
    }

    /// The lines of the next group.
    async fn next(&mut self) -> Option<Vec<u8>> {
        let (sent, permit) = self.groups.recv().await?;
        let mut out = Vec::with_capacity(2 * permit.num_permits());
        for answer in sent.answers().await {
            match answer {
                Ok((place, [key, value])) => {
                    out.extend_from_slice(&self.start);
                    write_json(&place.partition, &mut out);
                    out.extend_from_slice(br#","offset":"#);
                    write_json(&place.offset, &mut out);
                    out.extend_from_slice(self.time_field(place.timestamp));
                    write_size(br#","key":{"type":""#, key, &mut out);
                    write_size(br#","value":{"type":""#, value, &mut out);
                    out.push(b'}');
                }
                Err(error) => write_json(&error, &mut out),
            }
            out.extend_from_slice(b"\r\n");
        }
        Some(out)
    }

    fn time_field(&mut self, timestamp: i64) -> &[u8] {
        if self.time.0 != timestamp {
            let field = format_time(timestamp).map(|text| format!(r#","timestamp":"{text}""#));
            self.time = (timestamp, field.unwrap_or_default().into_bytes());
        }
        &self.time.1
    }
}

fn write_size(start: &[u8], size: Option<Size>, out: &mut Vec<u8>) {
    let Some(Size { r#type, size, schema, .. }) = size else { return };
    out.extend_from_slice(start);
    out.extend_from_slice(r#type.name().as_bytes());
    out.extend_from_slice(br#"","size":"#);
    write_json(&size, out);
    let Some(schema) = schema else { return out.push(b'}') };
    // The schema's object continues this one, and closes it.
    let opening = out.len();
    write_json(&schema, out);
    out[opening] = b',';
}
