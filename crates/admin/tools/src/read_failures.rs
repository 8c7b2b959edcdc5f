//! Says why records or offsets cannot be read. The protocol has only a code for a failure of the object store, and
//! Kafka's text for that code blames a disk. The cause is in the brokers' reports on their tiered topics.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Admin, Cluster, Consumer, Error, ErrorCode, TopicPartition};
use cluster_view::ask_brokers;
use health::{TieredTopic, TieredTopics};

use crate::own_command;

/// The tool has failed already, so it does not wait long for the cause.
const CAUSE_TIMEOUT: Duration = Duration::from_secs(3);
/// The sentinel of ListOffsets for the record with the largest timestamp.
const MAX_TIMESTAMP: i64 = -3;
/// An outage stalls all partitions alike.
const STALLED_PARTITIONS_MAX: usize = 10;
const SEE_STATUS: &str = "To see why, use: barnabas cluster status";

/// What the known brokers report. It is empty with Apache Kafka, and without Describe on the cluster.
pub async fn tiered_topics(cluster: &Cluster, limit: Duration) -> TieredTopics {
    let requests = cluster.metadata().brokers.keys().map(|id| (id.0, TieredTopics::request())).collect();
    let mut reports = TieredTopics::default();
    for (broker, response) in ask_brokers(cluster, requests, limit).await {
        reports.add(broker, &response);
    }
    reports
}

/// Like `Admin::offsets`, but an error that may come from the object store has the cause in its text.
pub async fn offsets(
    admin: &Admin,
    wanted: &[(TopicPartition, i64)],
) -> Result<BTreeMap<TopicPartition, Result<i64, Error>>, Error> {
    let mut found = admin.offsets(wanted).await?;
    let mut reports = None;
    for (partition, timestamp) in wanted {
        let Some(Err(error)) = found.get_mut(partition) else { continue };
        if !may_come_from_store(error, *timestamp) {
            *error = own_command::with_kafka_text(with_plain_cause(error.clone()));
            continue;
        }
        if reports.is_none() {
            reports = Some(tiered_topics(&admin.cluster, CAUSE_TIMEOUT).await);
        }
        *error = with_cause(error, reports.as_ref().and_then(|reports| reports.0.get(&*partition.topic)));
    }
    Ok(found)
}

/// Adds the cause to the error of one ListOffsets request, as `offsets` does.
pub async fn explained(admin: &Admin, partition: &TopicPartition, timestamp: i64, error: Error) -> Error {
    if !may_come_from_store(&error, timestamp) {
        return with_plain_cause(error);
    }
    with_cause(&error, tiered_topics(&admin.cluster, CAUSE_TIMEOUT).await.0.get(&*partition.topic))
}

/// Kafka's text blames an election, which would have ended during the retries.
fn with_plain_cause(error: Error) -> Error {
    match error.code() {
        Some(code @ ErrorCode::LeaderNotAvailable) if own_command::is_running() => {
            Error::Broker(code, Some(format!("It has no leader. {SEE_STATUS}")))
        }
        _ => error,
    }
}

fn may_come_from_store(error: &Error, timestamp: i64) -> bool {
    let is_by_time = timestamp >= 0 || timestamp == MAX_TIMESTAMP;
    is_storage_error(error) || is_by_time && is_timeout(error)
}

/// Called when a consumer has waited in vain. Prints the partitions that it could not read, so that an outage does not
/// look like the end of the topic.
pub async fn warn_of_stalled_partitions(consumer: &Consumer, cluster: &Cluster) {
    let is_stalled = |partition: &&TopicPartition| {
        consumer.retried_error(partition).is_some() || consumer.lag(partition) > Some(0)
    };
    let stalled: Vec<&TopicPartition> = consumer.assignment().filter(is_stalled).collect();
    if stalled.is_empty() {
        return;
    }
    let reports = tiered_topics(cluster, CAUSE_TIMEOUT).await;
    for partition in stalled.iter().take(STALLED_PARTITIONS_MAX) {
        let reason = stall_reason(consumer.retried_error(partition), reports.0.get(&*partition.topic));
        eprintln!("WARN Partition {partition} was not read to its end: {reason}");
    }
    if stalled.len() > STALLED_PARTITIONS_MAX {
        eprintln!("WARN In all, {} partitions were not read to their ends.", stalled.len());
    }
}

fn stall_reason(error: Option<&Error>, report: Option<&TieredTopic>) -> String {
    let Some(error) = error else {
        let silence = "Its records did not arrive in time.";
        return report
            .map_or_else(|| silence.to_owned(), |report| format!("{silence} {}", tiering_state(report)));
    };
    let explained = with_cause(error, report);
    match error.code() {
        Some(code) => format!("{}: {explained}", code.name()),
        None => explained.to_string(),
    }
}

fn is_storage_error(error: &Error) -> bool {
    error.code() == Some(ErrorCode::KafkaStorageError)
}

fn is_timeout(error: &Error) -> bool {
    matches!(error, Error::TimedOut(_) | Error::Broker(ErrorCode::RequestTimedOut, _))
}

/// `report` is that of the partition's topic.
fn with_cause(error: &Error, report: Option<&TieredTopic>) -> Error {
    if is_storage_error(error) {
        let failing = report.filter(|report| report.failure.is_some());
        let cause = failing.map_or_else(|| SEE_STATUS.to_owned(), tiering_state);
        let text = format!("Its disk or object store cannot be read. {cause}");
        return Error::Broker(ErrorCode::KafkaStorageError, Some(text));
    }
    match report {
        Some(report) if is_timeout(error) => {
            let text = format!("The request timed out. {}", tiering_state(report));
            Error::Broker(ErrorCode::RequestTimedOut, Some(text))
        }
        _ => error.clone(),
    }
}

fn tiering_state(report: &TieredTopic) -> String {
    match &report.failure {
        Some(failure) => format!("Tiered storage fails: {}", failure.replace(char::is_control, " ")),
        None => "The topic is tiered, so the broker may be waiting for the object store. To check it, use: barnabas \
                 tiered-storage status"
            .to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_the_object_store_name_their_cause() {
        let working = TieredTopic::default();
        let failing =
            TieredTopic { failure: Some("broker 1: t-0: access\nis denied".into()), ..working.clone() };
        let broker = |code| Some(Error::Broker(code, None));
        let timed_out = Some(Error::TimedOut("h:1: no response".into()));
        let unreadable = "KAFKA_STORAGE_ERROR: Its disk or object store cannot be read.";
        let cause = "Tiered storage fails: broker 1: t-0: access is denied";
        for (error, report, expected) in [
            (broker(ErrorCode::KafkaStorageError), Some(&failing), format!("{unreadable} {cause}")),
            (broker(ErrorCode::KafkaStorageError), Some(&working), format!("{unreadable} {SEE_STATUS}")),
            (broker(ErrorCode::KafkaStorageError), None, format!("{unreadable} {SEE_STATUS}")),
            (
                broker(ErrorCode::RequestTimedOut),
                Some(&failing),
                format!("REQUEST_TIMED_OUT: The request timed out. {cause}"),
            ),
            (
                timed_out.clone(),
                Some(&working),
                format!("The request timed out. {}", tiering_state(&working)),
            ),
            (timed_out, None, "h:1: no response".to_owned()),
            (Some(Error::Disconnected("closed".into())), Some(&failing), "closed".to_owned()),
            (None, Some(&failing), format!("Its records did not arrive in time. {cause}")),
            (None, None, "Its records did not arrive in time.".to_owned()),
        ] {
            assert_eq!(stall_reason(error.as_ref(), report), expected);
        }
    }
}
