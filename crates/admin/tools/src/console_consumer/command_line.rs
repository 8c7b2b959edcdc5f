//! The command line of kafka-console-consumer, and the settings derived from it.

use std::time::Duration;

use client::{ClientKind, Properties};

use super::formatter::Formatter;
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, integer, joined, long, text};
use crate::output::say;
use crate::{ToolExit, connecting, java};

const FORMATTER: &str = "A property of the formatter. Can be repeated. The names are print.timestamp, print.key, print.offset, print.delivery, print.epoch, print.partition, print.headers, \
     print.value (true), key.separator (TAB), line.separator (newline), headers.separator (comma), null.literal \
     (null), key.deserializer, value.deserializer, headers.deserializer.";

const OPTIONS: &[OptionDefinition] = &[
    text("bootstrap-server", "host:port,...", "Required. The brokers to connect to."),
    text("command-config", "file", "Properties of the consumer. --command-property overrides them."),
    text("command-property", "key=value", "A property of the consumer. Can be repeated."),
    text("consumer-property", "key=value", "Deprecated: use --command-property."),
    text("consumer.config", "file", "Deprecated: use --command-config."),
    flag("enable-systest-events", "Print shutdown_complete when the consumer is closed."),
    flag(
        "from-beginning",
        "Without a committed offset, start at the beginning of the log instead of its end.",
    ),
    text("group", "name", "The consumer group. Default: a new group for this run."),
    text("include", "regex", "Read all topics whose names match this regular expression."),
    text("isolation-level", "level", "read_committed skips records of aborted and open transactions.")
        .default_value("read_uncommitted"),
    integer("max-messages", "number", "Exit after this number of records."),
    text("offset", "offset", "Where to start in --partition: an offset, earliest or latest.")
        .default_value("latest"),
    integer("partition", "number", "The only partition to read."),
    flag("skip-message-on-error", "Skip records that cannot be printed."),
    long("timeout-ms", "ms", "Exit if no record arrives within this time."),
    text("topic", "name", "The topic to read."),
];

/// The options of the formatter, which kafka-console-share-consumer has too.
pub const FORMATTER_OPTIONS: &[OptionDefinition] = &[
    text(
        "formatter",
        "class",
        "The class that formats records. In org.apache.kafka.tools.consumer there are also LoggingMessageFormatter, \
         NoOpMessageFormatter, and for the records of coordinators OffsetsMessageFormatter, \
         GroupMetadataMessageFormatter, TransactionLogMessageFormatter, ShareGroupMessageFormatter and \
         group.share.ShareGroupStateMessageFormatter.",
    )
    .default_value("org.apache.kafka.tools.consumer.DefaultMessageFormatter"),
    text("formatter-config", "file", "Properties of the formatter. --formatter-property overrides them."),
    text("formatter-property", "key=value", FORMATTER),
    text("key-deserializer", "class", "The class that deserializes keys."),
    text("property", "key=value", "Deprecated: use --formatter-property."),
    text("value-deserializer", "class", "The class that deserializes values."),
];

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "console-consumer",
    about: "This tool helps to read data from Kafka topics and outputs it to standard output.",
    options: &joined::<{ OPTIONS.len() + FORMATTER_OPTIONS.len() }>(OPTIONS, FORMATTER_OPTIONS),
    examples: &[
        "--bootstrap-server localhost:9092 --topic quickstart-events --from-beginning",
        "--bootstrap-server localhost:9092 --topic orders --group billing --formatter-property print.key=true",
        "--bootstrap-server localhost:9092 --topic orders --partition 0 --offset 42 --max-messages 1",
    ],
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartPosition {
    Earliest,
    Latest,
    At(i64),
}

pub struct Settings {
    pub properties: Properties,
    pub topic: Option<String>,
    pub include: Option<String>,
    pub partition: Option<i32>,
    pub start: StartPosition,
    pub max_messages: Option<u64>,
    pub timeout: Option<Duration>,
    pub formatter: Formatter,
    pub skip_on_error: bool,
    pub systest_events: bool,
}

