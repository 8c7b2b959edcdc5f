//! The keys of Confluent's S3 sink.

use connect_api::{ConfigDef, Key};

use crate::format::AvroFormat;
use crate::keys::{self, choice, switch, text, with_keys};

const FORMATS: [&str; 4] = [
    "io.confluent.connect.s3.format.avro.AvroFormat",
    "io.confluent.connect.s3.format.json.JsonFormat",
    "io.confluent.connect.s3.format.parquet.ParquetFormat",
    "io.confluent.connect.s3.format.bytearray.ByteArrayFormat",
];
const PARTITIONERS: [&str; 5] = [
    "io.confluent.connect.storage.partitioner.DefaultPartitioner",
    "io.confluent.connect.storage.partitioner.FieldPartitioner",
    "io.confluent.connect.storage.partitioner.TimeBasedPartitioner",
    "io.confluent.connect.storage.partitioner.HourlyPartitioner",
    "io.confluent.connect.storage.partitioner.DailyPartitioner",
];
const ACLS: &[&str] = &[
    "private",
    "public-read",
    "public-read-write",
    "authenticated-read",
    "log-delivery-write",
    "bucket-owner-read",
    "bucket-owner-full-control",
    "aws-exec-read",
];

/// The keys that a bucket and a folder share.
pub fn files() -> ConfigDef {
    let def = with_keys(keys::common(), rotation());
    let def = with_keys(def.group("Formats"), formats().into_iter().chain(records()));
    with_keys(def.group("Names"), names().into_iter().chain(times()))
        .refuse_unless(
            "storage.class",
            &["io.confluent.connect.s3.storage.S3Storage"],
            "`store.url` chooses the store.",
        )
        .without_effect(
            &[
                "schemas.cache.config",
                "schema.cache.size",
                "shutdown.timeout.ms",
                "max.write.duration.ms",
                "s3.elastic.buffer.*",
            ],
            "The sink sizes its caches, buffers and waits itself.",
        )
}

fn rotation() -> Vec<Key> {
    let off = |name, doc| Key::long(name).default(-1).high().doc(doc);
    vec![
        Key::int("flush.size")
            .at_least(1)
            .high()
            .doc("Closes the files of a partition when they have this many records together."),
        off(
            "rotate.interval.ms",
            "Closes them before a record that is this much later than their first, by `timestamp.extractor`.",
        ),
        off(
            "rotate.schedule.interval.ms",
            "Closes them by the clock, at multiples of this time after midnight in `timezone`. Unset, see [File rotation](../../connect/s3.md#file-rotation).",
        ),
        switch(
            "rotate.file.on.partition.change",
            true,
            "With `rotate.interval.ms`: closes them before a record that starts a later directory.",
        ),
        Key::int("partitioner.max.open.files")
            .default(-1)
            .low()
            .doc("Closes them before a partition has more open files. At most 1000, which -1 also means."),
        Key::long("retry.backoff.ms")
            .default(5000)
            .at_least(0)
            .low()
            .doc("The backoff after the store has failed."),
    ]
}

fn formats() -> Vec<Key> {
    let class = |name| Key::class(name).recommend(FORMATS);
    vec![
        class("format.class").high().doc("`AvroFormat`, `JsonFormat`, `ParquetFormat` or `ByteArrayFormat`, with or without Confluent's package."),
        class("keys.format.class").default(FORMATS[0]).low().doc("The format of the files of keys."),
        class("headers.format.class").default(FORMATS[0]).low().doc("The format of the files of headers."),
        choice("s3.compression.type", &["none", "gzip"], "For JSON and bytes."),
        Key::int("s3.compression.level").default(-1).between(-1, 9).low().doc("The level of gzip. -1 is 6."),
        choice("avro.codec", AvroFormat::CODECS, "For Avro."),
        choice("parquet.codec", &["snappy", "gzip", "zstd", "none", "uncompressed"], "For Parquet."),
        choice("json.decimal.format", &["BASE64", "NUMERIC"], "How JSON has decimals."),
        text("format.bytearray.extension", ".bin", "The end of the name of a file of bytes."),
        Key::string("format.bytearray.separator").optional().low().doc("What follows each record in a file of bytes, instead of a line feed."),
        switch("enhanced.avro.schema.support", true, "Whether enums stay enums in Avro."),
        switch("connect.meta.data", true, "Whether the Avro schema carries Connect's names, versions and parameters."),
        switch("allow.optional.map.keys", false, "Whether a map with optional string keys is an Avro map."),
    ]
}

fn records() -> Vec<Key> {
    vec![
        choice(
            "schema.compatibility",
            &["NONE", "BACKWARD", "FORWARD", "FULL"],
            "Which schema versions share a file.",
        ),
        choice(
            "behavior.on.null.values",
            &["fail", "ignore", "write"],
            "For a record without a value. Unset, one after its delete event is skipped. `write` needs `store.kafka.keys`.",
        ),
        switch(
            "report.null.values.to.dlq",
            true,
            "With `errors.tolerance=all`: whether an ignored record goes to the dead letter queue (DLQ).",
        ),
        text(
            "tombstone.encoded.partition",
            "tombstone",
            "The directory for the keys of records without a value.",
        ),
        switch(
            "store.kafka.keys",
            false,
            "Writes the keys to a second file, `.keys.avro`. Records without a key get their own files, which have no such twin.",
        ),
        switch("store.kafka.headers", false, "Writes the headers to a third file, `.headers.avro`."),
    ]
}

