//! One whole message: as JSON, as the bytes of its key or value, or sent again.

use std::ops::ControlFlow;

use axum::Json;
use axum::extract::Path;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use client::{Header, LATEST, ProducerRecord, boxed};
use gateway::{Access, ApiError, Body, Params};
use record_view::{Decoder, Format, Formats};
use records::{Record, RecordHeader};
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};

use super::chosen_schemas::{self, Choice, SchemaFiles};
use super::draft_schemas;
use super::message::{Extent, Message, decoder};
use super::produce::{Sent, send};
use super::scan::WHOLE_RECORD_BYTES_MAX;
use super::source::{Source, check_partition};
use super::walk::{Entry, Found, Walk};
use super::workers::on_worker;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub struct MessagePath {
    topic: String,
    // The numbers are text, so that a wrong one gets an error of this API.
    #[param(value_type = i32)]
    partition: String,
    #[param(value_type = i64)]
    offset: String,
}

pub struct Address {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
}

#[derive(Clone, Copy, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = MessagePart)]
pub enum Part {
    Key,
    Value,
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct MessageQuery {
    #[param(inline)]
    key_format: Format,
    #[param(inline)]
    value_format: Format,
    /// Decodes keys without a schema id with this subject, which may end with `:VERSION`.
    key_subject: String,
    /// The Protobuf message of the keys, if their subject or file has several.
    key_message: String,
    /// Like `key_subject`.
    value_subject: String,
    /// Like `key_message`.
    value_message: String,
    /// The encoding of text without a schema, such as `gbk`. UTF-8 unless given.
    encoding: String,
    /// Shows decimals, dates and the other logical types of a schema as people write them.
    pub readable: bool,
    /// Gives the exact bytes of this part as a file.
    #[param(inline)]
    bytes: Option<Part>,
}

/// Where a message is sent again.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Resend {
    /// The message's own topic unless given.
    topic: Option<String>,
    /// Unless given, the message's own partition, or in another topic the one that its key selects.
    partition: Option<i32>,
    /// Refuses to put a key or a value without a schema id into another topic that has a schema for it.
    #[serde(default)]
    check_schemas: bool,
}

impl MessageQuery {
    pub async fn decoder(
        &self,
        access: &Access,
        topic: &str,
        files: SchemaFiles,
    ) -> Result<Decoder, ApiError> {
        let encoding = record_view::encoding(&self.encoding).map_err(ApiError::bad_request)?;
        let formats = Formats { key: self.key_format, value: self.value_format, encoding };
        let key = Choice {
            format: self.key_format,
            subject: &self.key_subject,
            message: &self.key_message,
            files: files.key_files,
        };
        let value = Choice {
            format: self.value_format,
            subject: &self.value_subject,
            message: &self.value_message,
            files: files.value_files,
        };
        let chosen = chosen_schemas::find(access, key, value).await?;
        Ok(decoder(access, topic, formats, self.readable).with_chosen_schemas(chosen))
    }
}

impl Address {
    fn new(MessagePath { topic, partition, offset }: MessagePath) -> Result<Address, ApiError> {
        match (partition.parse(), offset.parse()) {
            (Ok(partition), Ok(offset @ 0..)) => Ok(Address { topic, partition, offset }),
            _ => Err(ApiError::bad_request("The partition and the offset must be numbers of 0 or more.")),
        }
    }

    /// Fetches the message, and converts it on a worker thread.
    pub async fn load<T: Send + 'static>(
        &self,
        access: &Access,
        convert: impl Fn(&Found<'_>) -> Result<T, ApiError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let Address { partition, offset, .. } = *self;
        let missing =
            || ApiError::not_found(format!("Partition {partition} has no message at offset {offset}."));
        let source = Source::open(access, &self.topic, false).await?;
        check_partition(&*source.describe().await?, partition)?;
        if source.offsets(&[partition], LATEST).await?.get(&partition).is_none_or(|end| offset >= *end) {
            return Err(missing());
        }
        let fetched = source.fetch(partition, offset, 1).await?.ok_or_else(missing)?;
        let converted = on_worker(move |caller| {
            let (offsets, mut converted) = (offset..offset + 1, None);
            let mut walk = Walk {
                offsets,
                times: Default::default(),
                record_bytes_max: WHOLE_RECORD_BYTES_MAX,
                bytes_max: usize::MAX,
                bytes: 0,
                caller: caller.clone(),
            };
            walk.run(&fetched, &mut |found| {
                converted = Some(convert(&found));
                ControlFlow::Break(())
            });
            converted
        });
        converted.await?.ok_or_else(missing)?
    }
}

