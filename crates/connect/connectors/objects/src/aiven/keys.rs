//! The keys of Aiven's S3 sink.

use connect_api::{Config, ConfigDef, Key};

use crate::format::AvroFormat;
use crate::keys::{self, choice, switch, text, with_keys};

const COMPRESSIONS: &[&str] = &["gzip", "snappy", "zstd", "none"];
const FIELDS: &[&str] = &["key", "value", "offset", "timestamp", "headers"];

/// Each key with its older name.
const OLD_NAMES: [(&str, &str); 10] = [
    ("aws.access.key.id", "aws_access_key_id"),
    ("aws.secret.access.key", "aws_secret_access_key"),
    ("aws.s3.bucket.name", "aws_s3_bucket"),
    ("aws.s3.endpoint", "aws_s3_endpoint"),
    ("aws.s3.region", "aws_s3_region"),
    ("aws.s3.prefix", "aws_s3_prefix"),
    ("file.compression.type", "output_compression"),
    ("format.output.fields", "output_fields"),
    ("file.name.timestamp.timezone", "timestamp.timezone"),
    ("file.name.timestamp.source", "timestamp.source"),
];

/// `key`, or its older name if only that is set.
pub fn in_use(config: &Config, key: &'static str) -> &'static str {
    let old = OLD_NAMES.iter().find(|(new, old)| *new == key && !config.is_set(new) && config.is_set(old));
    old.map_or(key, |(_, old)| old)
}

/// The keys that only this class has.
pub fn own() -> ConfigDef {
    let def = with_keys(ConfigDef::new().group("Bucket"), bucket());
    with_keys(def.group("Output"), files())
}

pub fn all() -> ConfigDef {
    let def = own().embed("", &keys::s3()).embed("", &keys::common());
    OLD_NAMES.iter().fold(def, |def, (new, old)| {
        let Some(mut key) = def.get(new).cloned() else { return def };
        (*old).clone_into(&mut key.name);
        key.display_name.clone_from(&key.name);
        def.key(key.optional().low().doc(format!("The older name of `{new}`.")))
    })
}

fn bucket() -> Vec<Key> {
    let millis = |name, default: i64, doc| Key::long(name).default(default).at_least(0).low().doc(doc);
    let provider = "software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider";
    vec![
        text("aws.s3.bucket.name", "", "The bucket.").high(),
        text("aws.s3.region", "us-east-1", "The bucket's region."),
        text(
            "aws.s3.endpoint",
            "",
            "The URL of a server other than Amazon's, or `file:///` and a directory.",
        ),
        Key::class("aws.credentials.provider")
            .default(provider)
            .low()
            .doc("A provider class of the AWS SDK."),
        text("aws.sts.role.arn", "", "A role to assume."),
        text("aws.sts.role.session.name", "", "The name of the role's session."),
        Key::password("aws.sts.role.external.id").optional().doc("The external id that the role asks for."),
        Key::int("aws.sts.role.session.duration")
            .default(3600)
            .between(900, 43_200)
            .low()
            .doc("The seconds of a session."),
        text("aws.sts.config.endpoint", "", "The URL of the token service, instead of the region's.").low(),
        text("aws.s3.sse.algorithm", "", "Encryption on the server: `AES256`, `aws:kms` or `aws:kms:dsse`.")
            .one_of(&["", "AES256", "aws:kms", "aws:kms:dsse"]),
        Key::int("aws.s3.part.size.bytes")
            .default(5 << 20)
            .at_least(1)
            .low()
            .doc("The bytes in one part of an upload. Less than 5 MiB counts as 5 MiB."),
        Key::int("aws.s3.backoff.max.retries")
            .default(3)
            .at_least(0)
            .low()
            .doc("How often a request is retried before the backoff of `kafka.retry.backoff.ms`."),
        millis("aws.s3.backoff.delay.ms", 100, "The backoff before the first retry. It doubles."),
        millis("aws.s3.backoff.max.delay.ms", 20_000, "The longest such wait."),
        millis("kafka.retry.backoff.ms", 5000, "The backoff after the store has failed."),
    ]
}

fn files() -> Vec<Key> {
    vec![
        Key::string("file.name.template").optional().high().doc("The name of a file, instead of `{{topic}}-{{partition}}-{{start_offset}}` and the extension."),
        text("file.name.prefix", "", "The prefix of the name."),
        text("aws.s3.prefix", "", "The prefix of a name with an offset of 20 digits. It replaces the template. It may have `{{utc_date}}` and `{{local_date}}`.").low(),
        text("file.name.timestamp.timezone", "UTC", "The time zone of `{{timestamp}}`."),
        choice("file.name.timestamp.source", &["wallclock", "event"], "The time in `{{timestamp}}`."),
        Key::int("file.max.records").default(0).at_least(0).doc("Closes the files of a partition when one has this many records. 0 is no limit."),
        choice("file.compression.type", COMPRESSIONS, "For Parquet it is the codec."),
        choice("format.output.type", &["csv", "json", "jsonl", "parquet", "avro"], "The format."),
        Key::list("format.output.fields").default("value").items(FIELDS, false).doc("Some of `key`, `value`, `offset`, `timestamp` and `headers`."),
        choice("format.output.fields.value.encoding", &["base64", "none"], "The value in CSV."),
        switch("format.output.envelope", true, "Whether a single field is wrapped in an object with its name."),
        choice("avro.codec", AvroFormat::CODECS, "For Avro."),
    ]
}