fn names() -> Vec<Key> {
    let partitioner = "`DefaultPartitioner`, `FieldPartitioner`, `TimeBasedPartitioner`, `HourlyPartitioner` or `DailyPartitioner`.";
    vec![
        text("topics.dir", "topics", "The directory of all topics."),
        text("directory.delim", "/", "The separator between directories."),
        text("file.delim", "+", "The separator between topic, partition and offset."),
        Key::int("filename.offset.zero.pad.width")
            .default(10)
            .between(0, 100)
            .low()
            .doc("The least digits of the offset."),
        Key::class("partitioner.class")
            .default(PARTITIONERS[0])
            .recommend(PARTITIONERS)
            .high()
            .doc(partitioner),
        Key::list("partition.field.name").default("").doc("The fields of `FieldPartitioner`."),
        choice(
            "s3.schema.partition.affix.type",
            &["NONE", "PREFIX", "SUFFIX"],
            "Adds a directory `schema_name=` before or after the partitioner's.",
        ),
    ]
}

fn times() -> Vec<Key> {
    vec![
        Key::long("partition.duration.ms")
            .default(-1)
            .doc("The period of one directory of `TimeBasedPartitioner`."),
        text(
            "path.format",
            "",
            "Its directories as a pattern of Joda-Time, such as `'day'=YYYY-MM-dd/'hour'=HH`.",
        ),
        text("locale", "", "Must be English if `path.format` has the names of months or days."),
        text("timezone", "", "For the directories and the schedule. Empty is UTC."),
        text(
            "timestamp.extractor",
            "Wallclock",
            "The time of a record: `Wallclock`, `Record` or `RecordField`.",
        ),
        text("timestamp.field", "timestamp", "The field for `RecordField`. Dots lead into nested fields."),
    ]
}

/// The keys that only a bucket has.
pub fn bucket() -> ConfigDef {
    let def = with_keys(keys::s3(), connection().into_iter().chain(objects()));
    def.without_effect(
        &[
            "s3.http.send.expect.continue",
            "s3.send.digest",
            "enable.conditional.writes",
            "max.files.scan.limit",
        ],
        "Every upload has a digest, and the markers stop an old task.",
    )
}

fn connection() -> Vec<Key> {
    let provider = "A provider class of the AWS SDK, or `io.confluent.connect.s3.auth.AwsAssumeRoleCredentialsProvider`.";
    vec![
        text("s3.bucket.name", "", "The bucket. A directory needs none.").high(),
        text("s3.region", "us-west-2", "The bucket's region."),
        Key::string("store.url")
            .optional()
            .high()
            .doc("The URL of a server other than Amazon's, or `file:///` and a directory."),
        text(
            "s3.proxy.url",
            "",
            "A proxy that allows `CONNECT`, such as `http://proxy:3128`. Requests for credentials do not use it.",
        ),
        text("s3.proxy.user", "", "The user at the proxy. It overrides the URL's."),
        Key::password("s3.proxy.password")
            .optional()
            .doc("The password at the proxy. It overrides the URL's."),
        switch(
            "s3.path.style.access.enabled",
            true,
            "Whether the bucket is in the path, and not in the host's name.",
        ),
        switch("s3.wan.mode", false, "Uses Amazon's transfer acceleration."),
        Key::class("s3.credentials.provider.class")
            .default("com.amazonaws.auth.DefaultAWSCredentialsProviderChain")
            .low()
            .doc(provider),
        text("s3.credentials.provider.sts.role.arn", "", "The role that Confluent's provider assumes.").low(),
        text("s3.credentials.provider.sts.role.session.name", "", "The name of the role's session.").low(),
        Key::password("s3.credentials.provider.sts.role.external.id")
            .optional()
            .low()
            .doc("The external id that the role asks for."),
        Key::int("s3.part.size")
            .default(25 << 20)
            .at_least(5 << 20)
            .doc("The bytes in one part of an upload."),
        Key::int("s3.part.retries")
            .default(3)
            .at_least(0)
            .doc("How often a request is retried before the backoff of `retry.backoff.ms`."),
        Key::long("s3.retry.backoff.ms")
            .default(200)
            .at_least(0)
            .low()
            .doc("The backoff before the first retry. It doubles, up to 20 s."),
    ]
}

fn objects() -> Vec<Key> {
    vec![
        text("s3.ssea.name", "", "Encryption on the server: `AES256`, `aws:kms` or `aws:kms:dsse`.")
            .one_of(&["", "AES256", "aws:kms", "aws:kms:dsse"]),
        text("s3.sse.kms.key.id", "", "The key for `aws:kms`."),
        Key::password("s3.sse.customer.key").optional().low().doc("Your own key for `AES256`, in Base64."),
        Key::string("s3.acl.canned")
            .optional()
            .one_of(ACLS)
            .low()
            .doc("The ACL of new objects, such as `bucket-owner-full-control`."),
        switch(
            "s3.object.tagging",
            false,
            "Tags each file with `startOffset`, `endOffset` and `recordCount`.",
        ),
        Key::list("s3.object.tagging.key.value.pairs")
            .default("")
            .low()
            .doc("More tags, each as `name:value`."),
        choice("s3.object.behavior.on.tagging.error", &["ignore", "fail"], "If the server refuses the tags."),
    ]
}
