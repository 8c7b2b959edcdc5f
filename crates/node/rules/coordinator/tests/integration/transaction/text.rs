//! Parses the commands of scenarios, and prints replies, records and markers.

use coordinator::runtime::*;
use coordinator::transaction::*;
use protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use protocol::messages::*;
use protocol::records::transaction::{TransactionKey, TransactionLogValue, TransactionValue};
use protocol::{ErrorCode, Str};

use crate::scenario::Words;
use crate::transaction::{Event, START_MS};

const STATES: [&str; 6] =
    ["Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"];

/// Parses `producer=1:5`, a producer id and an epoch.
fn producer(words: &Words) -> (i64, i16) {
    let Some((id, epoch)) = words.get("producer").and_then(|text| text.split_once(':')) else {
        return (-1, -1);
    };
    (id.parse().expect("an id"), epoch.parse().expect("an epoch"))
}

/// Groups words such as `["foo/0", "foo/1", "bar/0"]` by topic.
pub fn places<'a>(words: &[&'a str]) -> Vec<(&'a str, Vec<i32>)> {
    let mut topics: Vec<(&str, Vec<i32>)> = Vec::new();
    for word in words {
        let (topic, partition) = word.split_once('/').expect("topic/partition");
        let partition = partition.parse().expect("a partition");
        match topics.iter_mut().find(|(known, _)| *known == topic) {
            Some((_, partitions)) => partitions.push(partition),
            None => topics.push((topic, vec![partition])),
        }
    }
    topics
}

pub fn command(name: &str, words: &Words) -> (i16, Command) {
    let transactional_id = Str::from(words.get("id").unwrap_or("t"));
    let (producer_id, producer_epoch) = producer(words);
    let names = |name| words.list(name).into_iter().map(Str::from).collect();
    let (default_version, command) = match name {
        "init" => {
            let request = InitProducerIdRequest {
                transactional_id: Some(transactional_id),
                transaction_timeout_ms: words.number("timeout", 60_000),
                producer_id,
                producer_epoch,
                enable2_pc: words.has("2pc"),
                keep_prepared_txn: words.has("keep"),
            };
            (5, Command::InitProducerId(request))
        }
        "add" | "verify" => add(name, words, transactional_id),
        "offsets" => {
            let group_id = Str::from("g");
            let request = AddOffsetsToTxnRequest { transactional_id, producer_id, producer_epoch, group_id };
            (4, Command::AddOffsetsToTxn { request, offsets_partition: words.number("partition", 0) })
        }
        "commit" | "abort" => {
            let committed = name == "commit";
            let request = EndTxnRequest { transactional_id, producer_id, producer_epoch, committed };
            (5, Command::EndTxn(request))
        }
        "describe" => {
            let transactional_ids = words.get("id").unwrap_or("t").split(',').map(Str::from).collect();
            (0, Command::DescribeTransactions(DescribeTransactionsRequest { transactional_ids }))
        }
        "list" => {
            let ids = words.list("producers").into_iter().map(|id| id.parse().expect("a producer id"));
            let request = ListTransactionsRequest {
                state_filters: names("states"),
                producer_id_filters: ids.collect(),
                duration_filter: words.number("duration", -1),
                transactional_id_pattern: words.get("pattern").map(Str::from),
            };
            (2, Command::ListTransactions(request))
        }
        other => panic!("no command {other}"),
    };
    (words.number("version", default_version), command)
}

fn add(name: &str, words: &Words, transactional_id: Str) -> (i16, Command) {
    let (producer_id, producer_epoch) = producer(words);
    let topics = places(&words.list("at"))
        .into_iter()
        .map(|(topic, partitions)| AddPartitionsToTxnTopic { name: Str::from(topic), partitions })
        .collect();
    let verify_only = name == "verify";
    let request = match words.number("version", 5) {
        0..=3 => AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: transactional_id,
            v3_and_below_producer_id: producer_id,
            v3_and_below_producer_epoch: producer_epoch,
            v3_and_below_topics: topics,
            ..Default::default()
        },
        _ => AddPartitionsToTxnRequest {
            transactions: vec![AddPartitionsToTxnTransaction {
                transactional_id,
                producer_id,
                producer_epoch,
                verify_only,
                topics,
            }],
            ..Default::default()
        },
    };
    (5, Command::AddPartitionsToTxn(request))
}

/// Parses the record value for the `given` command, which inserts a record into the log.
pub fn value(words: &Words) -> TransactionLogValue {
    let (producer_id, producer_epoch) = producer(words);
    let state = words.get("state").unwrap_or("Empty");
    let topics = places(&words.list("at")).into_iter().map(|(topic, partition_ids)| {
        protocol::records::transaction::transaction_log_value::PartitionsSchema {
            topic: Str::from(topic),
            partition_ids,
        }
    });
    TransactionLogValue {
        producer_id,
        producer_epoch,
        previous_producer_id: words.number("previous", producer_id),
        transaction_timeout_ms: words.number("timeout", 60_000),
        transaction_status: STATES.iter().position(|name| *name == state).expect("a state") as i8,
        transaction_partitions: (state != "Empty").then(|| topics.collect()),
        transaction_last_update_timestamp_ms: START_MS,
        transaction_start_timestamp_ms: if state == "Empty" { -1 } else { START_MS },
        client_transaction_version: words.number("client", 0),
        ..Default::default()
    }
}

