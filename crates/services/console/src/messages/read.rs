//! The request that lists, searches or follows the messages of a topic.

use std::ops::Range;

use axum::body::Body;
use axum::extract::Path;
use axum::http::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use client::{EARLIEST, LATEST, TopicMetadata, boxed};
use gateway::{Access, ApiError, Params};
use record_view::{Buckets, ChosenSchemas, Conditions, Filter, Format, Formats, Matching, TimeRange};
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};

use super::browse::{Browse, Direction};
use super::chosen_schemas::{self, Choice, SchemaFiles};
use super::events::{self, Cursor, Event, Output, Progress, Sink};
use super::export::Export;
use super::live::Live;
use super::message::decoder;
use super::scan::Selection;
use super::source::{Source, check_partition};

const LIMIT: usize = 50;
/// On a file that a limit may have cut.
const LIMIT_HEADER: &str = "barnabas-limited-to";
const READERS_MAX: usize = 64;

/// Where a reader starts. `end` reads backwards, and all others forwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = MessageStart)]
pub enum Start {
    End,
    Beginning,
    Offset,
    Time,
    Live,
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ReadQuery {
    /// `end`, unless `offset` or `time` is given.
    #[param(inline)]
    from: Option<Start>,
    /// The first offset in each partition.
    offset: Option<i64>,
    /// Only records from this time on, in milliseconds since 1970.
    time: Option<i64>,
    /// Only records before this time, in milliseconds since 1970. A late one can be anywhere, so all newer offsets are read.
    until: Option<i64>,
    /// Continues where an earlier response has stopped, in the direction of `from`.
    cursor: Option<String>,
    /// Such as `0,2`. All unless given.
    partitions: Option<String>,
    /// The most messages: 50 unless given. A live reader has no limit.
    limit: Option<usize>,
    /// Gives all matches, one partition after the other and oldest first, or else fails. `dump` and `count` always do.
    all: bool,
    /// Leaves out the records of open and aborted transactions. Only a list has them by default, and marks them.
    committed: Option<bool>,
    /// A condition on key, value or headers.
    search: String,
    /// A condition on the key.
    key: String,
    /// A condition on the value, or on its `field`.
    value: String,
    /// A condition on a header's name, its value, or `name=value`.
    header: String,
    /// A JSON field of the value, such as `items[0].id` or `items.*.id`.
    field: String,
    /// A condition on JSON fields, such as `amount > 100 and country == "DE"`.
    filter: String,
    #[serde(rename = "match")]
    #[param(inline)]
    matching: Matching,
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
    readable: bool,
    #[param(inline)]
    format: Output,
    /// The fields that `csv` and `ndjson` give in place of the value and the headers, one in each line.
    columns: String,
    /// The fields by which `count` groups, or `_key` or `_partition`, one in each line.
    group_by: String,
    /// Groups a `count` by the records' timestamps, in buckets of this length.
    bucket_ms: Option<i64>,
    /// The zone whose clocks the buckets follow, such as `Europe/Berlin` or `+01:00`. Of several with commas between them,
    /// the first that the console knows. UTC unless given.
    time_zone: String,
    /// Gives the events of a count in place of a file. They tell what the file would have, or why it would fail.
    check: bool,
    /// Lets a file end without an error although records could not be decoded.
    allow_undecoded: bool,
    /// Adds the `outline` of each JSON value that a list cuts.
    outline: bool,
}

impl ReadQuery {
    fn is_complete(&self) -> bool {
        self.all || matches!(self.format, Output::Dump | Output::Count)
    }

    fn start(&self) -> Result<Start, ApiError> {
        let implied = self.offset.map(|_| Start::Offset).or(self.time.map(|_| Start::Time));
        let start = self.from.or(implied).unwrap_or(Start::End);
        for (name, value, its_start) in
            [("offset", self.offset, Start::Offset), ("time", self.time, Start::Time)]
        {
            if value.is_some() != (start == its_start) || value.is_some_and(|value| value < 0) {
                return Err(ApiError::bad_request(format!(
                    "from={name} goes together with `{name}`, of 0 or more."
                )));
            }
        }
        if start == Start::Live && (self.limit.is_some() || self.format != Output::Events) {
            return Err(ApiError::bad_request("from=live takes no `limit` and no `format`."));
        }
        if self.until.is_some_and(|until| start == Start::Live || until < self.time.unwrap_or(0)) {
            return Err(ApiError::bad_request(
                "The end time (`until`) must not be before the start, and from=live takes none.",
            ));
        }
        if self.is_complete() && (self.limit.is_some() || start == Start::Live) {
            return Err(ApiError::bad_request(
                "all=true, format=dump and format=count take no `limit` and no from=live.",
            ));
        }
        if self.check && !self.format.is_file() {
            return Err(ApiError::bad_request("check=true needs format=csv, format=ndjson or format=dump."));
        }
        if self.limit == Some(0) {
            Err(ApiError::bad_request("`limit` must be 1 or more."))
        } else {
            Ok(start)
        }
    }

