//! Follows log files by patterns of their paths, through rotation and restarts.

mod entries;
mod followed;
mod inventory;
mod renamed;
mod task;

use connect_api::{Config, ConfigDef, ConfigError, ConfigValue, Key, Regex, SourceConnector};

/// Writes the lines of log files to a topic.
#[derive(Default)]
pub struct TailSource;

impl SourceConnector for TailSource {
    const CLASS: &'static str = "barnabas.connect.LogTailSourceConnector";
    type Task = task::TailTask;

    fn config_def() -> ConfigDef {
        let paths = "Patterns of the files, such as `/var/log/app/*.log*`. `**` matches any directories.";
        let multiline =
            "A regular expression that is found in the first line of an entry. Other lines are joined to it.";
        let milliseconds =
            |name, default: i64, doc| Key::long(name).default(default).at_least(1).low().doc(doc);
        ConfigDef::new()
            .key(Key::list("paths").items(&[], false).validator(patterns).high().doc(paths))
            .key(Key::string("topic").non_empty().high().doc("The topic for the lines."))
            .key(
                Key::list("exclude")
                    .default("*.gz,*.bz2,*.xz,*.zst,*.zip")
                    .validator(patterns)
                    .doc("Patterns of paths that are left out."),
            )
            .key(Key::string("multiline.start.pattern").optional().validator(Regex::validator).doc(multiline))
            .key(milliseconds("multiline.timeout.ms", 2000, "How long the last entry waits for more lines."))
            .key(
                Key::int("record.max.bytes")
                    .default(128 << 10)
                    .between(16, 64 << 20)
                    .low()
                    .doc("A longer line or entry is written in pieces."),
            )
            .key(milliseconds("scan.interval.ms", 1000, "How often the task looks for new files."))
            .key(milliseconds("close.idle.ms", 60_000, "How long a file stays open without new lines."))
            .embed("", &crate::encoding::file_keys())
    }

    fn supports_exactly_once(_: &Config) -> Option<bool> {
        Some(true)
    }
}

fn patterns(name: &str, value: Option<&ConfigValue>) -> Result<(), ConfigError> {
    let Some(ConfigValue::List(items)) = value else { return Ok(()) };
    let check = |item: &String| {
        glob::Pattern::new(item).map(drop).map_err(|why| ConfigError::invalid(name, item, why))
    };
    items.iter().try_for_each(check)
}
