//! `tiered-storage status`: the sizes, offsets and upload lag of tiered topics. What cannot be learned is left out.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::messages::DescribeLogDirsRequest;
use client::messages::describe_log_dirs_request::DescribableLogDirTopic;
use client::{Admin, EARLIEST, Error, LATEST, Str, TopicPartition};
use cluster_view::ask_brokers;
use health::{TieredTopic, TieredTopics};
use serde::Serialize;
use serde_json::{Value, json};

use super::catalog::{Catalog, CatalogReader};
use super::partitions::{self, COPY_DISABLE, EARLIEST_LOCAL, LATEST_TIERED, Partition};
use crate::jobs::progress_line::ProgressLine;
use crate::options::Parsed;
use crate::output::{say, table};
use crate::{ToolExit, read_failures};

const BROKER_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default, Serialize)]
struct TopicRow {
    topic: String,
    /// False for a topic that is deleted or no longer tiered. It is listed only while it has a problem.
    tiered: bool,
    local_bytes: Option<i64>,
    remote_bytes: Option<i64>,
    remote_segments: Option<i64>,
    /// Closed segments only. Apache Kafka does not report it.
    upload_lag_bytes: Option<i64>,
    /// With those of the active segments.
    records_not_uploaded: Option<i64>,
    uploads_disabled: bool,
    problem: Option<String>,
    partitions: Vec<PartitionRow>,
}

#[derive(Serialize)]
struct PartitionRow {
    partition: i32,
    leader: Option<i32>,
    /// On the leader.
    local_bytes: Option<i64>,
    remote_bytes: Option<i64>,
    remote_segments: Option<i64>,
    log_start_offset: Option<i64>,
    local_start_offset: Option<i64>,
    last_uploaded_offset: Option<i64>,
    log_end_offset: Option<i64>,
    records_not_uploaded: Option<i64>,
}

pub async fn run(admin: &Admin, mut reader: CatalogReader, parsed: &Parsed) -> Result<(), ToolExit> {
    let only = parsed.value("topic")?;
    let reports = broker_reports(admin).await?;
    let has_failure = |topic: &str| reports.0.get(topic).is_some_and(|report| report.failure.is_some());
    // The objects of a deleted topic outlast it while their deletion fails.
    if let Some(topic) = only.filter(|topic| !has_failure(topic)) {
        crate::topics::chosen_partitions(admin, topic, &[]).await?;
    }
    let mut progress = ProgressLine::new();
    let outcome = reader.catch_up(&mut progress).await;
    progress.clear();
    let catalog = outcome.is_ok().then_some(&reader.catalog);
    let unreadable = outcome.err().map(ToolExit::into_message);
    let mut remote: BTreeSet<&str> = reports.0.keys().map(String::as_str).collect();
    remote.extend(reader.catalog.topics());
    let partitions = partitions::tiered(admin, only, &remote).await?;
    match unreadable {
        // Without permissions, a cluster looks as if it had no tiered topic.
        Some(why) if partitions.is_empty() && reports.0.is_empty() => return Err(ToolExit::error(why)),
        Some(why) => eprintln!("WARN {why}"),
        None => {}
    }
    if let (Some(topic), true) = (only, partitions.is_empty())
        && !has_failure(topic)
    {
        return Err(ToolExit::error(format!(
            "The topic {topic} is not tiered. To tier it: barnabas topics alter {topic} --config remote.storage.enable=true"
        )));
    }
    let mut rows = partition_rows(admin, &partitions, catalog).await?.into_iter();
    let mut names: Vec<Str> = partitions.iter().map(|partition| (*partition.name.topic).into()).collect();
    names.dedup();
    let disabled = partitions::flags(admin, &names, COPY_DISABLE).await?;
    let topic_row = |of_topic: &[Partition]| {
        let name = &*of_topic[0].name.topic;
        let uploads_disabled = disabled.get(&Str::from(name)) == Some(&true);
        TopicRow::new(
            name,
            rows.by_ref().take(of_topic.len()).collect(),
            reports.0.get(name),
            uploads_disabled,
        )
    };
    let mut topics: Vec<TopicRow> =
        partitions.chunk_by(|left, right| left.id.topic_id == right.id.topic_id).map(topic_row).collect();
    topics.extend(former_topics(&reports, &names, only));
    if parsed.has("json") {
        say!("{:#}", json!(topics));
    } else {
        print(&topics, only.is_some());
    }
    Ok(())
}