    async fn chosen_schemas(&self, access: &Access, files: SchemaFiles) -> Result<ChosenSchemas, ApiError> {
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
        chosen_schemas::find(access, key, value).await
    }

    fn selection(&self, access: &Access, topic: &str, chosen: ChosenSchemas) -> Result<Selection, String> {
        let ReadQuery { search, key, value, header, field, filter, matching, .. } = self;
        let filter = Filter::new(&Conditions {
            anywhere: search,
            key,
            value,
            header,
            field,
            expression: filter,
            matching: *matching,
        })?;
        let encoding = record_view::encoding(&self.encoding)?;
        let formats = Formats { key: self.key_format, value: self.value_format, encoding };
        let buckets = self.bucket_ms.map(|ms| Buckets::in_named_zone(ms, &self.time_zone)).transpose()?;
        Ok(Selection {
            times: TimeRange { since: self.time, until: self.until },
            filter,
            decoder: decoder(access, topic, formats, self.readable).with_chosen_schemas(chosen),
            export: Export::new(self.format, &self.columns, &self.group_by, buckets)?,
            has_outlines: self.outline,
            is_check: self.check,
            allows_undecoded: self.allow_undecoded,
            output: self.format,
        })
    }

    /// The partitions that both `partitions` and the cursor name.
    fn partitions(&self, topic: &TopicMetadata, cursor: Option<&Cursor>) -> Result<Vec<i32>, ApiError> {
        let mut chosen: Vec<i32> = match self.partitions.as_deref().filter(|text| !text.trim().is_empty()) {
            Some(text) => (text.split(',').map(|number| number.trim().parse()).collect::<Result<_, _>>())
                .map_err(|_| ApiError::bad_request("`partitions` must list numbers, like 0,2."))?,
            None => topic.partitions.iter().map(|one| one.partition).collect(),
        };
        let named = cursor.into_iter().flat_map(|cursor| cursor.0.keys());
        chosen.iter().chain(named).try_for_each(|partition| check_partition(topic, *partition))?;
        chosen.retain(|partition| cursor.is_none_or(|cursor| cursor.0.contains_key(partition)));
        chosen.sort_unstable();
        chosen.dedup();
        Ok(chosen)
    }

    /// The offsets to read in each partition. A position outside of a log moves to its nearest end.
    async fn ranges(
        &self,
        source: &Source,
        partitions: &[i32],
        cursor: Option<Cursor>,
    ) -> Result<Vec<(i32, Range<i64>)>, ApiError> {
        let start = self.start()?;
        let positions = match (cursor, self.time) {
            (Some(cursor), _) => cursor.0,
            (None, Some(time)) => source.offsets(partitions, time).await?,
            (None, None) => Default::default(),
        };
        let (firsts, ends) =
            (source.offsets(partitions, EARLIEST).await?, source.offsets(partitions, LATEST).await?);
        let range = |(partition, end): (i32, i64)| {
            let first = firsts.get(&partition).map_or(end, |first| end.min(*first));
            let usual = if start == Start::Beginning { first } else { self.offset.unwrap_or(end) };
            let position =
                positions.get(&partition).filter(|at| **at >= 0).unwrap_or(&usual).clamp(&first, &end);
            (partition, if start == Start::End { first..*position } else { *position..end })
        };
        Ok(ends.into_iter().map(range).collect())
    }
}

enum Reader {
    Browse(Browse),
    Live(Live),
}

impl Reader {
    fn progress(&self) -> Progress {
        match self {
            Reader::Browse(browse) => browse.progress(),
            Reader::Live(live) => live.progress(),
        }
    }

    async fn run(mut self, mut sink: Sink, start: Event) {
        sink.event(&start).await;
        let outcome = match &mut self {
            Reader::Browse(browse) => browse.run(&mut sink).await,
            Reader::Live(live) => live.run(&mut sink).await,
        };
        sink.finish(outcome, self.progress()).await;
    }
}

/// Lists, searches, counts, exports or follows the messages of a topic.
///
/// The response has one event in each line. Closing the connection stops the reader.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/topics/{topic}/messages", params(ReadQuery),
    responses((status = 200, body = Event, content_type = "application/x-ndjson")))]
pub async fn read_messages(
    access: Access,
    Path(path): Path<(String, String)>,
    Params(query): Params<ReadQuery>,
) -> Result<Response, ApiError> {
    boxed(read(access, path.1, query, SchemaFiles::default())).await
}

