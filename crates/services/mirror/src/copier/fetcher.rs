//! Fetches from one broker of the source, and appends the batches here. The next fetch runs while the last one is
//! appended, and no more than that is in memory.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use client::raw::Connection;
use client::{Cluster, NodeId, TopicPartition, Uuid};
use mirror_rules::copying::{Append, Fetched, plan_append};
use protocol::ApiKey;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{FetchRequest, FetchResponse};
use records::legacy::{FIRST_EPOCH, convert_fetched};
use tokio::time::{Instant, sleep, sleep_until};
use types::LeaderEpoch;

use super::Copier;
use super::track::{FetcherId, Track};
use crate::defects::REPAIR;
use crate::error::refuse;
use crate::requests::{self, Asked};
use crate::{Error, Result, Source};

const WAIT_MS: i32 = 500;
const RESPONSE_BYTES_MAX: u64 = 8 << 20;
/// From this version on, a fetch names topics by id, so it cannot get the records of a new topic with the same name.
const VERSION_WITH_IDS: i16 = 13;
const IDLE_INTERVAL: Duration = Duration::from_millis(20);

pub struct Fetcher {
    pub(super) copier: Rc<Copier>,
    id: FetcherId,
    /// Both with connections of their own, on which no other request waits behind a fetch or an append.
    pub(super) source: Cluster,
    own: Cluster,
}

#[derive(Clone, Copy)]
struct Wanted {
    generation: u64,
    source_id: Uuid,
    fetch_offset: i64,
}

/// A command, with the generation of its track.
type Pending = (u64, Append);

impl Fetcher {
    pub fn new(copier: Rc<Copier>, source: &Source, id: FetcherId) -> Fetcher {
        let source = source.cluster().with_own_connections();
        let own = copier.mirror.destination.admin.cluster.with_own_connections();
        Fetcher { copier, id, source, own }
    }

    /// Returns when it has no partition.
    pub async fn run(self) -> FetcherId {
        let mut appends = BTreeMap::new();
        let mut round = 0;
        while self.copier.tracks.borrow().values().any(|track| self.is_own(track)) {
            self.align().await;
            let wanted = self.select(|track| {
                let fetch_offset = track.cursor?.fetch_offset;
                Some(Wanted {
                    generation: track.generation,
                    source_id: track.topic.entry.source_id,
                    fetch_offset,
                })
            });
            if wanted.is_empty() {
                appends.clear();
                sleep(IDLE_INTERVAL).await;
                continue;
            }
            round += 1;
            let (fetched, ()) =
                tokio::join!(self.fetch(&wanted, round), self.append(std::mem::take(&mut appends)));
            appends = self.take(&wanted, fetched);
        }
        self.id
    }

    fn is_own(&self, track: &Track) -> bool {
        track.fetcher() == Some(self.id)
    }

    pub(super) fn select<T>(&self, value: impl Fn(&Track) -> Option<T>) -> Asked<T> {
        let tracks = self.copier.tracks.borrow();
        let ready = tracks.iter().filter(|(_, track)| self.is_own(track) && track.is_ready());
        ready.filter_map(|(name, track)| Some((name.clone(), (track.leader?.epoch, value(track)?)))).collect()
    }

    pub(super) async fn source_connection(&self) -> Result<Connection> {
        self.source.node(self.id.0).await.map_err(Error::Source)
    }

    pub(super) async fn own_connection(&self) -> Result<Connection> {
        Ok(self.own.node(NodeId(self.copier.mirror.plan().node)).await?)
    }

    async fn fetch(&self, wanted: &Asked<Wanted>, round: usize) -> Result<FetchResponse> {
        let settings = &self.copier.mirror.settings;
        let mut rows: Vec<_> = wanted.iter().collect();
        // A full response has only the first partitions, so they take turns.
        rows.rotate_left(round.wrapping_mul(7919) % wanted.len());
        let partition = |(name, (epoch, wanted)): &(&TopicPartition, &(i32, Wanted))| FetchPartition {
            partition: name.partition,
            current_leader_epoch: *epoch,
            fetch_offset: wanted.fetch_offset,
            partition_max_bytes: settings.fetch_bytes_max,
            ..Default::default()
        };
        let topics = rows.chunk_by(|left, right| left.0.topic == right.0.topic).map(|rows| FetchTopic {
            topic: (*rows[0].0.topic).into(),
            topic_id: rows[0].1.1.source_id,
            partitions: rows.iter().map(partition).collect(),
        });
        let bytes_max = RESPONSE_BYTES_MAX.max(settings.fetch_bytes_max as u64);
        let request = FetchRequest {
            max_wait_ms: WAIT_MS,
            min_bytes: 1,
            max_bytes: settings
                .bytes_per_second_max
                .map_or(bytes_max, |rate| bytes_max.min(rate / 4 / u64::from(settings.fetcher_count)))
                as i32,
            topics: topics.collect(),
            ..Default::default()
        };
        sleep_until(self.copier.throttled_until.get()).await;
        let connection = self.source_connection().await?;
        let has_ids = wanted.values().all(|(_, wanted)| !wanted.source_id.is_zero());
        let version = connection.version(ApiKey::Fetch).map_err(Error::Source)?;
        let version = if has_ids { version } else { version.min(VERSION_WITH_IDS - 1) };
        let response = connection.call_version(&request, version).await.map_err(Error::Source)?;
        client::Error::check(response.error_code, None).map_err(Error::Source)?;
        Ok(response)
    }

