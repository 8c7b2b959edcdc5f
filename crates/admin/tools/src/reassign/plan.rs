//! The JSON of an assignment: the replicas of each partition, and their log directories.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use text::json::{Mismatch, array, field, integer, optional, string};

use super::{bracketed, name, names};
use crate::admin::TopicAndPartition;
use crate::json_input::{check_version, duplicates, parse};

/// The replicas of partitions.
pub type Assignment = BTreeMap<TopicAndPartition, Vec<i32>>;

/// One replica: its partition and broker.
pub type Replica = (TopicAndPartition, i32);

/// The current or planned log directories of replicas.
pub type Directories = BTreeMap<Replica, String>;

/// Stands for any log directory.
const ANY: &str = "any";

/// The content of a reassignment file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    pub assignment: Assignment,
    /// The log directories of those replicas for which the file names one.
    pub directories: Directories,
    /// All rows as they are in the file, including duplicates.
    rows: Vec<(TopicAndPartition, Vec<i32>)>,
}

impl Plan {
    /// Parses a plan without checking that it can be executed.
    pub fn read(json: &str) -> Result<Plan, String> {
        let json = parse(json)?;
        check_version(&json)?;
        let mut plan = Plan::default();
        for row in optional(&json, "partitions", array(row))?.unwrap_or_default() {
            plan.add_row(row)?;
        }
        Ok(plan)
    }

    fn add_row(&mut self, Row { topic_partition, replicas, directories }: Row) -> Result<(), String> {
        if let Some(directories) = directories {
            if directories.len() != replicas.len() {
                return Err(format!(
                    "Size of replicas list {} is different from size of log dirs list [{}] for partition {}",
                    bracketed(&replicas),
                    directories.join(", "),
                    name(&topic_partition)
                ));
            }
            for (broker, directory) in replicas.iter().zip(directories).filter(|(_, one)| one != ANY) {
                self.directories.insert((topic_partition.clone(), *broker), directory);
            }
        }
        self.assignment.insert(topic_partition.clone(), replicas.clone());
        self.rows.push((topic_partition, replicas));
        Ok(())
    }

    /// Reads a plan and refuses one that cannot be executed.
    pub fn executable(json: &str) -> Result<Plan, String> {
        let plan = Plan::read(json)?;
        if plan.rows.is_empty() {
            return Err("Partition reassignment list cannot be empty".to_owned());
        }
        if plan.rows.iter().any(|(_, replicas)| replicas.is_empty()) {
            return Err("Partition replica list cannot be empty".to_owned());
        }
        let topic_partitions: Vec<TopicAndPartition> =
            plan.rows.iter().map(|(topic_partition, _)| topic_partition.clone()).collect();
        let repeated = duplicates(&topic_partitions);
        if !repeated.is_empty() {
            let repeated = names(&repeated);
            return Err(format!("Partition reassignment contains duplicate topic partitions: {repeated}"));
        }
        let wrong = |(topic_partition, replicas): &(TopicAndPartition, Vec<i32>)| {
            let repeated = duplicates(replicas);
            let repeated = (!repeated.is_empty()).then(|| crate::admin::joined(&repeated))?;
            Some(format!("{} contains multiple entries for {repeated}", name(topic_partition)))
        };
        let wrong: Vec<String> = plan.rows.iter().filter_map(wrong).collect();
        match wrong.is_empty() {
            true => Ok(plan),
            false => Err(format!(
                "Partition replica lists may not contain duplicate entries: {}",
                wrong.join(". ")
            )),
        }
    }
}

struct Row {
    topic_partition: TopicAndPartition,
    replicas: Vec<i32>,
    directories: Option<Vec<String>>,
}

fn row(row: &Value) -> Result<Row, Mismatch> {
    let topic_partition = (field(row, "topic", string)?, field(row, "partition", integer)?);
    let replicas = field(row, "replicas", array(integer))?;
    Ok(Row { topic_partition, replicas, directories: optional(row, "log_dirs", array(string))? })
}

/// The topics in `{"topics": [{"topic": …}]}`.
pub fn read_topics(json: &str) -> Result<Vec<String>, String> {
    let json = parse(json)?;
    check_version(&json)?;
    let topics = optional(&json, "topics", array(|row| field(row, "topic", string)))?.unwrap_or_default();
    let repeated: BTreeSet<String> = duplicates(&topics).into_iter().collect();
    match repeated.is_empty() {
        true => Ok(topics),
        false => {
            let repeated: Vec<String> = repeated.into_iter().collect();
            Err(format!("List of topics to reassign contains duplicate entries: [{}]", repeated.join(", ")))
        }
    }
}

