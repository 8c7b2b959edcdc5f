//! Implements `--create`, and parses replica assignments, which `--alter` uses too.

use client::Properties;
use protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use protocol::{ErrorCode, Str};

use crate::admin::Admin;
use crate::options::Parsed;
use crate::output::say;
use crate::short_forms::worded;
use crate::{ToolExit, connecting, consumer_groups, json_input};

pub async fn run(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let topic = creatable_topic(parsed)?;
    let name = topic.name.clone();
    if name.contains(['.', '_']) {
        say!(
            "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. \
             To avoid issues it is best to use either, but not both."
        );
    }
    for (_, outcome) in admin.create_topics(vec![topic]).await? {
        match outcome {
            Err(error)
                if error.code() == Some(ErrorCode::TopicAlreadyExists) && parsed.has("if-not-exists") =>
            {
                return Ok(());
            }
            outcome => outcome?,
        }
    }
    say!("Created topic {name}.");
    Ok(())
}

/// Creates those of the topics that do not exist, each with its configs and the cluster's defaults.
pub fn create_missing_topics(client: &Properties, topics: &[(&str, &[(&str, &str)])]) -> Result<(), String> {
    let create = async {
        let admin = Admin::new(connecting::silent_cluster(client)?);
        for &(name, configs) in topics {
            if consumer_groups::partitions_of(&admin, name).await.is_ok() {
                continue;
            }
            let config = |&(name, value): &(&str, &str)| CreatableTopicConfig {
                name: Str::from(name),
                value: Some(Str::from(value)),
            };
            let topic = CreatableTopic {
                name: Str::from(name),
                num_partitions: -1,
                replication_factor: -1,
                assignments: Vec::new(),
                configs: configs.iter().map(config).collect(),
            };
            for (_, outcome) in admin.create_topics(vec![topic]).await? {
                if outcome.as_ref().is_err_and(|error| error.code() != Some(ErrorCode::TopicAlreadyExists)) {
                    outcome?;
                }
            }
        }
        Ok(())
    };
    connecting::block_on(create).map_err(ToolExit::into_message)
}

pub fn creatable_topic(parsed: &Parsed) -> Result<CreatableTopic, ToolExit> {
    let partitions = parsed.number::<i32>("partitions")?;
    if partitions.is_some_and(|count| count < 1) {
        return Err(ToolExit::error("The partitions must be greater than 0"));
    }
    let replicas = parsed.number::<i32>("replication-factor")?.map(i16::try_from).transpose();
    let Ok(replicas @ (None | Some(1..))) = replicas else {
        return Err(ToolExit::error("The replication factor must be between 1 and 32767 inclusive"));
    };
    let assignments = parsed.value("replica-assignment")?.map(assignment).transpose()?;
    let assigned = assignments.is_some();
    let row = |(index, broker_ids)| CreatableReplicaAssignment { partition_index: index, broker_ids };
    Ok(CreatableTopic {
        name: Str::from(parsed.required("topic")?),
        num_partitions: if assigned { -1 } else { partitions.unwrap_or(-1) },
        replication_factor: if assigned { -1 } else { replicas.unwrap_or(-1) },
        assignments: (0..).zip(assignments.unwrap_or_default()).map(row).collect(),
        configs: parsed.values("config").into_iter().map(config).collect::<Result<_, _>>()?,
    })
}

pub fn config(text: &str) -> Result<CreatableTopicConfig, ToolExit> {
    let Some((name, value)) = text.split_once('=').filter(|(_, value)| !value.contains('=')) else {
        return Err(ToolExit::Error(worded(
            "requirement failed: Invalid topic config: all configs to be added must be in the format \"key=val\".",
            "--config takes KEY=VALUE, such as retention.ms=3d.",
        )));
    };
    Ok(CreatableTopicConfig { name: Str::from(name.trim()), value: Some(Str::from(value.trim())) })
}

/// Parses the brokers of each partition: `1:2,2:3`.
pub fn assignment(text: &str) -> Result<Vec<Vec<i32>>, ToolExit> {
    let mut partitions: Vec<Vec<i32>> = Vec::new();
    for list in text.split(',') {
        let broker = |id: &str| {
            let id = id.trim();
            let text = || {
                worded(format!("For input string: \"{id}\""), format!("'{id}' is not the id of a broker."))
            };
            id.parse::<i32>().map_err(|_| ToolExit::Error(text()))
        };
        let brokers: Vec<i32> = list.split(':').map(broker).collect::<Result<_, _>>()?;
        let duplicates = json_input::duplicates(&brokers);
        if !duplicates.is_empty() {
            let duplicates = crate::admin::joined(&duplicates);
            let text = format!("Partition replica lists may not contain duplicate entries: {duplicates}");
            return Err(ToolExit::error(text));
        }
        if partitions.first().is_some_and(|first| first.len() != brokers.len()) {
            let text =
                format!("Partition {} has different replication factor: {brokers:?}", partitions.len());
            return Err(ToolExit::error(text));
        }
        partitions.push(brokers);
    }
    Ok(partitions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn assignments_are_lists_of_equal_length() {
        for (text, expected) in [
            ("1:2,2:3", Ok(vec![vec![1, 2], vec![2, 3]])),
            ("1:1", Err("Partition replica lists may not contain duplicate entries: 1")),
            ("1,1:2", Err("Partition 1 has different replication factor: [1, 2]")),
            ("1,a", Err("For input string: \"a\"")),
        ] {
            assert_eq!(assignment(text), expected.map_err(ToolExit::error), "{text}");
        }
    }
}