async fn broker_reports(admin: &Admin) -> Result<TieredTopics, Error> {
    // This makes the brokers known to the client.
    admin.brokers().await?;
    Ok(read_failures::tiered_topics(&admin.cluster, BROKER_TIMEOUT).await)
}

/// The rows of the failing topics that are not among the `tiered` ones, which are sorted.
fn former_topics(reports: &TieredTopics, tiered: &[Str], only: Option<&str>) -> Vec<TopicRow> {
    let mut rows = Vec::new();
    for (topic, report) in &reports.0 {
        let is_listed = tiered.binary_search_by(|name| name.as_str().cmp(topic)).is_ok();
        if report.failure.is_some() && !is_listed && only.is_none_or(|only| only == topic) {
            rows.push(TopicRow {
                topic: topic.clone(),
                problem: report.failure.clone(),
                ..TopicRow::default()
            });
        }
    }
    rows
}

async fn partition_rows(
    admin: &Admin,
    partitions: &[Partition],
    catalog: Option<&Catalog>,
) -> Result<Vec<PartitionRow>, Error> {
    let local_sizes = local_sizes(admin, partitions).await;
    // In this order, no offset can overtake a later one between the requests.
    let starts = partitions::offsets(admin, partitions, EARLIEST).await?;
    let local_starts = partitions::offsets(admin, partitions, EARLIEST_LOCAL).await?;
    let uploaded = partitions::offsets(admin, partitions, LATEST_TIERED).await?;
    let ends = partitions::offsets(admin, partitions, LATEST).await?;
    let row = |(at, partition): (usize, &Partition)| {
        let known = |offsets: &[Result<i64, String>]| offsets[at].as_ref().ok().copied();
        let segment_sizes = catalog.map(|catalog| {
            let segments =
                catalog.partitions.get(&partition.id).into_iter().flat_map(|one| one.log.finished());
            Vec::from_iter(segments.map(|segment| i64::from(segment.size)))
        });
        let first_pending =
            known(&starts).zip(known(&uploaded)).map(|(start, last)| start.max(last.saturating_add(1)));
        PartitionRow {
            partition: partition.id.partition,
            leader: partition.leader,
            local_bytes: local_sizes.get(&partition.name).copied(),
            remote_bytes: segment_sizes.as_ref().map(|sizes| sizes.iter().sum()),
            remote_segments: segment_sizes.as_ref().map(|sizes| sizes.len() as i64),
            log_start_offset: known(&starts),
            local_start_offset: known(&local_starts),
            last_uploaded_offset: known(&uploaded).filter(|offset| *offset >= 0),
            log_end_offset: known(&ends),
            records_not_uploaded: known(&ends)
                .zip(first_pending)
                .map(|(end, first)| end.saturating_sub(first).max(0)),
        }
    };
    Ok(partitions.iter().enumerate().map(row).collect())
}

/// The size of each partition on its leader.
async fn local_sizes(admin: &Admin, partitions: &[Partition]) -> BTreeMap<TopicPartition, i64> {
    let mut wanted: BTreeMap<i32, Vec<DescribableLogDirTopic>> = BTreeMap::new();
    for Partition { name, leader, .. } in partitions {
        let Some(leader) = leader else { continue };
        let topics = wanted.entry(*leader).or_default();
        match topics.last_mut() {
            Some(last) if last.topic == *name.topic => last.partitions.push(name.partition),
            _ => topics.push(DescribableLogDirTopic {
                topic: (*name.topic).into(),
                partitions: vec![name.partition],
            }),
        }
    }
    let requests =
        wanted.into_iter().map(|(id, topics)| (id, DescribeLogDirsRequest { topics: Some(topics) }));
    let mut sizes = BTreeMap::new();
    for response in ask_brokers(&admin.cluster, requests.collect(), BROKER_TIMEOUT).await.into_values() {
        for topic in response.results.iter().flat_map(|result| &result.topics) {
            for replica in topic.partitions.iter().filter(|replica| !replica.is_future_key) {
                let name =
                    TopicPartition { topic: topic.name.as_str().into(), partition: replica.partition_index };
                sizes.insert(name, replica.partition_size);
            }
        }
    }
    sizes
}

