//! What the runtime asks the cluster about topics and offsets, and the creation of internal topics.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use backoff::Backoff;
use client::messages::MetadataResponse;
use client::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use client::raw::GroupOffsets;
use client::{Admin, Cluster, Error, ErrorCode, IsolationLevel, LATEST, Str, TopicPartition, Uuid};
use tokio::time::{Instant, sleep};

use crate::RunError;
use crate::rules::layout::{Counts, Layout, Topics};
use crate::rules::leader::Survey;

/// Repeats `attempt` after retriable errors, for `time_limit` at most. The first delays are short, because topics and
/// coordinators that were just created are ready within milliseconds.
pub async fn retrying<T, F: Future<Output = Result<T, Error>>>(
    time_limit: Duration,
    attempt: impl Fn() -> F,
) -> Result<T, Error> {
    let start = Instant::now();
    let mut backoff = Backoff::new(Duration::from_millis(2), Duration::from_millis(500));
    loop {
        match attempt().await {
            Err(error) if error.is_retriable() && start.elapsed() < time_limit => {
                sleep(backoff.next_delay()).await
            }
            outcome => return outcome,
        }
    }
}

/// The partition counts of the application's topics that exist; with patterns, of all topics.
pub async fn partition_counts(cluster: &Cluster, topics: &Topics) -> Result<Counts, Error> {
    let sources = topics.subtopologies.values().flat_map(|one| &one.sources);
    let names: Vec<&str> =
        sources.chain(topics.internal().map(|topic| &topic.name)).map(String::as_str).collect();
    let mut counts = counts_of(&quietly(cluster, Some(&names)).await?)?;
    if topics.has_patterns() {
        let mut all = quietly(cluster, None).await?;
        all.topics.retain(|topic| !topic.is_internal && topic.error_code == 0);
        counts.append(&mut counts_of(&all)?);
    }
    Ok(counts)
}

/// Unlike `Cluster::refresh`, this does not warn about missing topics, which are normal at the first start.
async fn quietly(cluster: &Cluster, names: Option<&[&str]>) -> Result<MetadataResponse, Error> {
    use client::messages::{MetadataRequest, metadata_request::MetadataRequestTopic};
    // The cluster's own request teaches it the other brokers, for the time when the bootstrap servers are down.
    if cluster.metadata().brokers.is_empty() {
        cluster.refresh(Some(&[])).await?;
    }
    let topic = |name: &&str| MetadataRequestTopic { name: Some(Str::from(*name)), ..Default::default() };
    let topics = names.map(|names| names.iter().map(topic).collect());
    let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
    let response = cluster.any().await?.call(&request).await?;
    Error::check(response.error_code, None).map(|()| response)
}

fn counts_of(response: &MetadataResponse) -> Result<Counts, Error> {
    let mut counts = Counts::new();
    for topic in &response.topics {
        let name = topic.name.as_deref().unwrap_or_default();
        match ErrorCode::from(topic.error_code) {
            ErrorCode::None => drop(counts.insert(name.to_owned(), topic.partitions.len() as i32)),
            ErrorCode::UnknownTopicOrPartition => {}
            code => {
                return Err(Error::Broker(
                    code,
                    Some(format!("Cannot use the topic {name}: {}", code.message())),
                ));
            }
        }
    }
    Ok(counts)
}

/// The number of partitions of a topic that the application writes. The broker may create the topic.
pub async fn sink_partitions(cluster: &Cluster, topic: &str) -> Result<i32, Error> {
    let response = cluster.refresh_or_create(&[topic]).await?;
    let text = || format!("The topic {topic} does not exist. Create it, or let the brokers create topics.");
    let count = counts_of(&response)?.remove(topic).filter(|count| *count > 0);
    count.ok_or_else(|| Error::Broker(ErrorCode::UnknownTopicOrPartition, Some(text())))
}

/// Creates the internal topics that are missing. Returns the layout, and the topics that existed before.
pub async fn create_internal_topics(
    cluster: &Cluster,
    topics: &Topics,
) -> Result<(Layout, Counts), RunError> {
    let existing = partition_counts(cluster, topics).await?;
    let layout = topics.lay_out(&existing)?;
    let missing = topics.internal().filter(|topic| !existing.contains_key(&topic.name)).filter_map(|topic| {
        let config = |(name, value): (&String, &String)| CreatableTopicConfig {
            name: name.into(),
            value: Some(value.into()),
        };
        Some(CreatableTopic {
            name: Str::from(&topic.name),
            num_partitions: *layout.internal.get(&topic.name)?,
            replication_factor: topics.replication_factor,
            configs: topic.configs.iter().map(config).collect(),
            ..Default::default()
        })
    });
    let missing: Vec<CreatableTopic> = missing.collect();
    if missing.is_empty() {
        return Ok((layout, existing));
    }
    for (name, outcome) in Admin::new(cluster.clone()).create_topics(missing).await? {
        let Err(error) = outcome else { continue };
        // Another member was faster. The next attempt checks the partitions of its topic.
        let code = error.code().filter(|code| *code != ErrorCode::TopicAlreadyExists);
        let text = format!("Cannot create the internal topic {name}: {error}");
        return Err(Error::Broker(code.unwrap_or(ErrorCode::LeaderNotAvailable), Some(text)).into());
    }
    Ok((layout, existing))
}

