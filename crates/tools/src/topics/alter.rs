//! `barnabas topics alter`, which also changes configs. Kafka has two tools for that.

use std::process::ExitCode;

use client::ConfigResource;

use super::{change, create, existing};
use crate::ToolExit;
use crate::configs::Change;
use crate::connecting::block_on;
use crate::options::{CommandLine, Parsed, flag, text};
use crate::output::say;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "topics",
    about: "Changes topics.",
    options: &[
        flag("alter", "Changes topics."),
        text("topic", "name", "The topic, or a regular expression."),
        text("config", "key=value", "Sets a config. Durations and sizes can have units: 3d, 2GiB."),
        text("delete-config", "key", "Gives a config its default again. Can be repeated."),
        text("partitions", "count", "The new number of partitions, which cannot shrink."),
        text("replica-assignment", "1:2,2:3,…", "With --partitions: the brokers of each partition."),
        flag("if-exists", "Ignores a topic that does not exist."),
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &["alter orders --config retention.ms=3d retention.bytes=2GiB", "alter orders --partitions 6"],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let mut configs = Change::default();
    for text in parsed.values("config") {
        let config = create::config(text)?;
        configs.set.insert(config.name.to_string(), config.value.unwrap_or_default().to_string());
    }
    configs.delete.extend(parsed.values("delete-config").into_iter().map(String::from));
    let changes_configs = configs != Change::default();
    if !changes_configs && !parsed.has("partitions") {
        return Err(ToolExit::error("Name a change: --config, --delete-config or --partitions."));
    }
    parsed.number::<i32>("partitions")?;
    block_on(async {
        let admin = crate::admin::connect(parsed, "listTopics").await?;
        // The configs come first, because more partitions cannot be undone.
        if changes_configs {
            for name in existing(&admin.metadata(None).await?, parsed)? {
                admin.alter_configs(&ConfigResource::Topic(name.to_string()), &configs.operations()).await?;
                say!("Changed the configs of topic {name}.");
            }
        }
        if parsed.has("partitions") {
            change::alter(&admin, parsed).await?;
        }
        Ok(())
    })
}
