//! Aiven's S3 sink. Its files are closed whenever the worker commits offsets.

mod envelope;
pub(crate) mod keys;
pub(crate) mod template;

use std::cell::RefCell;
use std::sync::Arc;

use connect_api::{Config, Error, Result};
use object_stores::aws::{Role, Source, parse_url};

pub use envelope::Envelope;

use crate::evolution::Compatibility;
use crate::format::{AvroFormat, Compression, Format, Json, ParquetFormat, TextFormat};
use crate::keys::{chosen, duration, real_types, sink_class, target};
use crate::names::{Clock, Template, zone};
use crate::plan::{Nulls, Output, Plan, Rotation};
use crate::s3::{Encryption, Settings, retries};
use crate::store::{Folder, Store};
use crate::task::{Dialect, Setup};
use crate::view::View;
use envelope::Shape;
use keys::in_use;

/// Writes topics as files to a bucket, with Aiven's keys and formats.
#[derive(Default)]
pub struct AivenS3Sink;

sink_class!(
    AivenS3Sink,
    "io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector",
    "io.aiven.kafka.connect.s3.S3SinkTask",
    keys::all()
);

/// The name of the key that is in use, and its value.
fn named<'a>(config: &'a Config, key: &'static str) -> (&'static str, &'a str) {
    (in_use(config, key), config.string(in_use(config, key)))
}

impl Dialect for AivenS3Sink {
    fn setup(config: &Config) -> Result<Setup> {
        let compression = Compression::named(named(config, "file.compression.type").1, -1);
        let (key, template) = template_text(config, compression);
        let (zone_key, zone_name) = named(config, "file.name.timestamp.timezone");
        let pieces = template::parse(&template, &zone(zone_key, zone_name)?);
        let is_event = named(config, "file.name.timestamp.source").1.eq_ignore_ascii_case("event");
        let names = Template::new(pieces.map_err(|why| Error::config(format_args!("{key} {why}")))?);
        let outputs = vec![output(config, compression)?];
        let plan = Plan {
            real_types: real_types(config, &outputs),
            rotation: rotation(config, &names),
            names,
            clock: if is_event { Clock::Record } else { Clock::Wall },
            outputs,
            nulls: Nulls::Keep,
            compatibility: Compatibility::None,
        };
        let constant = template.split("{{").next().unwrap_or_default();
        let root = constant.rsplit_once('/').map_or("", |(folders, _)| folders);
        let target = target(config, store(config)?, (key, root), &[key, "file.name.prefix"])?;
        Ok(Setup { plan, target, retry_delay_ms: config.integer("kafka.retry.backoff.ms") })
    }
}

/// The key that gives the template, and the template.
fn template_text(config: &Config, compression: Compression) -> (&'static str, String) {
    let (extension, (key, prefix)) = (compression.extension(), named(config, "aws.s3.prefix"));
    if !prefix.is_empty() {
        return (key, [prefix, "{{topic}}-{{partition}}-{{start_offset:padding=true}}", extension].concat());
    }
    let avro = if chosen(config, "format.output.type") == "avro" { ".avro" } else { "" };
    let default = ["{{topic}}-{{partition}}-{{start_offset}}", avro, extension].concat();
    let name = config.optional_string("file.name.template").unwrap_or(&default);
    ("file.name.template", [config.string("file.name.prefix"), name].concat())
}

fn rotation(config: &Config, names: &Template) -> Rotation {
    // A file for each key always has one record. With the limit 1, every record would be an upload.
    let records = Some(config.integer("file.max.records").unsigned_abs())
        .filter(|most| *most > 0 && names.has_offset());
    Rotation {
        records_max: u64::MAX,
        file_records_max: records.unwrap_or(u64::MAX),
        bytes_max: config.integer("rotate.size.bytes").unsigned_abs(),
        files_max: Rotation::FILES_MAX,
        span_ms: None,
        schedule: None,
        age_ms_max: None,
        on_later_folder: false,
        on_offset_commit: true,
    }
}

fn output(config: &Config, compression: Compression) -> Result<Output> {
    let fields = config.list(in_use(config, "format.output.fields")).to_vec();
    let is_bare = !config.boolean("format.output.envelope");
    if is_bare && fields.len() != 1 {
        return Err(Error::config(
            "format.output.envelope=false needs exactly one field in format.output.fields",
        ));
    }
    let text = |start, separator: &str, end: &str| {
        Format::Text(TextFormat {
            json: None,
            start,
            separator: separator.into(),
            end: end.into(),
            compression,
        })
    };
    let (json, structure) = (Shape::Json(Json::new("BASE64")?), Shape::Struct(RefCell::default()));
    let (shape, format) = match &*chosen(config, "format.output.type") {
        "json" => (json, text("[\n", ",\n", "\n]")),
        "jsonl" => (json, text("", "\n", "")),
        "parquet" => (
            structure,
            Format::Parquet(ParquetFormat { codec: compression, column: "value", wraps_structs: false }),
        ),
        "avro" => (
            structure,
            Format::Avro(AvroFormat::new(Default::default(), &chosen(config, "avro.codec"), compression)),
        ),
        _ => {
            let encodes_value = chosen(config, "format.output.fields.value.encoding") == "base64";
            (Shape::Csv { encodes_value }, text("", "\n", ""))
        }
    };
    Ok(Output { view: View::Envelope(Envelope { shape, fields, is_bare }), format, suffix: String::new() })
}

fn store(config: &Config) -> Result<Arc<dyn Store>> {
    let (endpoint, algorithm) = (named(config, "aws.s3.endpoint"), config.string("aws.s3.sse.algorithm"));
    if endpoint.1.starts_with("file:") && algorithm.is_empty() {
        return Ok(Arc::new(Folder::new(endpoint.0, endpoint.1)?));
    }
    let settings = Settings {
        bucket: named(config, "aws.s3.bucket.name"),
        region: named(config, "aws.s3.region"),
        endpoint,
        is_path_style: !endpoint.1.is_empty(),
        is_accelerated: false,
        source: source(config)?,
        encryption: Encryption { algorithm, ..Encryption::default() },
        acl: "",
        tagging: None,
        proxy: None,
        part_bytes: config.integer("aws.s3.part.size.bytes").max(5 << 20),
        retries: retries(
            config.integer("aws.s3.backoff.max.retries"),
            duration(config, "aws.s3.backoff.delay.ms"),
            duration(config, "aws.s3.backoff.max.delay.ms"),
        ),
    };
    Ok(Arc::new(settings.build(config)?))
}

fn source(config: &Config) -> Result<Source> {
    const CLASS: &str = "aws.credentials.provider";
    const ENDPOINT: &str = "aws.sts.config.endpoint";
    let keys =
        crate::s3::keys(named(config, "aws.access.key.id").1, named(config, "aws.secret.access.key").1)?;
    let base =
        keys.map_or_else(|| Source::of_class(CLASS, config.string(CLASS)).map_err(Error::config), Ok)?;
    let text = |key| Some(config.string(key)).filter(|text| !text.is_empty());
    let Some(arn) = text("aws.sts.role.arn") else { return Ok(base) };
    let mut role = Role::new(base, arn, text("aws.sts.role.session.name"), text("aws.sts.role.external.id"));
    role.seconds = config.integer("aws.sts.role.session.duration");
    role.endpoint = text(ENDPOINT).map(|url| parse_url(ENDPOINT, url)).transpose().map_err(Error::config)?;
    Ok(Source::Role(Box::new(role)))
}