/// The current id of each partition's topic. It is zero with brokers that have no topic ids.
pub async fn topic_ids<'a>(
    cluster: &Cluster,
    partitions: impl IntoIterator<Item = &'a TopicPartition>,
) -> Result<BTreeMap<TopicPartition, Uuid>, Error> {
    let partitions = Vec::from_iter(partitions);
    let names = Vec::from_iter(BTreeSet::from_iter(partitions.iter().map(|one| &*one.topic)));
    let topics = if names.is_empty() { Vec::new() } else { quietly(cluster, Some(&names)).await?.topics };
    let id = |partition: &TopicPartition| {
        let topic = topics.iter().find(|topic| topic.name.as_deref() == Some(&partition.topic));
        let code = topic.map_or(ErrorCode::UnknownTopicOrPartition.code(), |topic| topic.error_code);
        let text = |error| {
            Error::Broker(code.into(), Some(format!("Cannot use the topic {}: {error}", partition.topic)))
        };
        Error::check(code, None).map_err(text)?;
        Ok((partition.clone(), topic.map_or(Uuid::ZERO, |topic| topic.topic_id)))
    };
    partitions.into_iter().map(id).collect()
}

/// Lists the offsets of partitions at one time, such as `LATEST`. Records of open transactions count.
pub async fn offsets<'a>(
    cluster: &Cluster,
    partitions: impl IntoIterator<Item = &'a TopicPartition>,
    time: i64,
) -> Result<BTreeMap<TopicPartition, i64>, Error> {
    let partitions: Vec<TopicPartition> = partitions.into_iter().cloned().collect();
    if time == LATEST {
        // A restore that ends at the end offset of a former leader leaves a store with old values.
        cluster.confirm_leaders_or_warn(&partitions).await;
    }
    let wanted: Vec<(TopicPartition, i64)> = partitions.into_iter().map(|one| (one, time)).collect();
    offsets_at(cluster, IsolationLevel::ReadUncommitted, &wanted).await
}

/// Lists the offset of each partition at its own time.
pub async fn offsets_at(
    cluster: &Cluster,
    isolation: IsolationLevel,
    wanted: &[(TopicPartition, i64)],
) -> Result<BTreeMap<TopicPartition, i64>, Error> {
    let mut listed = client::list_offsets(cluster, isolation, wanted).await;
    let of = |(partition, _): &(TopicPartition, i64)| {
        let absent = || Err(Error::Malformed(format!("the response lacks the partition {partition}")));
        Ok((partition.clone(), listed.remove(partition).unwrap_or_else(absent)?.offset))
    };
    wanted.iter().map(of).collect()
}

/// What the leader of a classic group must know to assign the tasks.
pub async fn survey(
    admin: &Cluster,
    cluster: &Cluster,
    group_id: &str,
    topics: &Topics,
) -> Result<Survey, RunError> {
    let (layout, existing) = create_internal_topics(admin, topics).await?;
    let (mut logs, mut inputs, mut end_sums) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    for (task, partitions) in &layout.tasks {
        let Some(one) = topics.subtopologies.get(&task.subtopology).filter(|one| one.is_stateful()) else {
            continue;
        };
        end_sums.insert(*task, 0i64);
        for topic in one.changelogs.iter().filter(|topic| existing.contains_key(&topic.name)) {
            logs.insert(
                TopicPartition { topic: topic.name.as_str().into(), partition: task.partition },
                *task,
            );
        }
        let reused = partitions.iter().filter(|input| one.source_changelogs.contains(&*input.topic));
        inputs.extend(reused.map(|input| (input.clone(), *task)));
    }
    let mut ends = offsets(cluster, logs.keys(), LATEST).await?;
    if !inputs.is_empty() {
        let group = GroupOffsets::new(cluster.clone(), group_id);
        let committed = group.committed(&Vec::from_iter(inputs.keys().cloned())).await?;
        ends.extend(committed.into_iter().map(|(partition, committed)| (partition, committed.offset)));
    }
    for (partition, task) in logs.iter().chain(&inputs) {
        let end = ends.get(partition).copied().unwrap_or(0);
        end_sums.entry(*task).and_modify(|sum| *sum = sum.saturating_add(end));
    }
    Ok(Survey { layout, end_sums })
}
