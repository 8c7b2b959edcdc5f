//! Dead letters (KIP-1191). A record that its group gives up is first stored as archiving. Then its letter is written,
//! and only when the letter is committed is the record archived.
//!
//! A letter is written once although leaders repeat it, because it is the only batch of an idempotent producer whose
//! id and epoch follow from the record. Offsets that are a multiple of `PRODUCERS` apart share an id, which bounds the
//! producers that the dead letter topic must remember. The higher offset has the higher epoch and fences the lower
//! one. So it is not sent while the lower one is archiving, and a letter that is fenced all the same has never been
//! written: it gets an id of its own.

use std::collections::BTreeMap;
use std::ops::Range;

use actor::event::Level;
use actor::message::RequestContext;
use bytes::Bytes;
use metadata::configs::group::{DEAD_LETTER_PREFIX, DEAD_LETTER_TOPIC_ENABLE};
use protocol::extensions::record_headers::TOPIC_IDS;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::{ErrorCode, Str};
use records::{BatchBuilder, BatchOptions, Batches, RecordHeader};
use share_partition::{DeadLetter, Version};
use types::{Offset, ProducerEpoch, ProducerId, TopicIdPartition, Uuid};

use super::Shares;
use super::queue::{Queue, RETRY_MS};
use super::queues::QueueId;
use super::reader::BATCH_BYTES_MAX;
use super::rpcs::{Ask, Purpose, Rpc};
use crate::cluster::Cluster;
use crate::partitions::{Partition, Partitions};
use crate::runtime::Turn;
use crate::subsystems::controller::ControllerCalls;
use crate::subsystems::remote::{Remote, RemoteRecords};

const PRODUCERS: i64 = 16_384;
/// The number of epochs that one producer id is used with.
const EPOCHS: i64 = 32_000;
/// The most letters that a queue has in flight.
const ROUND_MAX: usize = 32;
/// A round reads no further batch for its copies after this many bytes.
const ROUND_BYTES_MAX: usize = 4 << 20;
/// A shorter failure may be an election, or a topic that is just being created.
const FAILURE_GRACE_US: u64 = 5_000_000;

/// The dead letters of one queue. They are written in rounds.
#[derive(Default)]
pub(super) struct Letters {
    /// The next round, which begins when this version is stored.
    planned: Option<(Version, Vec<DeadLetter>)>,
    in_flight: usize,
    /// After a failure, no round begins before this time, in monotonic microseconds.
    pub next_round_us: u64,
    next_warning_us: u64,
    /// Why the last letter could not be written, and when the first one of this series failed.
    failure: Option<(String, u64)>,
}

impl Queue {
    /// The topic for which the queue's dead letters have waited for some time, and the reason.
    pub(super) fn dead_letter_failure(&self, now_us: u64) -> Option<(&Str, &str)> {
        let (reason, since_us) = self.letters.failure.as_ref()?;
        let is_lasting = now_us >= since_us + FAILURE_GRACE_US && self.records.as_ref()?.has_dead_letters();
        is_lasting.then_some((self.config.dead_letter_topic.as_ref()?, reason))
    }
}

/// One attempt to write a dead letter.
#[derive(Clone, Copy)]
pub(super) struct Letter {
    record: DeadLetter,
    has_own_producer: bool,
    has_copy: bool,
    timestamp_ms: i64,
}

impl Letter {
    pub fn offset(self) -> i64 {
        self.record.offset
    }
}

