//! `barnabas topics describe`: partitions, offsets, sizes and configs. What the ACLs refuse is left out.

use client::Admin;
use client::messages::describe_configs_response::DescribeConfigsResourceResult as Config;
use cluster_jobs::permissions::Resource;
use cluster_view::brokers::Brokers;
use cluster_view::configs::SET_FOR_TOPIC;
use cluster_view::disks::ReplicaSizes;
use cluster_view::offsets::{self, Offsets};
use cluster_view::topics as view;
use serde_json::{Map, Value, json};
use text::plural;
use tokio::time::timeout;

use super::{FIGURES_TIMEOUT, prints_table, size_cell};
use crate::admin::joined;
use crate::options::Parsed;
use crate::output::{say, table};
use crate::topics::describe::{self, Description, Partition, Topic};
use crate::{ToolExit, live, own_command, units};

/// The configs that the table shows even if the topic has no value of its own.
const MAIN_CONFIGS: [&str; 5] =
    ["cleanup.policy", "retention.ms", "retention.bytes", "min.insync.replicas", "max.message.bytes"];

/// What the brokers have told in time.
#[derive(Default)]
struct Figures {
    topics: Vec<view::Topic>,
    starts: Vec<Offsets>,
    ends: Vec<Offsets>,
    sizes: ReplicaSizes,
}

impl Figures {
    async fn read(admin: &Admin, described: &[Topic]) -> Figures {
        let names = described.iter().map(|topic| topic.name.as_str().into()).collect();
        let topics = view::existing(&admin.cluster, names).await.unwrap_or_default();
        let offsets = async {
            let ends = offsets::ends(&admin.cluster, &topics).await;
            (offsets::starts(&admin.cluster, &topics, &ends).await, ends)
        };
        let (offsets, sizes) = tokio::join!(timeout(FIGURES_TIMEOUT, offsets), sizes(admin, &topics));
        let (starts, ends) = offsets.unwrap_or_default();
        Figures { topics, starts, ends, sizes }
    }

    fn of_partition(&self, topic: &str, partition: &Partition) -> Value {
        let at = self.topics.binary_search_by(|one| one.name.as_str().cmp(topic)).ok();
        let offset = |all: &[Offsets]| all.get(at?)?.get(partition.index);
        json!({
            "partition": partition.index,
            "leader": (partition.leader >= 0).then_some(partition.leader),
            "replicas": partition.replicas,
            "isr": partition.in_sync,
            "elr": partition.eligible,
            "last_known_elr": partition.last_known_eligible,
            "start_offset": offset(&self.starts),
            "end_offset": offset(&self.ends),
            "size": self.sizes.largest(topic, partition.index),
        })
    }

    /// The local bytes of one replica of each partition, also of those that a filter hides.
    fn size(&self, topic: &str) -> Option<i64> {
        view::find(&self.topics, topic)?.partitions().map(|one| self.sizes.largest(topic, one.index)).sum()
    }
}

/// Empty without Describe on the cluster.
pub async fn sizes(admin: &Admin, topics: &[view::Topic]) -> ReplicaSizes {
    let read = async {
        let brokers = Brokers::read(&admin.cluster).await.ok().filter(|brokers| brokers.may_describe)?;
        Some(ReplicaSizes::read(&admin.cluster, &brokers.online(), topics).await)
    };
    timeout(FIGURES_TIMEOUT, read).await.ok().flatten().unwrap_or_default()
}

/// Fails if the command line needs the configs that the ACLs refuse.
async fn read(admin: &Admin, parsed: &Parsed) -> Result<Description, ToolExit> {
    let needs_configs =
        ["configs", "topics-with-overrides", "under-min-isr-partitions", "at-min-isr-partitions"];
    let needs_configs = needs_configs.iter().any(|option| parsed.has(option));
    let description = describe::read(admin, parsed, !needs_configs).await?;
    let hidden = Vec::from_iter(description.topics.iter().filter(|topic| topic.are_configs_hidden));
    if let Some(first) = hidden.first() {
        let needs = Resource::Topic.needs(&["DescribeConfigs"], Some(&first.name));
        eprintln!(
            "The configs of {} are left out. {}",
            plural(hidden.len(), "topic"),
            own_command::for_caller(&needs)
        );
    }
    Ok(description)
}

