//! `barnabas consume`: prints, searches or counts the records of topics. Only with `--group` does it commit offsets.

mod chosen_schemas;
mod counts;
mod group;
mod pipe;
mod printer;
pub mod reader;
pub mod topics;
pub mod view;

use std::process::ExitCode;

use client::{EARLIEST, LATEST, TopicPartition};
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use record_view::TimeRange;

use crate::interrupted::interrupted;
use crate::options::{CommandLine, Parsed, flag, integer, long, text};
use crate::{ToolExit, connecting, dates, services, units};
use printer::Printer;
use reader::{Ranges, Reader};
use topics::Topics;
use view::View;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "consume",
    about: "Prints records.",
    options: &[
        text("topic", "name", "The topic. Can be repeated."),
        text("pattern", "regex", "Reads all topics whose whole names match, except internal ones."),
        flag("follow", "Waits for new records until Ctrl-C."),
        text(
            "group",
            "name",
            "Joins this consumer group, starts at its offsets, and commits what is printed or filtered out.",
        ),
        long("last", "count", "Only the newest records. With --follow, 0 prints only new ones."),
        long("max", "count", "Stops after this many records."),
        text(
            "since",
            "time",
            "From this local time: 2026-01-31T09:30, 2026-01-31, or 15m for 15 minutes ago.",
        ),
        text("until", "time", "Only records before this time. It reads to the end, to find late ones."),
        integer("partition", "number", "Only this partition. Can be repeated."),
        long("offset", "number", "From this offset."),
        text("filter", "condition", "Only records whose JSON fields meet this, such as 'amount > 100'."),
        text("search", "text", "Only records with this text in the key, the value or a header."),
        text("search-key", "text", "Only records with this text in the key."),
        text("search-value", "text", "Only records with this text in the value, or in its --field."),
        text("search-header", "text", "Only records with this text in a header, read as name=value."),
        text("field", "path", "Only records whose value has this JSON field, such as items.*.id."),
        text("match", "how", "How searches compare: contains (the default, in any case), equals or regex."),
        flag("count", "Prints only the number of records."),
        text(
            "group-by",
            "field",
            "Counts by a JSON field of the value, or by _key, _topic or _partition. Can be repeated.",
        ),
        text(
            "bucket",
            "duration",
            "Counts by the records' timestamps, in buckets such as 1m or 1d of local time.",
        ),
        flag("keys", "Prints the key and a tab before each value."),
        flag("headers", "Prints the headers and a tab before each record."),
        flag("raw", "Prints the bytes as they are, without their schemas."),
        flag("json", "Prints JSON."),
        text("format", "name", "text (the default), json, or dump, from which produce restores the records."),
        text("key-format", "name", "Prints keys too, in a format of --value-format. Java's Long is int64."),
        text(
            "value-format",
            "name",
            "Reads values as auto, text, json, hex, msgpack, int16, int32, int64, float32, float64, avro, protobuf or json_schema.",
        ),
        text(
            "encoding",
            "name",
            "The encoding of text without a schema, such as gbk. It is printed as UTF-8.",
        ),
        text(
            "value-schema",
            "file",
            "Decodes values without a schema id with this .avsc file, .proto file or descriptor set.",
        ),
        text("value-subject", "name[:version]", "The same with the schema of this subject."),
        text("value-message", "name", "The Protobuf message of the values, if their schema has several."),
        text("key-schema", "file", "Like --value-schema. Prints keys too."),
        text("key-subject", "name[:version]", "Like --value-subject. Prints keys too."),
        text("key-message", "name", "Like --value-message."),
        services::REGISTRY_OPTION,
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
        text("command-property", "key=value", "A property of the client, also as -X. Can be repeated."),
    ],
    examples: &[
        "orders",
        "orders --last 10 --follow --keys",
        "orders --since 2h --until 1h --json",
        "orders --partition 0 --offset 42 --max 1",
        "orders returns --search tea --key-format int64",
        "--pattern 'orders.*' --filter 'amount > 100' --group-by country",
        "orders --since 1h --bucket 1m --group-by region",
        "orders --group billing --max 100",
        "orders --value-schema shop.proto --value-message Order",
        "orders --format dump > orders.dump.jsonl",
    ],
};

/// rpk and kcat also take `-5`, `end` and times there.
const OFFSET_ADVICE: &str = "--offset takes one offset, from 0. For the newest records use --last COUNT, for only new \
                             ones --last 0 --follow, and for a time --since.";
const NO_MATCH: &str =
    "No topic that you may see matches --pattern. It must match a whole name, like 'orders.*'.";