pub fn record<'a>(found: &Found<'a>) -> Result<Record<'a>, ApiError> {
    match &found.entry {
        Entry::Record(record) => Ok(*record),
        Entry::TooLarge(size) => {
            Err(ApiError::new(422, format!("The record has {size} bytes. Read it with a consumer.")))
        }
        Entry::Damaged(reason) => Err(ApiError::new(422, format!("The batch is damaged: {reason}"))),
    }
}

/// Gives one message, with nothing cut.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/topics/{topic}/partitions/{partition}/messages/{offset}",
    params(("cluster_id" = String, Path), MessagePath, MessageQuery), responses((status = 200, body = Message)))]
pub async fn get_message(
    access: Access,
    Path(path): Path<MessagePath>,
    Params(query): Params<MessageQuery>,
) -> Result<Response, ApiError> {
    boxed(get(&access, path, query, SchemaFiles::default())).await
}

/// Like the GET request without `/preview`, and decodes a key and a value without a schema id with the given files.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/topics/{topic}/partitions/{partition}/messages/{offset}/preview",
    params(("cluster_id" = String, Path), MessagePath, MessageQuery), request_body = SchemaFiles,
    responses((status = 200, body = Message)))]
pub async fn get_message_with_files(
    access: Access,
    Path(path): Path<MessagePath>,
    Params(query): Params<MessageQuery>,
    Body(files): Body<SchemaFiles>,
) -> Result<Response, ApiError> {
    boxed(get(&access, path, query, files)).await
}

async fn get(
    access: &Access,
    path: MessagePath,
    query: MessageQuery,
    files: SchemaFiles,
) -> Result<Response, ApiError> {
    let address = Address::new(path)?;
    let Address { ref topic, partition, offset } = address;
    let Some(part) = query.bytes else {
        let decoder = query.decoder(access, topic, files).await?;
        let json = move |found: &Found<'_>| {
            Ok(Json(Message::new(partition, found, &decoder, Extent::WHOLE)).into_response())
        };
        return address.load(access, json).await;
    };
    let bytes = address.load(access, move |found| {
        let bytes =
            record(found).map(|record| if matches!(part, Part::Key) { record.key } else { record.value })?;
        bytes.map(<[u8]>::to_vec).ok_or_else(|| ApiError::not_found("This part of the message is null."))
    });
    let name = format!("{topic}-{partition}-{offset}-{part:?}.bin").to_lowercase();
    let disposition = format!("attachment; filename=\"{name}\"");
    Ok(([(CONTENT_TYPE, "application/octet-stream"), (CONTENT_DISPOSITION, &disposition)], bytes.await?)
        .into_response())
}

/// Sends the exact key, value and headers of a message again, with the current time.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/topics/{topic}/partitions/{partition}/messages/{offset}/resend",
    params(("cluster_id" = String, Path), MessagePath), request_body = Resend, responses((status = 200, body = Sent)))]
pub async fn resend_message(
    access: Access,
    Path(path): Path<MessagePath>,
    Body(to): Body<Resend>,
) -> Result<Json<Sent>, ApiError> {
    let address = Address::new(path)?;
    let copy = address.load(&access, |found| copy(&record(found)?)).await?;
    // A second letter would have its original resent a second time, and a letter without a copy is an empty record.
    if copy.headers.iter().any(|header| header.key == "__dlq.errors.offset") {
        let Address { topic, partition, offset } = &address;
        let text = format!(
            "This is a dead letter. Resend its original on the page of its queue, or with: barnabas dead-letters resend \
             {topic} --letter {partition}:{offset}"
        );
        return Err(ApiError::new(422, text));
    }
    let topic = to.topic.as_deref().unwrap_or(&address.topic);
    let partition = to.partition.or((topic == address.topic).then_some(address.partition));
    if to.check_schemas && topic != address.topic {
        draft_schemas::check_copy(&access, topic, &copy).await?;
    }
    send(&access, topic, partition, vec![copy]).await.map(Json)
}

pub fn copy(record: &Record<'_>) -> Result<ProducerRecord, ApiError> {
    let header = |header: RecordHeader<'_>| match str::from_utf8(header.key) {
        Ok(name) => Ok(Header { key: name.to_owned(), value: header.value.map(Bytes::copy_from_slice) }),
        Err(_) => Err(ApiError::new(422, "The name of a header is not UTF-8, so it cannot be sent exactly.")),
    };
    Ok(ProducerRecord {
        key: record.key.map(Bytes::copy_from_slice),
        value: record.value.map(Bytes::copy_from_slice),
        headers: record.headers.iter().map(header).collect::<Result<_, _>>()?,
        ..ProducerRecord::default()
    })
}