pub async fn json(admin: &Admin, parsed: &Parsed) -> Result<Value, ToolExit> {
    let topics = read(admin, parsed).await?.topics;
    let figures = Figures::read(admin, &topics).await;
    let mut found = Vec::new();
    for topic in &topics {
        let own = topic.configs.iter().filter(|config| config.config_source == SET_FOR_TOPIC);
        let own = Map::from_iter(own.map(|config| (config.name.to_string(), json!(config.value.as_deref()))));
        let mut value = json!({
            "name": topic.name,
            "id": topic.id.to_string(),
            "configs": (!topic.are_configs_hidden).then_some(own),
            "partitions": Value::from_iter(topic.partitions.iter().map(|one| figures.of_partition(&topic.name, one))),
            "size": figures.size(&topic.name),
        });
        if parsed.has("configs") {
            let entry =
                |config: &Config| json!({ "value": config.value.as_deref(), "source": source(config) });
            let all = topic.configs.iter().map(|config| (config.name.to_string(), entry(config)));
            value["effective_configs"] = Map::from_iter(all).into();
        }
        found.push(value);
    }
    Ok(found.into())
}

pub async fn print(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let description = read(admin, parsed).await?;
    if !prints_table(parsed) && !parsed.has("configs") {
        description.print(parsed);
        return Ok(());
    }
    if description.topics.is_empty() {
        eprintln!("No topic or partition matches.");
    }
    let figures = Figures::read(admin, &description.topics).await;
    for (position, topic) in description.topics.iter().enumerate() {
        let size =
            figures.size(&topic.name).map(|size| format!(", {} without replication", live::size(size)));
        let gap = if position == 0 { "" } else { "\n" };
        say!("{gap}Topic {} (id {}){}", topic.name, topic.id, size.unwrap_or_default());
        if !describe::has_state_filter(parsed) && !topic.are_configs_hidden {
            print_configs(topic, parsed.has("configs"));
        }
        if !parsed.has("configs") && !parsed.has("topics-with-overrides") {
            print_partitions(topic, &description, &figures);
        }
    }
    Ok(())
}

fn print_configs(topic: &Topic, prints_all: bool) {
    let is_main =
        |config: &&Config| config.config_source == SET_FOR_TOPIC || MAIN_CONFIGS.contains(&&*config.name);
    let mut configs = Vec::from_iter(topic.configs.iter().filter(|config| prints_all || is_main(config)));
    configs.sort_by_key(|config| &config.name);
    let row = |config: &Config| {
        let value = config.value.as_deref().map(|value| units::explained(&config.name, value));
        json!({ "config": config.name.as_str(), "value": value, "source": source(config) })
    };
    say!("");
    table(&["config", "value", "source"], configs.into_iter().map(row).collect(), false);
}

/// DescribeConfigs' `config_source`.
fn source(config: &Config) -> &'static str {
    match config.config_source {
        SET_FOR_TOPIC => "topic",
        2 => "broker",
        3 => "cluster",
        4 => "broker's file",
        5 => "default",
        _ => "unknown",
    }
}

fn print_partitions(topic: &Topic, description: &Description, figures: &Figures) {
    let mut columns =
        vec!["partition", "leader", "replicas", "in_sync", "start_offset", "end_offset", "size"];
    let mut rows = Vec::new();
    for partition in &topic.partitions {
        let mut row = figures.of_partition(&topic.name, partition);
        row["replicas"] = joined(&partition.replicas).into();
        row["in_sync"] = joined(&partition.in_sync).into();
        row["size"] = size_cell(row["size"].as_i64());
        if partition.leader < 0 {
            row["leader"] = "none".into();
        }
        let moving = description.reassignments.get(&(topic.name.clone(), partition.index));
        let rare = [
            ("adding", moving.map(|moving| &moving.adding)),
            ("removing", moving.map(|moving| &moving.removing)),
            ("eligible_leaders", partition.eligible.as_ref()),
        ];
        for (column, brokers) in rare {
            let Some(brokers) = brokers.filter(|brokers| !brokers.is_empty()) else { continue };
            row[column] = joined(brokers).into();
            if !columns.contains(&column) {
                columns.push(column);
            }
        }
        rows.push(row);
    }
    say!("");
    table(&columns, rows, false);
}
