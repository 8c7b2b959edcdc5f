//! The topics that are read: those with the given names, or those that match a pattern.

use std::collections::BTreeSet;

use client::{Error, ErrorCode, TopicPartition};
use cluster_jobs::topic_owners::is_of_service;
use regex::Regex;

use crate::ToolExit;
use crate::admin::Admin;
use crate::options::Parsed;
use crate::own_command::explain_denial;

#[derive(Clone)]
pub enum Topics {
    Named(Vec<String>),
    Matching(Regex),
}

impl Topics {
    pub fn new(parsed: &Parsed) -> Result<Topics, ToolExit> {
        if let Some(pattern) = parsed.value("pattern")? {
            let refusal = |error| {
                ToolExit::error(format!("--pattern is not a regular expression such as 'orders.*': {error}"))
            };
            return text::pattern::whole(pattern).map(Topics::Matching).map_err(refusal);
        }
        let lists = parsed.values("topic").into_iter();
        let names: Vec<String> = lists.flat_map(|list| list.split(',')).map(String::from).collect();
        if names.is_empty() {
            return Err(ToolExit::error("TOPIC is missing. Name one or more, or give --pattern."));
        }
        if let Some(name) = names.iter().find(|name| name.contains(['*', '^', '|'])) {
            return Err(ToolExit::error(format!(
                "'{name}' is not a topic's name. For a regular expression, use --pattern."
            )));
        }
        Ok(Topics::Named(names))
    }

    pub fn is_single(&self) -> bool {
        matches!(self, Topics::Named(names) if names.len() == 1)
    }

    /// A partition in a message: its number, and its topic if there can be several.
    pub fn label(&self, partition: &TopicPartition) -> String {
        match self.is_single() {
            true => partition.partition.to_string(),
            false => format!("{} of {}", partition.partition, partition.topic),
        }
    }

    /// The partitions to start with. Each named topic must exist, and have all `wanted` partitions.
    pub async fn chosen_partitions(
        &self,
        admin: &Admin,
        wanted: &[i32],
    ) -> Result<Vec<TopicPartition>, ToolExit> {
        let Topics::Named(names) = self else { return Ok(self.current_partitions(admin).await?) };
        let mut partitions = Vec::new();
        for name in names {
            let numbers = match crate::topics::chosen_partitions(admin, name, wanted).await {
                // A broker's refusal does not say which topic it means.
                Err(ToolExit::Error(text)) if names.len() > 1 => {
                    explain_denial("consume", &["--topic".to_owned(), name.clone()]);
                    return Err(ToolExit::error(format!("{name}: {text}")));
                }
                outcome => outcome?,
            };
            partitions.extend(
                numbers
                    .into_iter()
                    .map(|partition| TopicPartition { topic: name.as_str().into(), partition }),
            );
        }
        partitions.sort();
        partitions.dedup();
        Ok(partitions)
    }

    /// All partitions of the topics that exist. A pattern matches no topic that the console hides as internal.
    pub async fn current_partitions(&self, admin: &Admin) -> Result<Vec<TopicPartition>, Error> {
        let names: Option<Vec<&str>> = match self {
            Topics::Named(names) => Some(names.iter().map(String::as_str).collect()),
            Topics::Matching(_) => None,
        };
        let mut partitions = Vec::new();
        let topics = admin.metadata(names.as_deref()).await?.topics;
        let existing: BTreeSet<&str> = topics.iter().filter_map(|topic| topic.name.as_deref()).collect();
        for topic in &topics {
            let name = topic.name.as_deref().unwrap_or_default();
            let is_internal = topic.is_internal || is_of_service(name, &|other| existing.contains(other));
            if matches!(self, Topics::Matching(pattern) if is_internal || !pattern.is_match(name)) {
                continue;
            }
            match Error::check(topic.error_code, None) {
                Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => continue,
                outcome => outcome?,
            }
            for entry in &topic.partitions {
                partitions.push(TopicPartition { topic: name.into(), partition: entry.partition_index });
            }
        }
        Ok(partitions)
    }
}