/// The JSON of an assignment on one line, with the fields in Kafka's order.
pub fn json(assignment: &Assignment, directories: &Directories) -> String {
    let quoted = |text: &str| Value::from(text).to_string();
    let row = |(topic_partition, replicas): (&TopicAndPartition, &Vec<i32>)| {
        let directory = |broker: &i32| {
            quoted(directories.get(&(topic_partition.clone(), *broker)).map_or(ANY, String::as_str))
        };
        format!(
            "{{\"topic\":{},\"partition\":{},\"replicas\":[{}],\"log_dirs\":[{}]}}",
            quoted(&topic_partition.0),
            topic_partition.1,
            crate::admin::joined(replicas),
            replicas.iter().map(directory).collect::<Vec<_>>().join(",")
        )
    };
    let rows: Vec<String> = assignment.iter().map(row).collect();
    format!("{{\"version\":1,\"partitions\":[{}]}}", rows.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic_partition(topic: &str, partition: i32) -> TopicAndPartition {
        (topic.to_owned(), partition)
    }

    #[test]
    fn written_plans_can_be_read() {
        let assignment =
            Assignment::from([(topic_partition("b", 0), vec![1, 2]), (topic_partition("a", 1), vec![3])]);
        let directories = Directories::from([((topic_partition("b", 0), 2), "/data".to_owned())]);
        let text = json(&assignment, &directories);
        assert_eq!(
            text,
            r#"{"version":1,"partitions":[{"topic":"a","partition":1,"replicas":[3],"log_dirs":["any"]},{"topic":"b","partition":0,"replicas":[1,2],"log_dirs":["any","/data"]}]}"#
        );
        let plan = Plan::executable(&text).unwrap();
        assert_eq!((plan.assignment, plan.directories), (assignment, directories));
    }

    #[test]
    fn invalid_plans_are_refused_with_the_text_of_kafka() {
        let row = |row: &str| format!(r#"{{"version":1,"partitions":[{row}]}}"#);
        for (json, words) in [
            (row(""), "Partition reassignment list cannot be empty"),
            ("{}".to_owned(), "Partition reassignment list cannot be empty"),
            (
                "x{".to_owned(),
                "The input string is not a valid JSON: line 1, column 1: expected value, found x",
            ),
            (r#"{"version":"1"}"#.to_owned(), "Expected `Integer` value, received \"1\" (version)"),
            (r#"{"version":2}"#.to_owned(), "Not supported version field value 2"),
            (row(r#"{"topic":"t","partition":0,"replicas":[]}"#), "Partition replica list cannot be empty"),
            (
                row(r#"{"topic":"t","partition":0,"replicas":[1,1]}"#),
                "Partition replica lists may not contain duplicate entries: t-0 contains multiple entries for 1",
            ),
            (
                row(
                    r#"{"topic":"t","partition":0,"replicas":[1]},{"topic":"t","partition":0,"replicas":[1]}"#,
                ),
                "Partition reassignment contains duplicate topic partitions: t-0",
            ),
            (
                row(r#"{"topic":"t","partition":0,"replicas":[1,2],"log_dirs":["any"]}"#),
                "Size of replicas list [1, 2] is different from size of log dirs list [any] for partition t-0",
            ),
            (row(r#"{"topic":"t","partition":0}"#), "No such field exists: `replicas` (partitions[0])"),
        ] {
            assert_eq!(Plan::executable(&json).unwrap_err(), words, "{json}");
        }
    }

    #[test]
    fn topic_lists_with_duplicates_are_refused() {
        assert_eq!(read_topics(r#"{"topics":[{"topic":"b"},{"topic":"a"}]}"#).unwrap(), ["b", "a"]);
        assert_eq!(read_topics("{}").unwrap(), Vec::<String>::new());
        let words = "List of topics to reassign contains duplicate entries: [a]";
        assert_eq!(read_topics(r#"{"topics":[{"topic":"a"},{"topic":"a"}]}"#).unwrap_err(), words);
    }
}
