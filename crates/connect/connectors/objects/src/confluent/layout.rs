//! Confluent's partitioners, and its names: `<topics.dir>/<topic>/<folders>/<topic>+<partition>+<offset>`.

use connect_api::java::DAY_MS;
use connect_api::{Config, Error, Result};

use super::simple_name;
use crate::keys::chosen;
use crate::names::{Clock, Pattern, Period, Piece, Template, zone};

/// The names of files in these folders.
pub fn names(config: &Config, folders: Vec<Piece>) -> Template {
    let [slash, plus] = ["directory.delim", "file.delim"].map(|key| Piece::from(config.string(key)));
    let root = [config.string("topics.dir").into(), slash.clone()];
    let mut pieces = if config.string("topics.dir").is_empty() { Vec::new() } else { root.into() };
    pieces.extend([Piece::Topic, slash.clone()]);
    pieces.extend(folders);
    let offset = Piece::Offset(config.integer("filename.offset.zero.pad.width") as usize);
    pieces.extend([slash, Piece::SourceTopic, plus.clone(), Piece::Partition(0), plus, offset]);
    Template::new(pieces)
}

pub fn folders(config: &Config) -> Result<Vec<Piece>> {
    let (own, slash) = (partitioner(config)?, Piece::from(config.string("directory.delim")));
    let schema = vec!["schema_name=".into(), Piece::SchemaName];
    Ok(match &*chosen(config, "s3.schema.partition.affix.type") {
        "prefix" => [schema, own].join(&slash),
        "suffix" => [own, schema].join(&slash),
        _ => own,
    })
}

fn partitioner(config: &Config) -> Result<Vec<Piece>> {
    let slash = config.string("directory.delim");
    let units = ["'year'=YYYY", "'month'=MM", "'day'=dd", "'hour'=HH"];
    match simple_name(config, "partitioner.class") {
        "DefaultPartitioner" => Ok(vec!["partition=".into(), Piece::Partition(0)]),
        "FieldPartitioner" if config.list("partition.field.name").is_empty() => {
            Err(Error::config("partition.field.name must be set for FieldPartitioner"))
        }
        "FieldPartitioner" => {
            let folder = |name: &String| vec![name.as_str().into(), "=".into(), Piece::Field(name.clone())];
            let folders: Vec<Vec<Piece>> = config.list("partition.field.name").iter().map(folder).collect();
            Ok(folders.join(&Piece::from(slash)))
        }
        "HourlyPartitioner" => by_time(config, &units.join(slash), DAY_MS / 24),
        "DailyPartitioner" => by_time(config, &units[..3].join(slash), DAY_MS),
        "TimeBasedPartitioner" => {
            by_time(config, config.string("path.format"), config.integer("partition.duration.ms"))
        }
        _ => Err(Error::config(
            "partitioner.class must be one of Confluent's five. Java classes cannot be loaded.",
        )),
    }
}

fn by_time(config: &Config, format: &str, duration_ms: i64) -> Result<Vec<Piece>> {
    if duration_ms <= 0 {
        return Err(Error::config("partition.duration.ms must be positive for TimeBasedPartitioner"));
    }
    let format = format.strip_suffix(config.string("directory.delim")).unwrap_or(format);
    if format.is_empty() {
        return Err(Error::config("path.format must be set for TimeBasedPartitioner"));
    }
    let pattern = Pattern::new(format).map_err(|letter| {
        Error::config(format_args!(
            "path.format has {letter:?}, which is not a letter of a pattern. Put text in single quotes."
        ))
    })?;
    // Configurations often have the country `US` here, for which Java has English names.
    let locale = chosen(config, "locale");
    if pattern.has_words() && !matches!(locale.split(['-', '_']).next(), Some("" | "en" | "us")) {
        return Err(Error::config(
            "locale must be English, because path.format has the names of months or days",
        ));
    }
    Ok(vec![Piece::Time(Period::new(pattern, zone("timezone", config.string("timezone"))?, duration_ms))])
}

pub fn clock(config: &Config) -> Result<Clock> {
    let name = simple_name(config, "timestamp.extractor");
    match name.trim_start_matches("TimeBasedPartitioner$").trim_end_matches("TimestampExtractor") {
        "Wallclock" => Ok(Clock::Wall),
        "Record" => Ok(Clock::Record),
        "RecordField" => Ok(Clock::Field(config.string("timestamp.field").to_owned())),
        _ => Err(Error::config("timestamp.extractor must be Wallclock, Record or RecordField")),
    }
}