/// Like the GET request without `/preview`, and decodes keys and values without a schema id with the given files.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/topics/{topic}/messages/preview", params(ReadQuery),
    request_body = SchemaFiles, responses((status = 200, body = Event, content_type = "application/x-ndjson")))]
pub async fn read_messages_with_files(
    access: Access,
    Path(path): Path<(String, String)>,
    Params(query): Params<ReadQuery>,
    gateway::Body(files): gateway::Body<SchemaFiles>,
) -> Result<Response, ApiError> {
    boxed(read(access, path.1, query, files)).await
}

async fn read(
    access: Access,
    name: String,
    query: ReadQuery,
    files: SchemaFiles,
) -> Result<Response, ApiError> {
    let busy = || ApiError::new(429, "Too many lists of messages are open. Close a live view or a search.");
    let seat = access.seat::<Reader>(READERS_MAX).ok_or_else(busy)?;
    let start = query.start()?;
    let chosen = query.chosen_schemas(&access, files).await?;
    let selection = query.selection(&access, &name, chosen).map_err(ApiError::bad_request)?;
    let output = if query.check { Output::Count } else { query.format };
    let cursor = query.cursor.as_deref().filter(|text| !text.is_empty()).map(str::parse).transpose()?;
    let is_committed = query.committed.unwrap_or(output != Output::Events);
    let source = Source::open(&access, &name, is_committed).await?;
    let topic = source.describe().await?;
    let mut partitions = query.partitions(&topic, cursor.as_ref())?;
    let follows_all = query.partitions.is_none() && partitions.len() == topic.partitions.len();
    let leaderless: Vec<i32> =
        topic.partitions.iter().filter(|one| one.leader.is_none()).map(|one| one.partition).collect();
    let unavailable: Vec<i32> =
        partitions.extract_if(.., |partition| leaderless.binary_search(partition).is_ok()).collect();
    if query.is_complete()
        && let Some(partition) = unavailable.first()
    {
        let text = format!(
            "Partition {partition} has no leader, so messages would be missing. Choose other partitions, or try again later."
        );
        return Err(ApiError::new(503, text));
    }
    let mut file_name = name;
    let ends_before_open_transaction = is_committed && source.ends_early(&partitions).await?;
    if ends_before_open_transaction {
        // A browser shows nothing else of a download.
        file_name += ".before-open-transaction";
    }
    let ranges = query.ranges(&source, &partitions, cursor).await?;
    if let Some((partition, range)) = ranges.first() {
        source.check_right(*partition, range.end).await?;
    }
    let (sender, body) = events::body();
    let sink = Sink::new(output, selection.export.head(output), sender.clone());
    let mut response = response(&file_name, output, body);
    let reader = if start == Start::Live {
        let positions = ranges.into_iter().map(|(partition, range)| (partition, range.start)).collect();
        Reader::Live(Live::new(source, selection, positions, follows_all))
    } else if query.is_complete() {
        Reader::Browse(Browse::new(source, selection, Direction::ByPartition, ranges, usize::MAX))
    } else {
        let limit = query.limit.unwrap_or(LIMIT);
        let offsets: u64 = ranges.iter().map(|(_, range)| range.end.abs_diff(range.start)).sum();
        if output.is_file() && offsets > limit as u64 {
            response.headers_mut().insert(LIMIT_HEADER, limit.into());
        }
        let direction = if start == Start::End { Direction::Backwards } else { Direction::Forwards };
        Reader::Browse(Browse::new(source, selection, direction, ranges, limit))
    };
    let progress = reader.progress();
    let partition_count = topic.partitions.len();
    let running = reader
        .run(sink, Event::Start { progress, partition_count, unavailable, ends_before_open_transaction });
    tokio::spawn(boxed(async move {
        tokio::select! {
            () = running => {}
            error = access.revoked() => events::break_off(&sender, output, error).await,
            () = sender.closed() => {}
        }
        drop(seat);
    }));
    Ok(response)
}

fn response(name: &str, output: Output, body: Body) -> Response {
    let (content_type, disposition) = match output {
        Output::Dump => ("application/x-ndjson", format!("attachment; filename=\"{name}.dump.jsonl\"")),
        Output::Events | Output::Count => ("application/x-ndjson", "inline".to_owned()),
        Output::Ndjson => ("application/x-ndjson", format!("attachment; filename=\"{name}.ndjson\"")),
        Output::Csv => ("text/csv; charset=utf-8", format!("attachment; filename=\"{name}.csv\"")),
    };
    let headers =
        [(CONTENT_TYPE, content_type), (CONTENT_DISPOSITION, &disposition), (CACHE_CONTROL, "no-store")];
    // nginx would otherwise hold the lines back until its buffer is full.
    (headers, [("x-accel-buffering", "no")], body).into_response()
}
