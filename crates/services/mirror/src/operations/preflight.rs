//! Finds out what a mirror would copy, and what it cannot.

use std::collections::{BTreeMap, BTreeSet};

use client::{ErrorCode, TopicPartition};
use protocol::ApiKey;
use protocol::messages::DescribeUserScramCredentialsRequest;
use text::plural;

use super::RETRY_TIME;
use super::reader::Reader;
use crate::coordinator::configs::select;
use crate::coordinator::{acls, groups, topics};
use crate::requests::{self, Bound};
use crate::{Destination, Error, Result, Settings, Source};

const SCHEMAS: &str = "_schemas";
const NAMES_SHOWN_MAX: usize = 10;

#[derive(Default)]
pub struct Preflight {
    pub source_cluster_id: String,
    /// The topics that the mirror creates.
    pub topics: Vec<String>,
    pub partition_count: usize,
    /// This cluster's schema registry has made its topic, but has no schemas, so it can follow the source's.
    pub adopts_schemas: bool,
    pub groups: Vec<String>,
    pub acl_count: usize,
    /// The source's user may not read ACLs.
    pub lacks_acls: bool,
    /// What is not copied.
    pub warnings: Vec<String>,
}

pub async fn preflight(
    destination: &Destination,
    source: &Source,
    name: &str,
    settings: &Settings,
) -> Result<Preflight> {
    let found = source.topics(None).await?;
    let mut report = Preflight { source_cluster_id: found.cluster_id.clone(), ..Preflight::default() };
    let own = destination.admin.metadata(None).await?;
    let existing: BTreeSet<&str> = own.topics.iter().filter_map(|topic| topic.name.as_deref()).collect();
    let wanted = found.by_name.keys().map(String::as_str).filter(|topic| settings.wants_topic(topic));
    let mut tiered = Vec::new();
    let mut less_durable = Vec::new();
    let [replicas_min, in_sync_min] = default_durability(destination).await;
    for (topic, configs) in source.admin.topic_configs(wanted).await.map_err(Error::Source)? {
        if topic == SCHEMAS && existing.contains(SCHEMAS) && is_unused(destination).await {
            report.adopts_schemas = true;
        } else if existing.contains(topic.as_str()) {
            report.warnings.push(topics::conflict(name, &topic));
            continue;
        }
        let configs = match configs {
            Ok(configs) => select(&configs, settings),
            Err(error) => {
                report.warnings.push(format!(
                    "{topic} is not mirrored until the source's user has DescribeConfigs on it: {error}"
                ));
                continue;
            }
        };
        if !configs.unknown.is_empty() {
            report.warnings.push(format!(
                "{topic} does not get {}, which Barnabas does not accept",
                configs.unknown.join(", ")
            ));
        }
        let replicas = found
            .by_name
            .get(&topic)
            .map(|original| topics::replication_factor(original, settings, own.brokers.len()));
        let in_sync = configs.values.get("min.insync.replicas").and_then(|text| text.parse::<i16>().ok());
        if replicas.is_some_and(|count| count < replicas_min)
            || in_sync.is_some_and(|count| count < in_sync_min)
        {
            less_durable.push(topic.clone());
        }
        if configs.is_tiered {
            tiered.push(topic.clone());
        }
        report.partition_count += found.by_name.get(&topic).map_or(0, |topic| topic.partitions.len());
        report.topics.push(topic);
    }
    if !less_durable.is_empty() {
        report.warnings.push(format!(
            "the copies of {} get fewer replicas or a lower min.insync.replicas than this cluster's defaults. To avoid that, \
             set the mirror's replication.factor, and add min.insync.replicas to topic.properties.exclude", some_of(&less_durable)));
    }
    if source.cluster().any().await.map_err(Error::Source)?.version(ApiKey::OffsetForLeaderEpoch).is_err() {
        let text = "the source lacks version 2 of OffsetForLeaderEpoch, which came with Kafka 2.1. The mirror stops at its first \
                    reconnect, and cannot be promoted. Upgrade the source, or use MirrorMaker 2";
        report.warnings.push(text.to_owned());
    }
    if !tiered.is_empty() && !destination.has_tiered_storage().await.unwrap_or(false) {
        report.warnings.push(format!(
            "this cluster has no tiered storage, so its disks must hold all records of {}",
            some_of(&tiered)
        ));
    }
    if found.by_name.contains_key(SCHEMAS) && !settings.wants_topic(SCHEMAS) {
        report
            .warnings
            .push(format!("schemas are not copied, because the patterns leave out the topic {SCHEMAS}"));
    }
    report.check_reading(source).await;
    let (mut groups, unreadable) = groups::read(source, settings, &BTreeMap::new()).await?;
    report.warnings.extend(unreadable);
    groups.retain(|_, group| group.offsets.keys().any(|name| settings.wants_topic(&name.topic)));
    report.groups = groups.into_keys().collect();
    report.warnings.extend(groups::hidden(source, settings).await?);
    report.check_acls(destination, source, settings).await?;
    report.check_users(destination, source).await;
    Ok(report)
}

