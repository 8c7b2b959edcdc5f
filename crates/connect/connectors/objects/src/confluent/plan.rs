//! Reads the plan from Confluent's keys.

use std::rc::Rc;

use connect_api::{Config, Error, Result};
use connect_converters::avro;

use super::{layout, simple_name};
use crate::evolution::Compatibility;
use crate::format::{AvroFormat, Compression, Format, Json, ParquetFormat, TextFormat};
use crate::keys::{chosen, real_types};
use crate::names::{Piece, zone};
use crate::plan::{Nulls, Output, Plan, Rotation, Schedule};
use crate::view::View;

const QUIET_FILE_AGE_MS: i64 = 3_600_000;

pub fn read(config: &Config) -> Result<Plan> {
    let mut outputs = vec![output(config, "format.class", View::Value)?];
    if config.boolean("store.kafka.headers") {
        outputs.push(output(config, "headers.format.class", View::Headers)?);
    }
    if config.boolean("store.kafka.keys") {
        outputs.push(output(config, "keys.format.class", View::Key)?);
    }
    let compatibility = match &*chosen(config, "schema.compatibility") {
        "none" => Compatibility::None,
        "forward" => Compatibility::Forward,
        _ => Compatibility::Backward,
    };
    let (names, clock) = (layout::names(config, layout::folders(config)?), layout::clock(config)?);
    Ok(Plan {
        real_types: real_types(config, &outputs),
        names,
        clock,
        outputs,
        nulls: nulls(config)?,
        compatibility,
        rotation: rotation(config)?,
    })
}

fn nulls(config: &Config) -> Result<Nulls> {
    Ok(match &*chosen(config, "behavior.on.null.values") {
        "fail" => Nulls::Fail,
        "ignore" if config.boolean("report.null.values.to.dlq") => Nulls::Report,
        "ignore" => Nulls::Ignore,
        _ if config.boolean("store.kafka.keys") => Nulls::Apart(layout::names(
            config,
            vec![Piece::from(config.string("tombstone.encoded.partition"))],
        )),
        _ => return Err(Error::config("behavior.on.null.values=write needs store.kafka.keys=true")),
    })
}

fn rotation(config: &Config) -> Result<Rotation> {
    let positive = |key| Some(config.integer(key)).filter(|number| *number > 0);
    let (zone, span_ms) = (zone("timezone", config.string("timezone"))?, positive("rotate.interval.ms"));
    let has_chosen = config.is_set("rotate.schedule.interval.ms")
        || (config.is_set("rotate.interval.ms") && span_ms.is_none());
    // Without markers, only files that do not depend on the clock replace their copies from before a crash.
    let closes_quiet_files = !has_chosen && config.boolean("markers.enable");
    Ok(Rotation {
        age_ms_max: closes_quiet_files.then(|| span_ms.unwrap_or(0).max(QUIET_FILE_AGE_MS)),
        records_max: config.integer("flush.size").unsigned_abs(),
        file_records_max: u64::MAX,
        bytes_max: config.integer("rotate.size.bytes").unsigned_abs(),
        files_max: positive("partitioner.max.open.files")
            .map_or(usize::MAX, |most| most as usize)
            .min(Rotation::FILES_MAX),
        span_ms,
        schedule: positive("rotate.schedule.interval.ms").map(|interval_ms| Schedule { interval_ms, zone }),
        on_later_folder: span_ms.is_some() && config.boolean("rotate.file.on.partition.change"),
        on_offset_commit: false,
    })
}

fn output(config: &Config, key: &str, view: View) -> Result<Output> {
    let (infix, column) = match view {
        View::Key => (".keys", "key"),
        View::Headers => (".headers", "headers"),
        _ => ("", "value"),
    };
    let compression =
        Compression::named(config.string("s3.compression.type"), config.integer("s3.compression.level"));
    let lines = |json, extension: &str, separator: &str| {
        let separator = Rc::<str>::from(separator);
        let format = TextFormat { json, start: "", end: separator.clone(), separator, compression };
        (Format::Text(format), format!("{extension}{}", compression.extension()))
    };
    let (format, extension) = match simple_name(config, key) {
        "JsonFormat" => lines(Some(Json::new(config.string("json.decimal.format"))?), ".json", "\n"),
        "ByteArrayFormat" if !matches!(view, View::Headers) => {
            // The parsed value has lost its blanks.
            let separator = config.originals().get("format.bytearray.separator").map_or("\n", String::as_str);
            lines(None, config.string("format.bytearray.extension"), separator)
        }
        "AvroFormat" => (Format::Avro(avro_format(config)), ".avro".to_owned()),
        "ParquetFormat" => {
            let codec = Compression::named(config.string("parquet.codec"), -1);
            let extension = if codec == Compression::Zstd { ".zstd" } else { codec.extension() };
            let format = ParquetFormat { codec, column, wraps_structs: !infix.is_empty() };
            (Format::Parquet(format), format!("{extension}.parquet"))
        }
        _ => {
            return Err(Error::config(format_args!(
                "{key} must be AvroFormat, JsonFormat, ParquetFormat or, except for headers, ByteArrayFormat"
            )));
        }
    };
    Ok(Output { view, format, suffix: format!("{infix}{extension}") })
}

fn avro_format(config: &Config) -> AvroFormat {
    let settings = avro::Settings {
        has_metadata: config.boolean("connect.meta.data"),
        is_enhanced: config.boolean("enhanced.avro.schema.support"),
        allows_optional_keys: config.boolean("allow.optional.map.keys"),
        ..avro::Settings::default()
    };
    AvroFormat::new(settings, &chosen(config, "avro.codec"), Compression::None)
}