/// What is read after the present end.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Follow {
    Nothing,
    Partitions,
    /// Also the partitions and matching topics that are added later.
    Topic,
}

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    for names in [
        ["follow", "until"],
        ["offset", "since"],
        ["topic", "pattern"],
        ["pattern", "partition"],
        ["json", "format"],
    ] {
        parsed.at_most_one(&names)?;
    }
    for name in ["follow", "keys", "headers"] {
        parsed.at_most_one(&["count", name])?;
        parsed.at_most_one(&["group-by", name])?;
        parsed.at_most_one(&["bucket", name])?;
    }
    let group = group_option(parsed)?;
    let topics = Topics::new(parsed)?;
    let number = |text: &str| text.parse().map_err(|_| crate::options::cannot_parse("partition", text));
    let wanted: Vec<i32> = parsed.values("partition").into_iter().map(number).collect::<Result<_, _>>()?;
    let since = time_option(parsed, "since")?;
    let until = time_option(parsed, "until")?;
    if since.zip(until).is_some_and(|(since, until)| since > until) {
        return Err(ToolExit::error("--since is later than --until."));
    }
    let offset = parsed.number::<u64>("offset").map_err(|_| ToolExit::error(OFFSET_ADVICE))?;
    let offset = offset.map(|offset| i64::try_from(offset).unwrap_or(i64::MAX));
    let last = parsed.number::<usize>("last")?;
    let mut printer = Printer::new(parsed, View::new(parsed, topics.clone())?)?;
    let follow = match (parsed.has("follow"), wanted.is_empty()) {
        (false, _) => Follow::Nothing,
        (true, false) => Follow::Partitions,
        (true, true) => Follow::Topic,
    };
    let properties = connecting::record_client_properties(parsed)?;
    connecting::block_on(async {
        let admin = crate::admin::connect_to(connecting::admin_cluster(&properties)?, "metadata").await?;
        let partitions = topics.chosen_partitions(&admin, &wanted).await?;
        if partitions.is_empty() {
            if follow == Follow::Nothing {
                return Err(ToolExit::error(NO_MATCH));
            }
            eprintln!("WARN {NO_MATCH}");
        }
        let registry = services::registry_of_cluster(parsed, &admin).await?;
        printer.view.set_schemas(parsed, registry)?;
        let mut reader = Reader::new(admin, properties, topics, TimeRange { since, until }, offset);
        let starts = reader.offsets(&partitions, since.unwrap_or(EARLIEST)).await?;
        let ends = reader.offsets(&partitions, LATEST).await?;
        if let Some(offset) = offset {
            warn_if_outside(offset, &reader.topics, &partitions, &starts, &ends);
        }
        // A start beyond the end would send a follower back to the partition's beginning.
        let range = |(start, end): (i64, i64)| start.max(offset.unwrap_or(0).min(end))..end;
        let mut ranges = partitions.into_iter().zip(starts.into_iter().zip(ends).map(range)).collect();
        if let Some(group) = group {
            let follows = follow != Follow::Nothing;
            if !follows {
                end_before_open_transactions(&reader, &mut ranges).await?;
            }
            let outcome = Box::pin(group::print(&reader, group, ranges, follows, &mut printer)).await;
            return printer.finish(outcome);
        }
        let outcome = tokio::select! {
            outcome = print(&mut reader, ranges, last, follow, &mut printer) => outcome,
            stop = interrupted() => Err(stop),
        };
        printer.finish(outcome)
    })
}

fn group_option(parsed: &Parsed) -> Result<Option<&str>, ToolExit> {
    let Some(group) = parsed.value("group")? else { return Ok(None) };
    if group.trim().is_empty() {
        return Err(ToolExit::error("--group needs a name."));
    }
    for (names, reason) in [
        (
            &["last", "since", "offset"][..],
            "A group starts at its offsets. To move them, use: barnabas groups reset",
        ),
        (&["partition"], "A group assigns the partitions."),
        (&["until"], "To stop early, use --max."),
        (&["count", "group-by", "bucket"], "It would commit records that are not printed."),
    ] {
        if let Some(name) = names.iter().find(|name| parsed.has(name)) {
            return Err(ToolExit::error(format!("--group cannot be used with --{name}. {reason}")));
        }
    }
    Ok(Some(group))
}

/// Without the warning, a record that was just written would seem to be lost.
async fn end_before_open_transactions(reader: &Reader, ranges: &mut Ranges) -> Result<(), ToolExit> {
    for (partition, offset) in reader.end_before_open_transactions(ranges).await? {
        let partition = reader.topics.label(&partition);
        eprintln!(
            "WARN Partition {partition} has an open transaction at offset {offset}. The records from there on are left \
             out until it ends."
        );
    }
    Ok(())
}

/// Without this, `--offset 42 --max 1` would print another record, or none, and not say why.
fn warn_if_outside(
    offset: i64,
    topics: &Topics,
    partitions: &[TopicPartition],
    starts: &[i64],
    ends: &[i64],
) {
    for ((partition, &start), &end) in partitions.iter().zip(starts).zip(ends) {
        let partition = topics.label(partition);
        if offset < start {
            eprintln!(
                "WARN Partition {partition} begins at offset {start}. The records before it are deleted."
            );
        } else if offset > end {
            eprintln!(
                "WARN Partition {partition} has no offset {offset} yet. Its next record gets offset {end}."
            );
        }
    }
}

