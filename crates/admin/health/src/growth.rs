//! What a cluster has kept from the time when it was smaller. These warnings do not make it unhealthy.

use std::collections::BTreeMap;

use client::AclOperation;
use client::messages::describe_configs_request::DescribeConfigsResource;
use client::messages::describe_configs_response::DescribeConfigsResourceResult;
use client::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use client::protocol::extensions::findings::{self, Subject, shell_word};
use cluster_view::allows;
use cluster_view::configs::{BROKER, MIN_IN_SYNC, TOPIC};
use cluster_view::layout::Layout;
use cluster_view::topics::{self, Topic};

use crate::Finding;

const REPLICAS_WANTED: usize = 3;
const NAMES_MAX: usize = 10;
/// The `source` of a value in the broker's file.
const STATIC_SOURCE: i8 = 4;
/// The topics of services, under their default names. The names of the other internal topics begin with `__`.
const SERVICE_TOPICS: [&str; 4] = ["_schemas", "connect-configs", "connect-offsets", "connect-status"];
/// Each setting that is copied to the metadata only once, with the topic that gets it, if not the whole cluster.
const MINIMUMS: [(&str, Option<&str>); 3] = [
    (MIN_IN_SYNC, None),
    ("transaction.state.log.min.isr", Some("__transaction_state")),
    ("share.coordinator.state.topic.min.isr", Some("__share_group_state")),
];

/// `responses` has those to `request`, by broker.
pub fn findings(layout: &Layout, responses: &BTreeMap<i32, DescribeConfigsResponse>) -> Vec<Finding> {
    let brokers = layout.loads.len();
    if brokers < 2 {
        return Vec::new();
    }
    let mut all = Vec::new();
    let mut others = Vec::new();
    for topic in &layout.topics {
        let is_internal = topic.name.starts_with("__") || SERVICE_TOPICS.contains(&topic.name.as_str());
        match topic.partitions().any(|partition| partition.replicas.len() == 1) {
            true if is_internal => all.push(single_replica(&topic.name, brokers)),
            true => others.push(topic.name.as_str()),
            false => {}
        }
    }
    all.extend(single_copies(&others, brokers));
    all.extend(MINIMUMS.into_iter().filter_map(|(key, topic)| low_minimum(responses, key, topic)));
    all
}

/// It needs DescribeConfigs on the cluster, and leaves out the topics whose configs the user may not read.
pub fn request(broker: i32, topics: &[Topic]) -> DescribeConfigsRequest {
    let resource = |resource_type, name: &str| DescribeConfigsResource {
        resource_type,
        resource_name: name.into(),
        configuration_keys: Some(MINIMUMS.map(|(key, _)| key.into()).into()),
    };
    let mut resources = vec![resource(BROKER, &broker.to_string())];
    for topic in MINIMUMS.into_iter().filter_map(|(_, name)| topics::find(topics, name?)) {
        if allows(topic.operations, AclOperation::DescribeConfigs) {
            resources.push(resource(TOPIC, &topic.name));
        }
    }
    DescribeConfigsRequest { resources, include_synonyms: true, ..Default::default() }
}

fn single_replica(name: &str, brokers: usize) -> Finding {
    let wanted = brokers.min(REPLICAS_WANTED);
    let finding = findings::Finding {
        subject: Subject::Topic(name.to_owned()),
        summary: format!("{name} has one replica, so it fails with a single broker"),
        cause: "it was created with replication factor 1".to_owned(),
        evidence: format!("the cluster has {brokers} brokers"),
        remedy: "add replicas".to_owned(),
        command: format!("barnabas topics alter {} --replication-factor {wanted}", shell_word(name)),
        ..Default::default()
    };
    Finding::other("internal_topic_not_replicated", Vec::new(), finding)
}

/// One finding for all other topics, of which there may be thousands.
fn single_copies(names: &[&str], brokers: usize) -> Option<Finding> {
    let first = shell_word(names.first()?);
    let more = if names.len() > NAMES_MAX {
        format!(" and {} more", names.len() - NAMES_MAX)
    } else {
        String::new()
    };
    let finding = findings::Finding {
        subject: Subject::Cluster,
        summary: "topics have a single copy, so one lost disk loses their records".to_owned(),
        cause: "the replication factor is 1".to_owned(),
        evidence: format!("{}{more}", names[..names.len().min(NAMES_MAX)].join(", ")),
        remedy: "add replicas to each topic whose records you need".to_owned(),
        command: format!(
            "barnabas topics alter {first} --replication-factor {}",
            brokers.min(REPLICAS_WANTED)
        ),
        ..Default::default()
    };
    Some(Finding::other("topics_not_replicated", Vec::new(), finding))
}

/// A config of the topic, or else of the broker.
fn config<'a>(
    response: &'a DescribeConfigsResponse,
    topic: Option<&str>,
    key: &str,
) -> Option<&'a DescribeConfigsResourceResult> {
    let result = response
        .results
        .iter()
        .find(|result| topic.map_or(result.resource_type == BROKER, |name| result.resource_name == *name))?;
    result.configs.iter().find(|config| config.name == *key)
}

fn low_minimum(
    responses: &BTreeMap<i32, DescribeConfigsResponse>,
    key: &str,
    topic: Option<&str>,
) -> Option<Finding> {
    responses.iter().find_map(|(broker, response)| {
        let in_file =
            config(response, None, key)?.synonyms.iter().find(|synonym| synonym.source == STATIC_SOURCE)?;
        let wanted: u32 = in_file.value.as_deref()?.trim().parse().ok()?;
        let in_force: u32 = config(response, topic, MIN_IN_SYNC)?.value.as_deref()?.parse().ok()?;
        let entity = topic
            .map_or("brokers --entity-default".to_owned(), |name| format!("topics --entity-name {name}"));
        let owner = topic.unwrap_or("the cluster");
        if in_force >= wanted {
            return None;
        }
        let finding = findings::Finding {
            subject: topic.map_or(Subject::Cluster, |name| Subject::Topic(name.to_owned())),
            summary: format!("{owner} has {MIN_IN_SYNC}={in_force}, although the file of broker {broker} has {key}={wanted}"),
            cause: "the file's value is copied to the metadata only once".to_owned(),
            remedy: "set the value in the metadata".to_owned(),
            command: format!("barnabas configs --alter --entity-type {entity} --add-config {MIN_IN_SYNC}={wanted}"),
            ..Default::default()
        };
        Some(Finding::other("min_isr_not_applied", Vec::new(), finding))
    })
}
