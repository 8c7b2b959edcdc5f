//! Configs of topics and brokers.

use std::collections::BTreeMap;

use client::messages::describe_configs_request::DescribeConfigsResource;
use client::messages::describe_configs_response::DescribeConfigsResourceResult;
use client::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use client::{AclOperation, Cluster, Error, ErrorCode, Str};

use crate::topics::Topic;
use crate::{allows, ask, ask_any};

/// The `resource_type` of a topic.
pub const TOPIC: i8 = 2;
/// The `resource_type` of a broker.
pub const BROKER: i8 = 4;
/// The `config_source` of a value that is set for the topic.
pub const SET_FOR_TOPIC: i8 = 1;
/// The `config_source` of a value that is set for the broker while it runs.
pub const SET_FOR_BROKER: i8 = 2;
/// The most topics in one request.
pub const BATCH_TOPICS: usize = 500;
pub const MIN_IN_SYNC: &str = "min.insync.replicas";

/// All configs of a topic. `in_full` adds their documentation and the values that they override.
pub async fn of_topic(
    cluster: &Cluster,
    topic: &str,
    in_full: bool,
) -> Result<Vec<DescribeConfigsResourceResult>, Error> {
    only_result(ask_any(cluster, &request(resource(TOPIC, topic.into(), None), in_full)).await?)
}

/// The values of one config, in those of the topics whose configs the user may read.
pub async fn of_topics(cluster: &Cluster, topics: &[Str], key: &str) -> Result<BTreeMap<Str, String>, Error> {
    let mut values = BTreeMap::new();
    for batch in topics.chunks(BATCH_TOPICS) {
        let resources = batch.iter().map(|name| resource(TOPIC, name.clone(), Some(key))).collect();
        let response = ask_any(cluster, &DescribeConfigsRequest { resources, ..Default::default() }).await?;
        values.extend(response.results.iter().filter_map(|result| {
            Some((result.resource_name.detached(), value(&result.configs, key)?.to_owned()))
        }));
    }
    Ok(values)
}

/// `min.insync.replicas` of the wanted topics. Those whose configs the user may not read are not asked for.
pub async fn in_sync_minimums(
    cluster: &Cluster,
    topics: &[Topic],
    is_wanted: fn(&Topic) -> bool,
) -> Result<BTreeMap<Str, usize>, Error> {
    let mut names = Vec::new();
    for topic in topics {
        if allows(topic.operations, AclOperation::DescribeConfigs) && is_wanted(topic) {
            names.push(topic.name.clone());
        }
    }
    let values = of_topics(cluster, &names, MIN_IN_SYNC).await?;
    Ok(values.into_iter().filter_map(|(name, text)| Some((name, text.parse().ok()?))).collect())
}

/// One config of a broker, or all of them in full.
pub async fn of_broker(
    cluster: &Cluster,
    broker: i32,
    key: Option<&str>,
) -> Result<Vec<DescribeConfigsResourceResult>, Error> {
    only_result(ask(cluster, broker, &broker_request(broker, key)).await?)
}

/// The request of `of_broker`.
pub fn broker_request(broker: i32, key: Option<&str>) -> DescribeConfigsRequest {
    request(resource(BROKER, broker.to_string().into(), key), key.is_none())
}

fn request(resource: DescribeConfigsResource, in_full: bool) -> DescribeConfigsRequest {
    DescribeConfigsRequest {
        resources: vec![resource],
        include_synonyms: in_full,
        include_documentation: in_full,
    }
}

fn only_result(mut response: DescribeConfigsResponse) -> Result<Vec<DescribeConfigsResourceResult>, Error> {
    let result = response.results.pop().ok_or(Error::Broker(ErrorCode::UnknownServerError, None))?;
    Error::check(result.error_code, result.error_message.as_ref()).map(|()| result.configs)
}

pub fn value<'a>(configs: &'a [DescribeConfigsResourceResult], key: &str) -> Option<&'a str> {
    configs.iter().find(|config| config.name == *key)?.value.as_deref()
}

fn resource(resource_type: i8, resource_name: Str, key: Option<&str>) -> DescribeConfigsResource {
    DescribeConfigsResource {
        resource_type,
        resource_name,
        configuration_keys: key.map(|key| vec![key.into()]),
    }
}