fn error(code: i16) -> &'static str {
    ErrorCode::from(code).name()
}

fn topics<'a>(topics: impl Iterator<Item = (&'a Str, &'a [i32])>) -> String {
    let partitions = topics.flat_map(|(topic, partitions)| {
        partitions.iter().map(move |partition| format!("{topic}/{partition}"))
    });
    format!("[{}]", partitions.collect::<Vec<_>>().join(" "))
}

pub fn event(event: &Event) -> Vec<String> {
    match event {
        Event::Reply(token, response) => vec![format!("#{} {}", token.0, reply(response))],
        Event::Write(write) => write.records.iter().map(record).collect(),
        Event::Markers(TransactionMarkers { marker, .. }) => {
            let result = if marker.transaction_result { "commit" } else { "abort" };
            let partitions =
                marker.topics.iter().map(|topic| (&topic.name, topic.partition_indexes.as_slice()));
            vec![format!(
                "  markers {result} {}:{} coordinator={} version={} {}",
                marker.producer_id,
                marker.producer_epoch,
                marker.coordinator_epoch,
                marker.transaction_version,
                topics(partitions)
            )]
        }
    }
}

fn reply(response: &Response) -> String {
    match response {
        Response::InitProducerId(response) => {
            let InitProducerIdResponse { error_code, producer_id, producer_epoch, .. } = response;
            format!("init {} {producer_id}:{producer_epoch}", error(*error_code))
        }
        Response::AddPartitionsToTxn(response) => {
            let batched = response.results_by_transaction.iter().flat_map(|result| &result.topic_results);
            let topics = response.results_by_topic_v3_and_below.iter().chain(batched);
            let partitions = topics.flat_map(|topic| {
                topic.results_by_partition.iter().map(|result| {
                    format!(
                        " {}/{}:{}",
                        topic.name,
                        result.partition_index,
                        error(result.partition_error_code)
                    )
                })
            });
            format!("add {}{}", error(response.error_code), partitions.collect::<String>())
        }
        Response::AddOffsetsToTxn(response) => format!("offsets {}", error(response.error_code)),
        Response::EndTxn(response) => {
            let EndTxnResponse { error_code, producer_id, producer_epoch, .. } = response;
            format!("end {} {producer_id}:{producer_epoch}", error(*error_code))
        }
        Response::DescribeTransactions(response) => {
            let states = response.transaction_states.iter().map(|state| {
                let partitions = state.topics.iter().map(|topic| (&topic.topic, topic.partitions.as_slice()));
                format!(
                    " {} {} {} {}:{} timeout={} start={} {}",
                    state.transactional_id,
                    error(state.error_code),
                    state.transaction_state,
                    state.producer_id,
                    state.producer_epoch,
                    state.transaction_timeout_ms,
                    state.transaction_start_time_ms,
                    topics(partitions)
                )
            });
            format!("describe{}", states.collect::<String>())
        }
        Response::ListTransactions(response) => {
            let unknown = response.unknown_state_filters.iter().map(|state| format!(" unknown={state}"));
            let states = response.transaction_states.iter().map(|state| {
                format!(" {}:{}:{}", state.transactional_id, state.producer_id, state.transaction_state)
            });
            let states: String = unknown.chain(states).collect();
            format!("list {}{states}", error(response.error_code))
        }
    }
}

fn record(record: &WriteRecord) -> String {
    let TransactionKey::TransactionLog(key) = TransactionKey::decode(record.key.clone()).expect("a key");
    let id = key.transactional_id;
    let Some(value) = &record.value else { return format!("  tombstone {id}") };
    let (TransactionValue::TransactionLog(value), version) =
        TransactionValue::decode(0, value.clone()).expect("a value");
    let state = STATES[value.transaction_status as usize];
    let mut line = format!("  {id} v{version} {state} {}:{}", value.producer_id, value.producer_epoch);
    if value.previous_producer_id != value.producer_id && version > 0 {
        line.push_str(&format!(" previous={}", value.previous_producer_id));
    }
    if value.next_producer_id != -1 {
        line.push_str(&format!(" next={}", value.next_producer_id));
    }
    if value.client_transaction_version != 0 {
        line.push_str(&format!(" client={}", value.client_transaction_version));
    }
    line.push_str(&format!(" start={}", value.transaction_start_timestamp_ms));
    if let Some(partitions) = &value.transaction_partitions {
        let partitions = partitions.iter().map(|topic| (&topic.topic, topic.partition_ids.as_slice()));
        line.push_str(&format!(" {}", topics(partitions)));
    }
    line
}