    /// Moves the cursors past the fetched batches, and returns the commands that append them.
    fn take(
        &self,
        wanted: &Asked<Wanted>,
        fetched: Result<FetchResponse>,
    ) -> BTreeMap<TopicPartition, Pending> {
        let mut appends = BTreeMap::new();
        let response = match fetched {
            Ok(response) => response,
            Err(error) => {
                for (name, (_, wanted)) in wanted {
                    self.copier.update(name, wanted.generation, |_| Err(error.clone()));
                }
                return appends;
            }
        };
        let names: BTreeMap<Uuid, _> =
            wanted.iter().map(|(name, (_, wanted))| (wanted.source_id, &name.topic)).collect();
        for topic in response.responses {
            let by_id = names.get(&topic.topic_id).filter(|_| topic.topic.is_empty());
            let topic_name = by_id.map_or_else(|| topic.topic.as_str().into(), |name| (*name).clone());
            for data in topic.partitions {
                let name = TopicPartition { topic: topic_name.clone(), partition: data.partition_index };
                let Some((_, wanted)) = wanted.get(&name) else { continue };
                self.copier.update(&name, wanted.generation, |track| {
                    appends.extend(advance(track, &data)?.map(|append| (name.clone(), append)));
                    Ok(())
                });
            }
        }
        self.throttle(appends.values().map(|(_, append)| append.command.len()).sum());
        appends
    }

    fn throttle(&self, bytes: usize) {
        let Some(rate) = self.copier.mirror.settings.bytes_per_second_max else { return };
        let until = &self.copier.throttled_until;
        until.set(until.get().max(Instant::now()) + Duration::from_secs_f64(bytes as f64 / rate as f64));
    }

    async fn append(&self, appends: BTreeMap<TopicPartition, Pending>) {
        if appends.is_empty() {
            return;
        }
        let asked =
            appends.iter().map(|(name, (_, append))| (name.clone(), (-1, append.command.clone()))).collect();
        let results = match self.own_connection().await {
            Ok(connection) => requests::run_commands(&connection, &asked).await,
            Err(error) => {
                requests::complete(&asked, Err(client::Error::Disconnected(error.to_string().into())))
            }
        };
        for (name, result) in results {
            let (generation, append) = &appends[&name];
            self.copier.update(&name, *generation, |track| {
                let written = result?;
                if written.position != append.expected {
                    // Another process has written, or the broker has not learned of its new epoch yet.
                    track.restart();
                    return Ok(());
                }
                track.log_start_offset = append.log_start_offset.min(written.high_watermark);
                track.on_committed(written.position.end_offset);
                track.on_success();
                let skipped = &append.skipped;
                if !skipped.is_empty() {
                    let mirror = &self.copier.mirror.name;
                    tracing::warn!(
                        "mirror {mirror}: the source deleted the offsets {} to {} of {name} before they were copied",
                        skipped.start,
                        skipped.end - 1
                    );
                }
                Ok(())
            });
        }
    }
}

/// Returns `None` if there is nothing to write.
fn advance(track: &mut Track, data: &PartitionData) -> Result<Option<Pending>> {
    client::Error::check(data.error_code, None).map_err(Error::Source)?;
    let Some(cursor) = track.cursor else { return Ok(None) };
    track.on_source_end(data.high_watermark);
    let fetched = Fetched {
        batches: convert_fetched(
            data.records.bytes().unwrap_or_default(),
            LeaderEpoch(cursor.position.epoch).max(FIRST_EPOCH),
        ),
        log_start_offset: data.log_start_offset,
        high_watermark: data.high_watermark,
    };
    let append = match plan_append(cursor, track.log_start_offset, &fetched) {
        Ok(Some(append)) => append,
        Ok(None) => {
            track.on_success();
            return Ok(None);
        }
        Err(error) => refuse!("the source has sent a damaged batch: {error}"),
    };
    if track.missed.revives_discarded(&fetched) {
        refuse!(
            "the source has reached the leader epochs of a drill whose records are still in tiered storage. {REPAIR}"
        );
    }
    track.source_epoch = track.source_epoch.max(append.expected.epoch);
    track.note_missed(&append, data.high_watermark);
    if !track.is_ready() {
        track.restart();
        return Ok(None);
    }
    track.cursor = Some(append.next_cursor());
    Ok(Some((track.generation, append)))
}