/// This cluster's `default.replication.factor` and `min.insync.replicas`, or 1 where it does not tell.
async fn default_durability(destination: &Destination) -> [i16; 2] {
    let configs = destination.broker_configs().await.unwrap_or_default();
    let number = |name: &str| configs.get(name)?.parse().ok();
    ["default.replication.factor", "min.insync.replicas"].map(|name| number(name).unwrap_or(1))
}

async fn is_unused(destination: &Destination) -> bool {
    let partition = TopicPartition { topic: SCHEMAS.into(), partition: 0 };
    let ends = requests::offsets_at_leaders(
        &destination.admin.cluster,
        [partition],
        Bound::HighWatermark,
        RETRY_TIME,
    )
    .await;
    ends.values().all(|end| matches!(end, Ok(0)))
}

impl Preflight {
    /// A user can describe a topic that it may not read, so the last offset of each topic is fetched.
    async fn check_reading(&mut self, source: &Source) {
        let firsts =
            self.topics.iter().map(|topic| TopicPartition { topic: topic.as_str().into(), partition: 0 });
        let ends =
            requests::offsets_at_leaders(source.cluster(), firsts, Bound::HighWatermark, RETRY_TIME).await;
        let mut unreadable = Vec::new();
        for (name, end) in &ends {
            let end = *end.as_ref().unwrap_or(&0);
            let outcome = Reader::new(source.cluster(), name, (end - 1).max(0)..end.max(1)).next().await;
            if outcome.is_err_and(|error| error.code() == Some(ErrorCode::TopicAuthorizationFailed)) {
                unreadable.push(name.topic.to_string());
            }
        }
        if !unreadable.is_empty() {
            self.warnings.push(format!(
                "no records are copied until the source's user has Read on {}",
                some_of(&unreadable)
            ));
        }
    }

    async fn check_acls(
        &mut self,
        destination: &Destination,
        source: &Source,
        settings: &Settings,
    ) -> Result<()> {
        if settings.acls.is_empty() {
            return Ok(());
        }
        let all = match acls::read(&source.admin).await {
            Ok(all) => all.unwrap_or_default(),
            Err(error) if error.is_retriable() => return Err(Error::Source(error)),
            Err(error) => {
                self.lacks_acls = true;
                self.warnings
                    .push(format!("ACLs are not copied, because the source does not list them: {error}. Once it does, run `barnabas mirror alter` \
                     with --delete-config acls.include"));
                return Ok(());
            }
        };
        let count = all.iter().filter(|acl| acls::is_copied(acl, settings)).count();
        let of_cluster =
            all.iter().filter(|acl| acl.resource.resource_type == client::ResourceType::Cluster).count();
        if count > 0 && acls::read(&destination.admin).await?.is_none() {
            self.warnings.push(format!(
                "this cluster has no authorizer, so any client can read the copies. The source has {}",
                plural(count, "ACL")
            ));
        } else {
            self.acl_count = count;
        }
        if of_cluster > 0 {
            self.warnings
                .push(format!("ACLs on the cluster itself are not copied. The source has {of_cluster}"));
        }
        Ok(())
    }

    async fn check_users(&mut self, destination: &Destination, source: &Source) {
        let users = async |admin: &client::Admin| -> Option<BTreeSet<String>> {
            let response = admin.call(&DescribeUserScramCredentialsRequest { users: None }).await.ok()?;
            (response.error_code == 0)
                .then(|| response.results.iter().map(|user| user.user.to_string()).collect())
        };
        let own = users(&destination.admin).await.unwrap_or_default();
        match users(&source.admin).await {
            Some(theirs) => {
                let missing: Vec<String> = theirs.difference(&own).cloned().collect();
                if !missing.is_empty() {
                    let names = some_of(&missing);
                    self.warnings.push(format!(
                        "passwords cannot be copied. Add these users with `barnabas users add`: {names}"
                    ));
                }
            }
            None => self
                .warnings
                .push("users and passwords are not copied, and the source does not list them".to_owned()),
        }
    }
}

fn some_of(names: &[String]) -> String {
    let shown = names[..names.len().min(NAMES_SHOWN_MAX)].join(", ");
    match names.len().saturating_sub(NAMES_SHOWN_MAX) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}
