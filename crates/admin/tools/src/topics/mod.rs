//! kafka-topics: lists, describes, creates, changes and deletes topics.

pub mod alter;
pub mod change;
pub mod create;
pub mod describe;
mod options;
pub mod patterns;
pub mod warnings;

use std::process::ExitCode;

use protocol::ErrorCode;
use protocol::messages::MetadataResponse;
use types::Uuid;

use crate::admin::{Admin, topic_filter};
use crate::commands::missing;
use crate::connecting::block_on;
use crate::options::Parsed;
use crate::output::say;
use crate::{ToolExit, short_forms};

pub use create::create_missing_topics;
pub use describe::reassignments;
pub use options::{COMMAND_LINE, OPTIONS, check};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&options::COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    options::check(parsed)?;
    let cluster = crate::connecting::cluster(parsed)?;
    // From here on, errors are printed on standard output, where scripts expect them.
    let outcome = block_on(async {
        let admin = crate::admin::connect_to(cluster, "listTopics").await?;
        if !parsed.has("create") && !parsed.has("list") {
            refuse_hidden(&admin, parsed).await?;
        }
        if parsed.has("create") {
            create::run(&admin, parsed).await
        } else if parsed.has("alter") {
            change::alter(&admin, parsed).await
        } else if parsed.has("delete") {
            change::delete(&admin, parsed).await
        } else if parsed.has("list") {
            list(&admin, parsed).await
        } else {
            describe::run(&admin, parsed).await
        }
    });
    outcome.map_err(|stop| match stop {
        ToolExit::Error(message) | ToolExit::Usage(message) => {
            say!("Error while executing topic command : {message}");
            ToolExit::Code(1)
        }
        ToolExit::Code(code) => ToolExit::Code(code),
    })
}

async fn list(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    for name in names(&admin.metadata(None).await?, parsed)? {
        say!("{name}");
    }
    Ok(())
}

/// Names of the topics that --topic and --exclude-internal select, sorted.
pub fn names(metadata: &MetadataResponse, parsed: &Parsed) -> Result<Vec<String>, ToolExit> {
    let is_selected = filter(parsed)?;
    let mut names = Vec::new();
    for topic in &metadata.topics {
        names.extend(
            topic.name.as_deref().filter(|name| is_selected(name, topic.is_internal)).map(String::from),
        );
    }
    names.sort_unstable();
    Ok(names)
}

/// A predicate for a topic's name and for whether it is internal.
pub fn filter(parsed: &Parsed) -> Result<impl Fn(&str, bool) -> bool, ToolExit> {
    let mut pattern = parsed.value("topic")?.map(String::from);
    if let Some(pattern) = &mut pattern
        && crate::own_command::is_running()
    {
        let only_reads = parsed.has("list") || parsed.has("describe");
        match patterns::refuse_wildcard(pattern) {
            Err(warning) if only_reads => eprintln!("WARN {warning}"),
            // The caller may print an error on standard output.
            Err(refusal) => {
                eprintln!("{refusal}");
                return Err(ToolExit::Code(1));
            }
            Ok(()) if only_reads => {}
            Ok(()) => *pattern = patterns::exact_names(pattern),
        }
    }
    let regex = pattern.as_deref().map(topic_filter).transpose()?;
    let excludes_internal = parsed.has("exclude-internal");
    Ok(move |name: &str, is_internal| {
        !(excludes_internal && is_internal) && regex.as_ref().is_none_or(|regex| regex.is_match(name))
    })
}

/// A list of all topics leaves out those that the user may not describe, so Kafka's tool says that they do not exist.
pub async fn refuse_hidden(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let pattern = parsed.value("topic")?.unwrap_or_default();
    let name = pattern.replace("\\.", ".");
    let is_name =
        !pattern.replace("\\.", "").contains('.') && metadata::configs::topic::validate_name(&name).is_ok();
    if crate::own_command::is_running() && is_name && !parsed.has("if-exists") && !parsed.has("topic-id") {
        let denied = ErrorCode::TopicAuthorizationFailed;
        if admin.metadata(Some(&[&name])).await?.topics.iter().any(|topic| topic.error_code == denied.code())
        {
            return Err(client::Error::Broker(denied, None).into());
        }
    }
    Ok(())
}

/// Like `names`, but fails if --topic matches no topic, unless there is --if-exists.
pub fn existing(metadata: &MetadataResponse, parsed: &Parsed) -> Result<Vec<String>, ToolExit> {
    let names = names(metadata, parsed)?;
    match parsed.value("topic")? {
        Some(topic) if names.is_empty() && !parsed.has("if-exists") => {
            // Undo the escaping of dots that the short form `barnabas topics` has applied to the name.
            let topic = topic.replace("\\.", ".");
            let known = metadata.topics.iter().filter_map(|topic| topic.name.as_deref());
            let plain = match patterns::is_name(&topic) {
                true => missing::among("topic", &topic, known),
                false => format!("No topic matches '{topic}'. To see the topics: barnabas topics list"),
            };
            Err(ToolExit::Error(short_forms::worded(
                format!("Topic '{topic}' does not exist as expected"),
                plain,
            )))
        }
        _ => Ok(names),
    }
}

/// The partitions in `wanted`, or all of the topic if there are none. Fails for any that does not exist.
pub async fn chosen_partitions(admin: &Admin, topic: &str, wanted: &[i32]) -> Result<Vec<i32>, ToolExit> {
    let mut all = match crate::consumer_groups::partitions_of(admin, topic).await {
        Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
            return Err(missing::topic(admin, topic).await);
        }
        outcome => outcome?,
    };
    if let Some(missing) = wanted.iter().find(|partition| !all.contains(partition)) {
        return Err(ToolExit::error(format!("The topic {topic} has no partition {missing}.")));
    }
    all.retain(|partition| wanted.is_empty() || wanted.contains(partition));
    Ok(all)
}

/// The id in --topic-id.
fn topic_id(text: &str) -> Result<Uuid, ToolExit> {
    crate::uuid::parse(text).map_err(ToolExit::error)
}
