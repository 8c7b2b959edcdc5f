//! A CDC source creates the topics of its keyed tables compacted, so that they never lose their snapshot. Compaction
//! spares the records that the broker's default retention would have kept, so readers still get as much history.

use std::collections::BTreeSet;
use std::sync::Arc;

use client::messages::CreateTopicsRequest;
use client::{Admin, ClientKind, ErrorCode, Properties};
use connect_api::{Error, Loss, Record, Result, refusal};

use crate::clients::with_retries;
use crate::config::ConnectorConfig;
use crate::task::TaskRun;
use crate::{NewTopic, change_events, topics};

/// Kafka's default, for brokers that do not tell theirs.
const RETENTION_MS: &str = "604800000";
const REQUEST_TIMEOUT_MS: i32 = 30_000;
/// Beside the classes that end with `$Value`, these leave the key and the topic as they are.
const KEY_PRESERVING: [&str; 4] = [".ExtractNewRecordState", ".Filter", ".InsertHeader", ".DropHeaders"];

pub struct Compaction<'a> {
    run: &'a TaskRun<'a>,
    is_cdc: bool,
    creates_topics: bool,
    /// The topics that are known to take records without a key.
    uncompacted: BTreeSet<Arc<str>>,
}

impl<'a> Compaction<'a> {
    pub fn new(run: &'a TaskRun<'a>) -> Compaction<'a> {
        let is_cdc = change_events::is_cdc_source(&run.connector.plugin);
        // A compacted topic refuses the event of a truncate, which has no key.
        let skipped = run.connector.values().get("skipped.operations");
        let writes_truncates = skipped.is_some_and(|list| list.split(',').all(|code| code.trim() != "t"));
        let creates_topics =
            is_cdc && run.settings.creates_topics && has_unique_keys(run.connector) && !writes_truncates;
        Compaction { run, is_cdc, creates_topics, uncompacted: BTreeSet::new() }
    }

    fn admin(&self) -> Result<Admin> {
        let id = format!("connector-adminclient-{}", self.run.id);
        Ok(Admin::new(topics::cluster(&self.run.connector.client(ClientKind::Admin, &id)?)?))
    }

    /// Creates the record's topic if it is missing. If the connector may not do that, the broker still can.
    pub async fn create_topic(&self, record: &Record) -> Result<()> {
        if !self.creates_topics || !change_events::has_row_key(record) {
            return Ok(());
        }
        let admin = self.admin()?;
        let name = &record.topic;
        if let Err(error) =
            with_retries(&admin.cluster, &format!("create the topic {name}"), || create(&admin, name)).await
        {
            self.run.instance.health.of_run().note(format_args!(
                "Could not create the topic {name} with compaction, so its first records may expire: {error}"
            ));
        }
        Ok(())
    }

    /// Whether a record without a key must pass `check_keyless`.
    #[inline]
    pub fn must_check(&self, topic: &Arc<str>) -> bool {
        self.is_cdc && !self.uncompacted.contains(topic)
    }

    /// The broker would refuse the record's whole batch, when later batches may already be on their way.
    pub async fn check_keyless(&mut self, record: &Record) -> Result<()> {
        let admin = self.admin()?;
        let name = &record.topic;
        let describe = || admin.topic_configs([&**name]);
        let described = with_retries(&admin.cluster, &format!("describe the topic {name}"), describe).await;
        // Without the permission to ask, the broker decides.
        let configs = described.into_iter().flatten().flat_map(|(_, configs)| configs).flatten();
        let mut policies = configs
            .filter(|config| config.name.as_str() == "cleanup.policy")
            .filter_map(|config| config.value);
        if !policies.any(|policy| policy.contains("compact")) {
            self.uncompacted.insert(Arc::clone(name));
            return Ok(());
        }
        let keep = "give the topic cleanup.policy=delete and retention.ms=-1, and restart the task";
        let error = if change_events::operation(record) == Some("t") {
            let what = format_args!(
                "A table was truncated, but the compacted topic {name} takes no truncate event, which has no key"
            );
            refusal(what, keep, "skipped.operations=t")
        } else {
            Error::failed(format_args!(
                "The compacted topic {name} takes no record without a key. Give the table a primary key, or {keep}."
            ))
        };
        Err(error.permanent())
    }
}

/// Compaction would remove rows if two of them could have the same key in one topic.
fn has_unique_keys(config: &ConnectorConfig) -> bool {
    let values = config.values();
    let is_set = |name: &str| values.get(name).is_some_and(|value| !value.trim().is_empty());
    let preserves_keys = |alias: &String| {
        let class = config.shared.plugins.resolve(config.common.string(&format!("transforms.{alias}.type")));
        let class = class.unwrap_or_default();
        (class.ends_with("$Value") || KEY_PRESERVING.iter().any(|end| class.ends_with(end)))
            && !is_set(&format!("transforms.{alias}.route.by.field"))
    };
    let accepted = config.accepted_losses();
    !is_set("message.key.columns")
        && !accepted.contains(Loss::NameCollision)
        && !accepted.contains(Loss::MergedKeys)
        && config.common.list("transforms").iter().all(preserves_keys)
}

async fn create(admin: &Admin, name: &str) -> Result<(), client::Error> {
    let metadata = admin.metadata(Some(&[name])).await?;
    if metadata.topics.iter().all(|topic| topic.error_code != ErrorCode::UnknownTopicOrPartition.code()) {
        return Ok(());
    }
    let mut topic = NewTopic {
        partitions: -1,
        replication_factor: -1,
        replication_key: String::new(),
        configs: Properties::new(),
    };
    // A dry run tells the defaults, and needs no permission on the cluster.
    let dry_run = CreateTopicsRequest {
        topics: vec![topic.request(name)],
        timeout_ms: REQUEST_TIMEOUT_MS,
        validate_only: true,
    };
    let result = admin.call(&dry_run).await?.topics.pop();
    let defaults = result.and_then(|result| result.configs).unwrap_or_default();
    let retention = defaults.iter().find(|config| config.name.as_str() == "retention.ms");
    let retention_ms = retention.and_then(|config| config.value.as_deref()).unwrap_or(RETENTION_MS);
    if retention_ms.starts_with('-') {
        return Ok(());
    }
    topic.configs.insert("cleanup.policy".to_owned(), "compact".to_owned());
    topic.configs.insert("min.compaction.lag.ms".to_owned(), retention_ms.to_owned());
    topic.create(admin, name).await
}
