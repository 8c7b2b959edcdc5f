//! Warns while a sink's topics do not exist. A consumer waits for them without a word, so a misspelled name would
//! look like a topic without records.

use std::time::Duration;

use client::{Cluster, Error, ErrorCode};
use connect_api::{Health, Regex};
use tokio::time::sleep;

const KEY: &str = "worker.topics";
/// A source that starts together with the sink has this long to create the topic.
const FIRST_DELAY: Duration = Duration::from_secs(3);
const DELAY_MAX: Duration = Duration::from_secs(30);

pub enum Topics {
    Listed(Vec<String>),
    Matching(Regex),
}

/// Ends when the topics exist.
pub async fn watch(cluster: Cluster, topics: Topics, health: Health) {
    let mut delay = FIRST_DELAY;
    loop {
        sleep(delay).await;
        match problem(&cluster, &topics).await {
            Ok(None) => return health.clear_warning(KEY),
            Ok(Some(problem)) => health.warn(KEY, problem),
            // The consumer reports an outage.
            Err(_) => {}
        }
        delay = DELAY_MAX.min(delay + Duration::from_secs(1));
    }
}

/// A consumer asks the broker to create a missing topic, and the denial of that looks like a denial to read.
pub async fn explain_denial(cluster: &Cluster, topics: &[String], denial: Error) -> Error {
    let advice = match problem(cluster, &Topics::Listed(topics.to_vec())).await {
        Ok(Some(missing)) => {
            format!("{missing} The connector can create them only with the permission Create.")
        }
        _ => "The connector's user needs the permission Read on its topics.".to_owned(),
    };
    Error::Broker(ErrorCode::TopicAuthorizationFailed, Some(format!("{denial}. {advice}")))
}

async fn problem(cluster: &Cluster, topics: &Topics) -> Result<Option<String>, Error> {
    match topics {
        Topics::Listed(names) => {
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            let response = cluster.refresh(Some(&names)).await?;
            let unknown = ErrorCode::UnknownTopicOrPartition.code();
            let missing = response.topics.iter().filter(|topic| topic.error_code == unknown);
            let missing: Vec<&str> = missing.filter_map(|topic| topic.name.as_deref()).collect();
            Ok((!missing.is_empty()).then(|| {
                format!(
                    "These topics do not exist: {}. Create them, or correct the key topics.",
                    missing.join(", ")
                )
            }))
        }
        Topics::Matching(regex) => {
            let response = cluster.refresh(None).await?;
            let mut names = response.topics.iter().filter_map(|topic| topic.name.as_deref());
            let has_match = names.any(|name| regex.matches(name).unwrap_or(false));
            let problem =
                "topics.regex matches no topic that this connector may see. It must match the whole name.";
            Ok((!has_match).then(|| problem.to_owned()))
        }
    }
}
