//! Functions that the administrative tools share: connecting to a cluster, and the names of errors.

use std::collections::BTreeMap;
use std::time::Duration;

pub use client::Admin;
use client::{Cluster, Error};
use protocol::ErrorCode;
use types::TopicPartition;

use crate::ToolExit;
use crate::java::exception;
use crate::options::Parsed;
use crate::short_forms::{self, worded};

/// How long a tool waits for a broker to answer: `default.api.timeout.ms` of Kafka's clients.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// A partition: the name of its topic and its number.
pub type TopicAndPartition = (String, i32);

/// Connects to the cluster given on the command line and waits until a broker responds. If none responds in time, the
/// error message mentions the admin call `call`, as the message of Kafka's client does.
pub async fn connect(parsed: &Parsed, call: &str) -> Result<Admin, ToolExit> {
    connect_to(crate::connecting::cluster(parsed)?, call).await
}

pub async fn connect_to(cluster: Cluster, call: &str) -> Result<Admin, ToolExit> {
    let end = tokio::time::Instant::now() + CONNECT_TIMEOUT;
    let mut has_warned = false;
    for attempt in 0.. {
        match cluster.any().await {
            Ok(node) => {
                // Fail if --bootstrap-server points to a controller. Kafka's tools fail in that case too, because their
                // client starts with a Metadata request, which controllers do not serve.
                if !cluster.config().of_controllers {
                    node.version(protocol::ApiKey::Metadata)
                        .map_err(|error| ToolExit::error(java_text(&error)))?;
                }
                break;
            }
            Err(error @ Error::Broker(..)) if !error.is_retriable() => {
                return Err(ToolExit::error(java_text(&error)));
            }
            Err(error) if !error.is_retriable() => return Err(error.into()),
            Err(error) if !has_warned => {
                eprintln!("WARN {error}. The node may not be available yet; trying again.");
                if let Some(advice) = crate::default_broker::advice(&cluster.config().bootstrap_servers) {
                    eprintln!("{advice}");
                }
                has_warned = true;
            }
            Err(_) => {}
        }
        if tokio::time::Instant::now() >= end {
            return Err(ToolExit::error(worded(
                format!("Timed out waiting for a node assignment. Call: {call}"),
                format!(
                    "No broker responds at {}. Start one, or name another with --bootstrap-server.",
                    cluster.config().bootstrap_servers.join(",")
                ),
            )));
        }
        tokio::time::sleep(cluster.config().backoff(attempt)).await;
    }
    Ok(Admin::new(cluster))
}

pub fn to_client((topic, partition): &TopicAndPartition) -> TopicPartition {
    TopicPartition { topic: topic.as_str().into(), partition: *partition }
}

pub fn from_client(partition: &TopicPartition) -> TopicAndPartition {
    (partition.topic.to_string(), partition.partition)
}

/// Calls `read_failures::offsets` with partitions in the form that the tools use.
pub async fn offsets(
    admin: &Admin,
    wanted: &[(TopicAndPartition, i64)],
) -> Result<BTreeMap<TopicAndPartition, Result<i64, Error>>, Error> {
    let wanted: Vec<_> =
        wanted.iter().map(|(topic_partition, time)| (to_client(topic_partition), *time)).collect();
    let found = crate::read_failures::offsets(admin, &wanted).await?;
    Ok(found.into_iter().map(|(one, outcome)| (from_client(&one), outcome)).collect())
}

/// An error as Java's `toString` shows it: the exception's name, then its message. A short form has only the
/// message.
pub fn java_text(error: &Error) -> String {
    crate::own_command::note_denial(error);
    if short_forms::current().is_some() && !matches!(error, Error::Unsupported(protocol::ApiKey::Metadata)) {
        return error.to_string();
    }
    let name = match error {
        Error::Broker(code, _) => exception(*code),
        Error::TimedOut(_) | Error::Disconnected(_) => exception(ErrorCode::RequestTimedOut),
        Error::Unsupported(_) | Error::Unwritable(_) => exception(ErrorCode::UnsupportedVersion),
        Error::Tls(_) => crate::java::SSL_EXCEPTION.to_owned(),
        _ => "org.apache.kafka.common.KafkaException".to_owned(),
    };
    match error {
        Error::Unsupported(protocol::ApiKey::Metadata) => {
            let text = "The node does not support METADATA. If this is a controller's port, use a broker's";
            worded(format!("{name}: {text}"), text)
        }
        Error::Unsupported(api_key) => {
            format!("{name}: The node does not support {}", screaming_snake_case(api_key.name()))
        }
        error => format!("{name}: {error}"),
    }
}

/// Converts `ListGroups` to `LIST_GROUPS`.
pub fn screaming_snake_case(name: &str) -> String {
    let mut out = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !out.is_empty() {
            out.push('_');
        }
        out.push(letter.to_ascii_uppercase());
    }
    out
}

/// Converts `TOPIC` to `Topic`.
pub fn capitalized(word: &str) -> String {
    let mut letters = word.chars();
    let first = letters.next().map(|letter| letter.to_ascii_uppercase());
    first.into_iter().chain(letters.map(|letter| letter.to_ascii_lowercase())).collect()
}

/// Numbers joined by commas, for a list in a message.
pub fn joined(numbers: &[i32]) -> String {
    numbers.iter().map(i32::to_string).collect::<Vec<_>>().join(",")
}

/// Parses the value of --topic, a comma-separated list of regular expressions. An expression must match the whole name
/// of a topic.
pub fn topic_filter(text: &str) -> Result<regex::Regex, ToolExit> {
    let text = text.trim().replace(',', "|").replace([' ', '"', '\''], "");
    regex::Regex::new(&text::pattern::anchored(&text))
        .map_err(|_| ToolExit::error(format!("{text} is an invalid regex.")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topic_filters_match_whole_names() {
        let filter = topic_filter("alpha, be.*").unwrap();
        assert!(filter.is_match("alpha") && filter.is_match("beta"));
        assert!(!filter.is_match("alpha2") && !filter.is_match("xbeta"));
    }
}