impl Settings {
    pub fn read(parsed: &Parsed) -> Result<Settings, ToolExit> {
        let topic = parsed.value("topic")?.map(String::from);
        let include = parsed.value("include")?.map(String::from);
        if topic.is_some() == include.is_some() {
            return Err(ToolExit::usage(
                "Exactly one of the following arguments is required: [topic], [include]",
            ));
        }
        let partition = parsed.number("partition")?;
        if partition.is_some() && topic.is_none() {
            return Err(ToolExit::usage("The topic is required when partition is specified."));
        }
        connecting::check_servers(parsed.required("bootstrap-server")?)?;
        if parsed.has("offset") && partition.is_none() {
            return Err(ToolExit::usage("The partition is required when offset is specified."));
        }
        if parsed.has("from-beginning") && parsed.has("offset") {
            return Err(ToolExit::usage("Options from-beginning and offset cannot be specified together."));
        }
        let start = start(parsed)?;
        let formatter = formatter(parsed)?;
        let properties = consumer_properties(parsed, partition.is_some())?;
        let max_messages: Option<i32> = parsed.number("max-messages")?;
        let timeout: Option<i64> = parsed.number("timeout-ms")?;
        Ok(Settings {
            properties,
            topic,
            include,
            partition,
            start,
            // As in Kafka's tool, a negative number means no limit.
            max_messages: max_messages.and_then(|max| u64::try_from(max).ok()),
            timeout: timeout.and_then(|ms| u64::try_from(ms).ok()).map(Duration::from_millis),
            formatter,
            skip_on_error: parsed.has("skip-message-on-error"),
            systest_events: parsed.has("enable-systest-events"),
        })
    }
}

fn start(parsed: &Parsed) -> Result<StartPosition, ToolExit> {
    if parsed.has("from-beginning") {
        return Ok(StartPosition::Earliest);
    }
    let text = parsed.value("offset")?.unwrap_or("latest");
    match text.to_lowercase().as_str() {
        "earliest" => Ok(StartPosition::Earliest),
        "latest" => Ok(StartPosition::Latest),
        number => match number.parse::<i64>() {
            Ok(offset) if offset >= 0 => Ok(StartPosition::At(offset)),
            _ => Err(ToolExit::usage(format!(
                "The provided offset value '{text}' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long."
            ))),
        },
    }
}

pub fn formatter(parsed: &Parsed) -> Result<Formatter, ToolExit> {
    if parsed.has("property") && parsed.has("formatter-property") {
        let text = "Options --property and --formatter-property cannot be specified together.";
        return Err(ToolExit::usage(text));
    }
    let option = if parsed.has("property") { "property" } else { "formatter-property" };
    if option == "property" {
        say!(
            "Option --property is deprecated and will be removed in a future version. Use --formatter-property instead."
        );
    }
    let mut properties = match parsed.value("formatter-config")? {
        Some(path) => connecting::properties_file(path)?,
        None => Properties::new(),
    };
    properties.extend(connecting::key_values(&parsed.values(option), true)?);
    for (option, key) in
        [("key-deserializer", "key.deserializer"), ("value-deserializer", "value.deserializer")]
    {
        if let Some(class) = parsed.value(option)?.filter(|class| !class.is_empty()) {
            properties.insert(key.to_owned(), class.to_owned());
        }
    }
    let class = parsed.value("formatter")?.unwrap_or_default();
    let formatter = Formatter::new(class, &properties).map_err(ToolExit::Usage)?;
    formatter.warnings(&properties).iter().for_each(|warning| java::warn(warning));
    Ok(formatter)
}

/// The properties of the file and the command line, and the group. `old_file` is the deprecated option for the file.
pub fn given_properties(
    parsed: &Parsed,
    old_file: &'static str,
) -> Result<(Properties, Option<String>), ToolExit> {
    let pairs = [("consumer-property", "command-property"), (old_file, "command-config")];
    for (old, new) in pairs {
        if parsed.has(old) && parsed.has(new) {
            return Err(ToolExit::usage(format!(
                "Options --{old} and --{new} cannot be specified together."
            )));
        }
        if parsed.has(old) {
            say!(
                "Option --{old} is deprecated and will be removed in a future version. Use --{new} instead."
            );
        }
    }
    let given = |(old, new): (&'static str, &'static str)| if parsed.has(old) { old } else { new };
    let [property, file] = pairs.map(given);
    let from_file = connecting::command_config(parsed.value(file)?).map_err(|stop| match stop {
        ToolExit::Error(text) => ToolExit::Error(format!("Exception in thread \"main\" {text}")),
        other => other,
    })?;
    let extra = connecting::key_values(&parsed.values(property), true)?;
    let group = group(parsed, &from_file, &extra, old_file)?;
    let mut properties = from_file;
    properties.extend(extra);
    Ok((properties, group))
}