impl Shares {
    /// Plans or begins the next round of a queue, if it has no letters in flight.
    pub(super) fn send_dead_letters(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &mut Partitions,
        remote: &mut Remote,
        controller: &mut ControllerCalls,
        id: QueueId,
    ) {
        let Some(queue) = self.queues.get(id) else { return };
        let Some(records) = queue.records.as_mut().filter(|records| records.has_dead_letters()) else {
            return;
        };
        let letters = &mut queue.letters;
        if letters.in_flight > 0 || letters.next_round_us > turn.now.monotonic_us {
            return;
        }
        let Some(topic) = queue.config.dead_letter_topic.clone() else {
            *letters = Letters::default();
            return records.archive(0..i64::MAX);
        };
        let (version, _) = letters.planned.get_or_insert_with(|| {
            let end = records.dead_letters().next().map_or(0, |first| first.offset.saturating_add(PRODUCERS));
            (
                records.version(),
                records.dead_letters().take_while(|one| one.offset < end).take(ROUND_MAX).collect(),
            )
        });
        if !records.is_stored(*version) {
            return;
        }
        let (round, source, has_copy) = (letters.planned.take(), queue.id, queue.config.copies_records);
        match dead_letter_partition(turn, cluster, controller, &topic, source.partition) {
            Ok(target) => {
                let records = round.into_iter().flat_map(|(_, records)| records);
                let letters = Vec::from_iter(records.map(|record| Letter {
                    record,
                    has_own_producer: false,
                    has_copy,
                    timestamp_ms: cluster.clock.stamp(turn.now).wall_ms,
                }));
                self.send_letters(turn, partitions, remote, id, &letters, (&topic, target));
            }
            Err(reason) => self.back_off_dead_letters(turn, id, &topic, &reason),
        }
    }

    /// Sends the first letters, or all of them. The others stay archiving, and are in the next round.
    fn send_letters(
        &mut self,
        turn: &mut Turn,
        partitions: &mut Partitions,
        remote: &mut Remote,
        id: QueueId,
        letters: &[Letter],
        (topic, target): (&Str, TopicIdPartition),
    ) {
        let Some(queue) = self.queues.get(id) else { return };
        let Some(source) = partitions.get_mut(&queue.id) else { return };
        let mut originals = Originals::default();
        for &letter in letters {
            let offset = Offset(letter.offset());
            if originals.bytes_read > ROUND_BYTES_MAX && !originals.offsets.contains(&offset) {
                break;
            }
            let remote = remote.records(queue.id, turn.now.monotonic_us);
            let copy = if letter.has_copy {
                originals.take(source, remote, offset, letters)
            } else {
                Ok([None, None])
            };
            let batch = match copy.and_then(|copy| build(queue, &source.topic, target.topic_id, letter, copy))
            {
                Ok(batch) => batch,
                Err(reason) => return self.back_off_dead_letters(turn, id, topic, &reason),
            };
            queue.letters.in_flight += 1;
            let (ask, purpose) = (Ask::Produce(topic.clone(), batch), Purpose::DeadLetter(id, letter));
            self.rpcs.push(Rpc::new(turn, queue.group.clone(), target, ask, purpose));
        }
        // The shard serves other requests before the next round.
        if originals.bytes_read > 0 {
            queue.letters.next_round_us = turn.after_ms(1);
        }
    }

    pub(super) fn on_dead_letter_sent(
        &mut self,
        turn: &mut Turn,
        partitions: &mut Partitions,
        remote: &mut Remote,
        id: QueueId,
        letter: Letter,
        rpc: Rpc,
    ) {
        let (Some(queue), Ask::Produce(topic, _)) = (self.queues.change(id), &rpc.ask) else {
            return;
        };
        debug_assert!(queue.letters.in_flight > 0, "a letter gets one result");
        queue.letters.in_flight -= 1;
        let (offset, target) = (letter.record.offset, (topic, rpc.partition));
        match rpc.outcome.error {
            ErrorCode::None | ErrorCode::DuplicateSequenceNumber => {
                turn.metrics.shares.dead_letters += 1;
                queue.letters.failure = None;
                queue.records.iter_mut().for_each(|records| records.archive(offset..offset + 1));
            }
            ErrorCode::InvalidProducerEpoch if !letter.has_own_producer => {
                self.send_letters(
                    turn,
                    partitions,
                    remote,
                    id,
                    &[Letter { has_own_producer: true, ..letter }],
                    target,
                );
            }
            // The headers still say where the record is.
            ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge if letter.has_copy => {
                self.send_letters(
                    turn,
                    partitions,
                    remote,
                    id,
                    &[Letter { has_copy: false, ..letter }],
                    target,
                );
            }
            error => self.back_off_dead_letters(turn, id, topic, &error.to_string()),
        }
    }

