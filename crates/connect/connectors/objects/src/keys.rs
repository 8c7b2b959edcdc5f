//! The keys that are not from an original, and that all classes share.

use std::sync::Arc;
use std::time::Duration;

use connect_api::{Config, ConfigDef, Error, Health, Key, Result};

use crate::format::Format;
use crate::ledger::Target;
use crate::names::{escape, without_empty_folders};
use crate::plan::Output;
use crate::store::Store;

pub const REAL_TYPES: &str = "parquet.debezium.types";

pub fn switch(name: &'static str, default: bool, doc: &str) -> Key {
    Key::boolean(name).default(default).low().doc(doc)
}

pub fn text(name: &'static str, default: &str, doc: &str) -> Key {
    Key::string(name).default(default).doc(doc)
}

pub fn choice(name: &'static str, allowed: &'static [&'static str], doc: &str) -> Key {
    let doc = format!("{doc} One of `{}`.", allowed.join("`, `"));
    Key::string(name).default(allowed[0]).one_of_ignoring_case(allowed).doc(doc)
}

/// The value of a `choice`, in small letters.
pub fn chosen(config: &Config, name: &str) -> String {
    config.string(name).to_ascii_lowercase()
}

pub fn duration(config: &Config, name: &str) -> Duration {
    Duration::from_millis(config.integer(name).unsigned_abs())
}

pub fn with_keys(def: ConfigDef, keys: impl IntoIterator<Item = Key>) -> ConfigDef {
    keys.into_iter().fold(def, ConfigDef::key)
}

pub fn common() -> ConfigDef {
    let size = "Closes the files of a partition when they have this many bytes together, before compression.";
    let markers = "Whether the sink keeps markers. Without them a crash can double records.";
    let keys = [
        Key::long("rotate.size.bytes").default(1 << 30).between(1, 32 << 30).doc(size),
        switch("markers.enable", true, markers),
        Key::string("markers.dir")
            .optional()
            .low()
            .doc("The directory for the markers, instead of `_barnabas` beside the data."),
        Key::boolean(REAL_TYPES).optional().low().doc(
            "Whether Parquet gives [Debezium's types](#debeziums-types-in-parquet) their real ones. Unset, it does for a new connector.",
        ),
    ];
    with_keys(ConfigDef::new().group("Files"), keys)
}

/// `None` if the store has the answer. Without markers, it cannot tell a new connector from an old one.
pub fn real_types(config: &Config, outputs: &[Output]) -> Option<bool> {
    if config.is_set(REAL_TYPES) {
        return Some(config.boolean(REAL_TYPES));
    }
    let has_parquet = outputs.iter().any(|output| matches!(output.format, Format::Parquet(_)));
    (!has_parquet || !config.boolean("markers.enable")).then_some(false)
}

pub fn s3() -> ConfigDef {
    let timeout = "The timeout for one request. An upload gets one more second for each 256 KiB, counted from its last progress.";
    let keys = [
        text(
            "aws.access.key.id",
            "",
            "The access key. Without it the sink looks for credentials as the AWS SDK does.",
        )
        .high(),
        Key::password("aws.secret.access.key").optional().high().doc("The secret of the access key."),
        Key::long("s3.request.timeout.ms").default(30_000).between(100, 3_600_000).low().doc(timeout),
    ];
    with_keys(ConfigDef::new().group("S3"), keys).pattern(
        "s3.ssl.*",
        "Kafka's `ssl.*` settings for an `https` server, such as `s3.ssl.truststore.location`.",
    )
}

/// `root` is the folder of the data, and comes from `root_key`. `layout` are the keys that decide the names: two
/// clusters that write to one root under different names must not share markers.
pub fn target(
    config: &Config,
    store: Arc<dyn Store>,
    (root_key, root): (&str, &str),
    layout: &[&str],
) -> Result<Target> {
    for (key, folder) in [(root_key, root), ("markers.dir", config.string("markers.dir"))] {
        if folder.split('/').any(|part| matches!(part, "." | "..")) {
            return Err(Error::config(format_args!("{key} must not have the directories . or ..")));
        }
    }
    let mut folder =
        config.optional_string("markers.dir").map_or(format!("{root}/_barnabas/"), |dir| format!("{dir}/"));
    let name = config.originals().get("name").map_or("", String::as_str);
    let mut checksum = flate2::Crc::new();
    for text in
        layout.iter().map(|key| config.originals().get(*key).map_or("", String::as_str)).chain([root, name])
    {
        checksum.update(format!("{text}\n").as_bytes());
    }
    escape(&name.chars().take(48).collect::<String>(), &mut folder);
    let marker_folder = format!("{}-{:08x}", without_empty_folders(&folder), checksum.sum());
    Ok(Target {
        store,
        marker_folder,
        keeps_markers: config.boolean("markers.enable"),
        health: Health::default(),
    })
}

/// Makes a `Dialect` a sink connector with this class, task class and keys.
macro_rules! sink_class {
    ($sink:ty, $class:literal, $task:literal, $keys:expr) => {
        impl connect_api::SinkConnector for $sink {
            const CLASS: &'static str = $class;
            const TASK_CLASS: &'static str = $task;
            type Task = $crate::task::Task<$sink>;

            fn config_def() -> connect_api::ConfigDef {
                $keys
            }

            async fn validate(config: &Config) -> Vec<connect_api::ConfigError> {
                $crate::task::validate(Self::setup(config), &Self::config_def())
            }

            async fn test_connection(config: &Config) -> Result<Option<String>> {
                $crate::task::test_connection(Self::setup(config)?.target).await
            }

            async fn alter_offsets(
                config: &Config,
                offsets: &connect_api::SinkOffsetChanges,
            ) -> Result<bool> {
                $crate::task::alter_offsets(Self::setup(config)?.target, offsets).await
            }
        }
    };
}
pub(crate) use sink_class;
