//! The topics in which a service keeps its state. To a broker they are ordinary topics, so their names have to tell.

use client::Properties;

#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum TopicOwner {
    Registry,
    RemoteLog,
    ConnectConfigs,
    ConnectOffsets,
    ConnectStatus,
    Changelog,
    Repartition,
}

impl TopicOwner {
    /// A guess by the usual names, which is good enough for a warning.
    pub fn of(topic: &str) -> Option<TopicOwner> {
        let words = Vec::from_iter(topic.split(['-', '_', '.']));
        let kind = match words[..] {
            _ if topic == "_schemas" => return Some(TopicOwner::Registry),
            _ if topic == "__remote_log_metadata" => return Some(TopicOwner::RemoteLog),
            _ if topic.ends_with("-changelog") => return Some(TopicOwner::Changelog),
            _ if topic.ends_with("-repartition") => return Some(TopicOwner::Repartition),
            ["mm2", kind, .., "internal"] => kind,
            [.., kind] if topic.contains("connect") && !topic.contains("connection") => kind,
            _ => return None,
        };
        match kind {
            "config" | "configs" => Some(TopicOwner::ConnectConfigs),
            "offset" | "offsets" => Some(TopicOwner::ConnectOffsets),
            "status" | "statuses" => Some(TopicOwner::ConnectStatus),
            _ => None,
        }
    }
}

/// The warning for a command that deletes a topic or its records, or adds partitions.
pub fn warning(topic: &str) -> Option<String> {
    let state = match TopicOwner::of(topic) {
        _ if metadata::configs::topic::is_internal(topic) => "the brokers keep groups or transactions",
        None => return None,
        Some(TopicOwner::Registry) => "the schema registry keeps its schemas",
        Some(TopicOwner::RemoteLog) => "the brokers keep the list of remote segments",
        Some(TopicOwner::Changelog | TopicOwner::Repartition) => "a Streams application keeps its state",
        Some(_) => "Kafka Connect keeps its state",
    };
    Some(format!("By its name, {state} in {topic}. Deleting records or adding partitions breaks that."))
}

/// Whether a list may hide the topic with the internal ones, which takes more than a guess: it has the default name of a
/// built-in service's topic, or it is one of Connect's three, and the other two exist.
pub fn is_of_service(topic: &str, exists: &dyn Fn(&str) -> bool) -> bool {
    let kinds = ["configs", "offsets", "status"];
    let is_of_three = |(prefix, kind): (&str, &str)| {
        kinds.contains(&kind)
            && TopicOwner::of(topic).is_some()
            && kinds.iter().all(|kind| exists(&format!("{prefix}-{kind}")))
    };
    metadata::configs::topic::is_of_service(topic, &Properties::new())
        || topic.rsplit_once('-').is_some_and(is_of_three)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_guess_warns_but_does_not_hide() {
        for (topic, owner, is_hidden) in [
            ("_schemas", Some(TopicOwner::Registry), true),
            ("barnabas-connect-status", Some(TopicOwner::ConnectStatus), true),
            ("connect-offsets", Some(TopicOwner::ConnectOffsets), true),
            ("car-connect-status", Some(TopicOwner::ConnectStatus), false),
            ("mm2-configs.east.internal", Some(TopicOwner::ConnectConfigs), false),
            ("count-changelog", Some(TopicOwner::Changelog), false),
            ("connection-status", None, false),
            ("connect-orders", None, false),
        ] {
            assert_eq!(TopicOwner::of(topic), owner, "{topic}");
            assert_eq!(is_of_service(topic, &|name| name.starts_with("connect")), is_hidden, "{topic}");
        }
    }
}