impl TopicRow {
    fn new(
        topic: &str,
        partitions: Vec<PartitionRow>,
        report: Option<&TieredTopic>,
        uploads_disabled: bool,
    ) -> TopicRow {
        let sum = |value: fn(&PartitionRow) -> Option<i64>| {
            partitions.iter().try_fold(0_i64, |sum, row| Some(sum.saturating_add(value(row)?)))
        };
        let problem = match report {
            Some(TieredTopic { failure: Some(failure), .. }) => Some(failure.clone()),
            Some(TieredTopic { loading_replicas: 1.., .. }) => {
                Some("the list of remote segments is not loaded yet".into())
            }
            _ => None,
        };
        TopicRow {
            topic: topic.to_owned(),
            tiered: true,
            local_bytes: sum(|row| row.local_bytes),
            remote_bytes: sum(|row| row.remote_bytes).or(report.map(|report| report.remote_bytes)),
            remote_segments: sum(|row| row.remote_segments).or(report.map(|report| report.remote_segments)),
            upload_lag_bytes: report.map(|report| report.upload_lag_bytes),
            records_not_uploaded: sum(|row| row.records_not_uploaded),
            uploads_disabled,
            problem,
            partitions,
        }
    }
}

fn print(topics: &[TopicRow], with_partitions: bool) {
    let tiered = &topics[..topics.partition_point(|row| row.tiered)];
    if !tiered.is_empty() {
        print_tables(tiered, with_partitions);
    } else if !with_partitions {
        say!("No topic is tiered.");
    }
    for TopicRow { topic, tiered, uploads_disabled, problem, .. } in topics {
        if *uploads_disabled {
            say!("\n{topic}: nothing is uploaded, because it has {COPY_DISABLE}=true");
        }
        if let Some(problem) = problem {
            let state =
                if *tiered { "" } else { " is deleted or no longer tiered, but its objects are not removed" };
            say!("\n{topic}{state}: {}", problem.replace(char::is_control, " "));
        }
    }
}

fn print_tables(topics: &[TopicRow], with_partitions: bool) {
    let size = |bytes: Option<i64>| json!(bytes.map(crate::live::size));
    let line = |row: &TopicRow| {
        json!({
            "topic": row.topic,
            "partitions": row.partitions.len(),
            "local_size": size(row.local_bytes),
            "remote_size": size(row.remote_bytes),
            "remote_segments": row.remote_segments,
            "upload_lag": size(row.upload_lag_bytes),
            "records_not_uploaded": row.records_not_uploaded,
        })
    };
    let columns = [
        "topic",
        "partitions",
        "local_size",
        "remote_size",
        "remote_segments",
        "upload_lag",
        "records_not_uploaded",
    ];
    table(&columns, topics.iter().map(line).collect(), false);
    if with_partitions {
        let line = |row: &PartitionRow| -> Value {
            json!({
                "partition": row.partition,
                "leader": row.leader,
                "local_size": size(row.local_bytes),
                "remote_size": size(row.remote_bytes),
                "remote_segments": row.remote_segments,
                "log_start": row.log_start_offset,
                "local_start": row.local_start_offset,
                "last_uploaded": row.last_uploaded_offset,
                "log_end": row.log_end_offset,
            })
        };
        let columns = [
            "partition",
            "leader",
            "local_size",
            "remote_size",
            "remote_segments",
            "log_start",
            "local_start",
            "last_uploaded",
            "log_end",
        ];
        say!("");
        table(&columns, topics.iter().flat_map(|topic| &topic.partitions).map(line).collect(), false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deleted_topic_is_listed_while_it_fails() {
        let failing = TieredTopic { failure: Some("access is denied".into()), ..Default::default() };
        let reports =
            [("deleted", failing.clone()), ("removed", TieredTopic::default()), ("tiered", failing)];
        let reports = TieredTopics(reports.map(|(name, report)| (name.to_owned(), report)).into());
        for (only, expected) in
            [(None, &["deleted"][..]), (Some("deleted"), &["deleted"]), (Some("tiered"), &[])]
        {
            let rows = former_topics(&reports, &["tiered".into()], only);
            assert_eq!(Vec::from_iter(rows.iter().map(|row| &row.topic)), expected, "{only:?}");
            assert!(rows.iter().all(|row| !row.tiered && row.problem.is_some()));
        }
    }
}
