//! Warnings for the changes of a topic that delete or reorder records as a side effect.

use std::collections::BTreeMap;

use protocol::messages::DescribeConfigsRequest;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::DescribeConfigsResourceResult;

use crate::admin::Admin;
use crate::batches::{ConfigChanges, TOPIC};
use crate::own_command;

/// The `config_source` of a topic's own value.
pub const OWN_CONFIG: i8 = 1;
const POLICY: &str = "cleanup.policy";

pub fn moved_keys(topic: &str) -> String {
    format!(
        "With more partitions, keys of topic {topic} move to other partitions, so a key's new records can be read \
         before its old ones. If their order matters, let the consumers catch up before you produce more."
    )
}

/// Warns if the changes, which are not made yet, let retention delete from a topic that was only compacted.
pub async fn warn_of_new_retention(admin: &Admin, topics: &[ConfigChanges<'_>]) {
    let with_policy = topics.iter().filter(|(_, changes)| changes.iter().any(|(key, _)| *key == POLICY));
    let topics = BTreeMap::from_iter(with_policy.map(|(name, changes)| (name.as_str(), changes)));
    if !own_command::is_running() || topics.is_empty() {
        return;
    }
    let resources = topics.keys().map(|name| DescribeConfigsResource {
        resource_type: TOPIC,
        resource_name: (*name).into(),
        configuration_keys: None,
    });
    let request = DescribeConfigsRequest {
        resources: resources.collect(),
        include_synonyms: true,
        include_documentation: false,
    };
    // The change itself reports a missing topic or permission.
    let Ok(response) = admin.call(&request).await else { return };
    for result in response.results {
        if let Some((name, changes)) = topics.get_key_value(result.resource_name.as_str()) {
            own_command::warn(new_retention(name, &result.configs, changes));
        }
    }
}

fn new_retention(
    topic: &str,
    configs: &[DescribeConfigsResourceResult],
    changes: &[(&str, Option<&str>)],
) -> Option<String> {
    let current = |key: &str| configs.iter().find(|config| &*config.name == key);
    let changed = |key: &str| match changes.iter().find(|(name, _)| *name == key) {
        Some((_, Some(value))) => Some(*value),
        Some((_, None)) => {
            current(key)?.synonyms.iter().find(|synonym| synonym.source != OWN_CONFIG)?.value.as_deref()
        }
        None => current(key)?.value.as_deref(),
    };
    let was_only_compacted = current(POLICY)?.value.as_deref()?.trim() == "compact";
    let deletes = changed(POLICY).is_none_or(|policy| policy.contains("delete"));
    let has_limit = changed("retention.ms") != Some("-1") || changed("retention.bytes") != Some("-1");
    (was_only_compacted && deletes && has_limit).then(|| {
        format!(
            "With this {POLICY}, retention deletes old records of the compacted topic {topic}, even the latest value \
             of a key. To keep them, set {POLICY}=compact."
        )
    })
}