async fn print(
    reader: &mut Reader,
    mut ranges: Ranges,
    last: Option<usize>,
    follow: Follow,
    printer: &mut Printer,
) -> Result<(), ToolExit> {
    if follow == Follow::Nothing {
        end_before_open_transactions(reader, &mut ranges).await?;
    } else if last.is_some() {
        reader.end_before_open_transactions(&mut ranges).await?;
    }
    if let Some(count) = last {
        let mut newest = reader.newest(&ranges, count, &mut |record| printer.view.matches(record)).await?;
        for range in ranges.values_mut() {
            range.start = range.start.max(range.end);
        }
        // The tombstones of these records lie between and after them, so those offsets are read again.
        if printer.view.adds_tombstones() {
            for record in newest.drain(..) {
                if let Some(range) = ranges.get_mut(&reader::partition_of(&record)) {
                    range.start = range.start.min(record.offset);
                }
            }
        }
        if !printer.print(newest)? {
            return Ok(());
        }
    }
    if follow != Follow::Nothing {
        for range in ranges.values_mut() {
            range.end = i64::MAX;
        }
    }
    let take = |records: Vec<_>| {
        // On a quiet topic or without matches, no write would tell a follower that `| head -1` has ended.
        if follow != Follow::Nothing {
            printer::check_output()?;
        }
        printer.print(records)
    };
    reader.read(ranges, follow == Follow::Topic, take).await
}

fn time_option(parsed: &Parsed, option: &str) -> Result<Option<i64>, ToolExit> {
    parsed.value(option)?.map(|text| time_argument(option, text)).transpose()
}

/// The time that an option gives, in milliseconds since 1970.
/// Names the instant if it depends on the time zone, because `groups reset` would read the same text as UTC.
pub fn time_argument(option: &str, text: &str) -> Result<i64, ToolExit> {
    let zone = TimeZone::system();
    let ms = time(text, &zone)?;
    // An age differs between the two calls by a few milliseconds, and zones by many minutes.
    let is_local = time(text, &TimeZone::UTC)?.abs_diff(ms) > 60_000;
    if is_local && let Ok(instant) = Timestamp::from_millisecond(ms) {
        eprintln!("--{option} is in local time: {}", instant.display_with_offset(zone.to_offset(instant)));
    }
    Ok(ms)
}

/// Milliseconds since 1970. A time without an offset is in `zone`, one without a date is today, and a duration means so
/// long ago.
fn time(text: &str, zone: &TimeZone) -> Result<i64, ToolExit> {
    let is_time_of_day = text.contains(':') && text.bytes().all(|byte| b"0123456789:.".contains(&byte));
    let today = || Some(zone.to_datetime(Timestamp::now()).date().to_datetime(text.parse().ok()?));
    let civil = if is_time_of_day { today() } else { text.parse::<DateTime>().ok() };
    let local = || zone.to_timestamp(civil?).ok();
    let absolute = text.parse::<Timestamp>().ok().or_else(local).map(Timestamp::as_millisecond);
    let ago = || units::duration_ms(text.trim_start_matches('-').trim_end_matches("ago")).ok();
    // A record's own timestamp, as --json prints it. A shorter number would be seconds, or a year.
    let as_number = || text.parse::<i64>().ok().filter(|_| text.len() == 13);
    let found = as_number().or(absolute).or_else(|| Some(dates::now_ms().saturating_sub(ago()?)));
    // Negative times mean something else in the protocol.
    found.map(|ms| ms.max(0)).ok_or_else(|| {
        ToolExit::error(format!("'{text}' is not a time such as 2026-01-31T09:30, 2026-01-31T09:30Z or 15m."))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_local_unless_they_have_an_offset() {
        let zone = TimeZone::fixed(jiff::tz::offset(1));
        for (text, expected) in [
            ("1970-01-02T01:00Z", Some(90_000_000)),
            ("1970-01-02 01:00:00+02:00", Some(82_800_000)),
            ("1970-01-02T01:00", Some(86_400_000)),
            ("1970-01-02", Some(82_800_000)),
            ("1969-01-01", Some(0)),
            ("1700000000000", Some(1_700_000_000_000)),
            ("1700000000", None),
            ("01/02/2026", None),
        ] {
            assert_eq!(time(text, &zone).ok(), expected, "{text}");
        }
        for text in ["09:30", "09:30:00"] {
            assert_eq!(time(text, &zone).unwrap() % 86_400_000, 30_600_000, "{text}");
        }
        assert!(time("25:00:00", &zone).is_err());
        let before = dates::now_ms();
        let found = time("2h ago", &zone).unwrap() + 7_200_000;
        assert!((before..=dates::now_ms()).contains(&found));
    }
}