fn consumer_properties(parsed: &Parsed, has_partition: bool) -> Result<Properties, ToolExit> {
    let (mut properties, group) = given_properties(parsed, "consumer.config")?;
    connecting::check(ClientKind::Consumer, &properties)?;
    set_offset_reset(parsed, &mut properties)?;
    properties.insert("bootstrap.servers".to_owned(), parsed.required("bootstrap-server")?.to_owned());
    match group {
        Some(group) => drop(properties.insert("group.id".to_owned(), group)),
        None if has_partition => {}
        None => {
            // The group id is random and no later run uses it, so offsets need not be committed.
            let name = connecting::unique_group_id("console-consumer");
            properties.insert("group.id".to_owned(), name);
            properties.entry("enable.auto.commit".to_owned()).or_insert_with(|| "false".to_owned());
        }
    }
    properties.entry("client.id".to_owned()).or_insert_with(|| "console-consumer".to_owned());
    if parsed.has("isolation-level") || !properties.contains_key("isolation.level") {
        let level = parsed.value("isolation-level")?.unwrap_or_default();
        properties.insert("isolation.level".to_owned(), level.to_owned());
    }
    Ok(properties)
}

/// The id of the consumer group. It can be given with --group, as a property, or in a config file. If it is given more
/// than once, the values must agree.
fn group(
    parsed: &Parsed,
    file: &Properties,
    extra: &Properties,
    old_file: &str,
) -> Result<Option<String>, ToolExit> {
    let mut names: Vec<String> = parsed.value("group")?.map(String::from).into_iter().collect();
    names.extend(extra.get("group.id").cloned());
    names.extend(file.get("group.id").cloned());
    names.dedup();
    if names.len() > 1 {
        let names: Vec<String> = names.iter().map(|name| format!("'{name}'")).collect();
        return Err(ToolExit::usage(format!(
            "The group ids provided in different places (directly using '--group', via '--consumer-property', or via '--{old_file}') do not match. Detected group ids: {}",
            names.join(", ")
        )));
    }
    Ok(names.pop())
}

fn set_offset_reset(parsed: &Parsed, properties: &mut Properties) -> Result<(), ToolExit> {
    let key = "auto.offset.reset";
    let beginning = parsed.has("from-beginning");
    match properties.get(key) {
        Some(given) if beginning && given != "earliest" => Err(ToolExit::error(format!(
            "Can't simultaneously specify --from-beginning and 'auto.offset.reset={given}', please remove one option"
        ))),
        Some(_) => Ok(()),
        None => {
            let reset = if beginning { "earliest" } else { "latest" };
            properties.insert(key.to_owned(), reset.to_owned());
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Settings, ToolExit> {
        let line = format!("--bootstrap-server localhost:9092 {line}");
        let arguments: Vec<String> = line.split_whitespace().map(String::from).collect();
        Settings::read(&Parsed::parse(COMMAND_LINE.options, &arguments)?)
    }

    #[test]
    fn contradictory_options_are_refused() {
        for line in [
            "",
            "--topic t --include u",
            "--topic t --offset 3",
            "--topic t --partition 0 --offset -1",
            "--topic t --partition 0 --offset x",
            "--topic t --partition 0 --offset 3 --from-beginning",
            "--topic t --group a --command-property group.id=b",
            "--topic t --from-beginning --command-property auto.offset.reset=latest",
            "--topic t --formatter foo.Bar",
        ] {
            assert!(read(line).is_err(), "{line}");
        }
    }

    #[test]
    fn command_line_becomes_settings() {
        let settings = read("--topic t --partition 2 --offset 7 --max-messages 3").ok().unwrap();
        assert_eq!((settings.partition, settings.start), (Some(2), StartPosition::At(7)));
        assert_eq!(settings.max_messages, Some(3));
        assert_eq!(settings.properties.get("group.id"), None);
        let settings = read("--topic t --from-beginning").ok().unwrap();
        assert_eq!(settings.properties.get("enable.auto.commit").unwrap(), "false");
        assert_eq!(settings.properties.get("auto.offset.reset").unwrap(), "earliest");
        let settings = read("--topic t --group g").ok().unwrap();
        assert_eq!(settings.properties.get("enable.auto.commit"), None);
    }
}