    /// Ends a round that has failed. Its records stay archiving. An empty reason is not logged.
    fn back_off_dead_letters(&mut self, turn: &mut Turn, id: QueueId, topic: &str, reason: &str) {
        let Some(queue) = self.queues.get(id) else { return };
        queue.letters.next_round_us = turn.after_ms(RETRY_MS);
        if reason.is_empty() {
            return;
        }
        turn.metrics.shares.dead_letter_failures += 1;
        let since_us =
            queue.letters.failure.as_ref().map_or(turn.now.monotonic_us, |(_, since_us)| *since_us);
        queue.letters.failure = Some((reason.to_owned(), since_us));
        if turn.now.monotonic_us >= queue.letters.next_warning_us {
            queue.letters.next_warning_us = turn.after_ms(60_000);
            let text =
                format!("share group {} waits to write dead letters to topic {topic}: {reason}", queue.group);
            turn.log(Level::Warning, text);
        }
    }
}

/// The partition for the letters of a source partition, or the reason why the topic cannot take them.
fn dead_letter_partition(
    turn: &mut Turn,
    cluster: &Cluster,
    controller: &mut ControllerCalls,
    name: &Str,
    source: i32,
) -> Result<TopicIdPartition, String> {
    const AUTO_CREATE: &str = "errors.deadletterqueue.auto.create.topics.enable";
    let prefix = cluster.value(DEAD_LETTER_PREFIX).text();
    if name.starts_with("__") || !name.starts_with(&prefix) {
        return Err(format!(
            "its name must begin with \"{prefix}\" ({DEAD_LETTER_PREFIX}), and not with \"__\""
        ));
    }
    let Some(topic) = cluster.topic_by_name(name) else {
        if cluster.value(AUTO_CREATE).text() != "true" {
            return Err("it does not exist".to_owned());
        }
        if !controller.is_creating(name) {
            controller.request_topics(turn, RequestContext::for_own_request(0), vec![creatable(name)]);
        }
        return Err(String::new());
    };
    let configs = cluster.image.properties(&metadata::image::ConfigResource::topic(name));
    if !configs.get(DEAD_LETTER_TOPIC_ENABLE).is_some_and(|text| text.trim().eq_ignore_ascii_case("true")) {
        return Err(format!("it lacks {DEAD_LETTER_TOPIC_ENABLE}=true"));
    }
    Ok(topic.partition(source % topic.partition_count().max(1)))
}

fn creatable(name: &Str) -> CreatableTopic {
    let config = |name, value| CreatableTopicConfig {
        name: Str::from_static(name),
        value: Some(Str::from_static(value)),
    };
    let configs =
        vec![config(DEAD_LETTER_TOPIC_ENABLE, "true"), config("message.timestamp.type", "CreateTime")];
    CreatableTopic {
        name: name.clone(),
        num_partitions: -1,
        replication_factor: -1,
        configs,
        ..Default::default()
    }
}

/// The batch of one letter, with Kafka's headers and the ids of both topics.
fn build(
    queue: &Queue,
    topic: &str,
    target: Uuid,
    letter: Letter,
    [key, value]: KeyAndValue,
) -> Result<Bytes, String> {
    let DeadLetter { offset, delivery_count } = letter.record;
    let message = match delivery_count >= queue.config.settings.delivery_limit {
        true => "Offset delivery count exceeded the threshold.",
        false => "Offset rejected by client.",
    };
    let texts = [
        ("__dlq.errors.topic", topic.to_owned()),
        ("__dlq.errors.partition", queue.id.partition.to_string()),
        ("__dlq.errors.offset", offset.to_string()),
        ("__dlq.errors.group", queue.group.to_string()),
        ("__dlq.errors.delivery.count", delivery_count.to_string()),
        ("__dlq.errors.message", message.to_owned()),
        (TOPIC_IDS, format!("{} {target}", queue.id.topic_id)),
    ];
    let headers = texts
        .each_ref()
        .map(|(key, text)| RecordHeader { key: key.as_bytes(), value: Some(text.as_bytes()) });
    let (producer_id, producer_epoch) = producer(queue, letter);
    let mut batch = BatchBuilder::new(BatchOptions {
        producer_id,
        producer_epoch,
        base_sequence: 0,
        ..Default::default()
    });
    batch
        .append(letter.timestamp_ms, key.as_deref(), value.as_deref(), &headers)
        .map_err(|error| error.to_string())?;
    batch.build().map_err(|error| error.to_string())
}

type KeyAndValue = [Option<Vec<u8>>; 2];

/// The records that a round copies. Each batch is decoded once.
#[derive(Default)]
struct Originals {
    /// The offsets of the batch that was read last, and those of its records that have a letter in the round.
    offsets: Range<Offset>,
    records: BTreeMap<Offset, KeyAndValue>,
    bytes_read: usize,
}

impl Originals {
    /// A record that is deleted or cannot be decoded has neither key nor value. While a remote record is downloaded,
    /// the error is empty.
    fn take(
        &mut self,
        source: &mut Partition,
        mut remote: RemoteRecords<'_>,
        offset: Offset,
        round: &[Letter],
    ) -> Result<KeyAndValue, String> {
        let is_in_log = (source.log.log_start_offset()..source.log.log_end_offset()).contains(&offset);
        if is_in_log && !self.offsets.contains(&offset) {
            let bytes = if offset < source.log.local_start_offset() {
                let offsets = offset..source.log.log_end_offset();
                let read = remote.read(source.log.reader(), offsets, 1, true, false);
                read.map_err(|error| error.to_string())?.ok_or_else(String::new)?.bytes
            } else {
                source.log.read_bytes(offset, 1).map_err(|error| error.to_string())?
            };
            let Some(Ok(batch)) = Batches::new(&bytes).next() else { return Ok([None, None]) };
            let data = batch.data(BATCH_BYTES_MAX).ok();
            self.offsets = batch.base_offset()..batch.next_offset();
            self.bytes_read += data.as_ref().map_or(BATCH_BYTES_MAX, |data| data.len());
            let records = data.iter().flat_map(|data| batch.records(data).map_while(Result::ok));
            let wanted =
                records.filter(|record| round.iter().any(|letter| letter.offset() == record.offset.0));
            self.records = wanted
                .map(|one| (one.offset, [one.key, one.value].map(|bytes| bytes.map(<[u8]>::to_vec))))
                .collect();
        }
        Ok(self.records.remove(&offset).unwrap_or_default())
    }
}

/// The producer of a letter. Its id lies far above those that controllers hand out. The formula must never change.
fn producer(queue: &Queue, letter: Letter) -> (ProducerId, ProducerEpoch) {
    let offset = letter.record.offset;
    let (series, number, epoch) = match letter.has_own_producer {
        true => (-1, offset, 0),
        false => (offset / PRODUCERS / EPOCHS, offset % PRODUCERS, offset / PRODUCERS % EPOCHS),
    };
    let text = format!(
        "{}:{}:{series}:{number}",
        coordinator::share::key_of(&queue.group, &queue.id),
        queue.state_epoch
    );
    (
        ProducerId((xxhash_rust::xxh3::xxh3_64(text.as_bytes()) >> 2 | 1 << 62) as i64),
        ProducerEpoch(epoch as i16),
    )
}
