//! The consuming logic of a simulated group consumer: fetches from its current positions and advances them past the
//! records received. Only these positions are committed.

use std::collections::BTreeMap;

use protocol::ErrorCode;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::{ApiKey, Str};
use types::TopicIdPartition;

use super::fetch_checks::{self, FetchContext};
use super::offsets::NamedPartition;
use crate::commands::ClientContext;

/// The positions of a consumer in its partitions.
#[derive(Default)]
pub struct Consuming {
    positions: BTreeMap<NamedPartition, Position>,
}

#[derive(Clone, Copy)]
struct Position {
    offset: i64,
    /// The number of power losses that had occurred when the log was last known to reach this offset.
    power_losses: u64,
}

/// The value of `Position::power_losses` for a position taken from a committed offset, when it is not known whether the
/// log reaches that offset.
const UNKNOWN: u64 = u64::MAX;

/// The partitions of one fetch.
pub type Fetching = BTreeMap<TopicIdPartition, (NamedPartition, FetchContext)>;

impl Consuming {
    pub fn clear(&mut self) {
        self.positions.clear();
    }

    pub fn len(&self) -> usize {
        self.positions.len()
    }

    /// Sets the position in partition `of` to its committed offset, or to 0 if there is none.
    pub fn continue_from(&mut self, of: NamedPartition, committed: i64) {
        self.positions.insert(of, Position { offset: committed.max(0), power_losses: UNKNOWN });
    }

    pub fn positions(&self) -> Vec<(NamedPartition, i64)> {
        self.positions.iter().map(|(of, at)| (of.clone(), at.offset)).collect()
    }

    /// Builds a fetch for the partitions that the connected node leads.
    pub fn fetch(&self, api: &mut ClientContext<'_>) -> (i16, FetchRequest, Fetching) {
        // Version 13 is the first with topic ids.
        let version = api.version(ApiKey::Fetch, 13, i16::MAX);
        let (mut topics, mut context) = (Vec::<FetchTopic>::new(), Fetching::new());
        for ((name, partition), Position { offset, power_losses }) in &self.positions {
            let Some(topic) = api.model.topics.iter().find(|topic| *topic.name == **name) else { continue };
            let id = TopicIdPartition { topic_id: topic.id, partition: *partition };
            // Skip partitions that the connected node does not lead. The client has only one connection, which goes to
            // the group coordinator.
            if !api.model.is_led_by(&id, api.machine) {
                continue;
            }
            let data = FetchPartition {
                partition: *partition,
                fetch_offset: *offset,
                current_leader_epoch: -1,
                last_fetched_epoch: -1,
                log_start_offset: -1,
                partition_max_bytes: 5000,
                ..Default::default()
            };
            match topics.iter_mut().find(|other| other.topic_id == id.topic_id) {
                Some(topic) => topic.partitions.push(data),
                None => topics.push(FetchTopic {
                    topic: Str::default(),
                    topic_id: id.topic_id,
                    partitions: vec![data],
                }),
            }
            let context_of = FetchContext {
                offset: *offset,
                sent_at: api.now,
                floor: api.model.log(id).visible_end,
                high_watermark_before: 0,
                min_bytes_is_one: true,
                power_losses: *power_losses,
                epoch: fetch_checks::epoch_of(api, id),
            };
            context.insert(id, ((name.clone(), *partition), context_of));
        }
        let request = FetchRequest {
            replica_id: -1,
            max_wait_ms: [0, 50, 400][api.random.below(3) as usize],
            min_bytes: 1,
            max_bytes: 1 << 20,
            session_epoch: -1,
            topics,
            ..Default::default()
        };
        (version, request, context)
    }

    /// Checks a fetch response, and advances the consumer's positions past the returned records.
    pub fn on_fetched(
        &mut self,
        api: &mut ClientContext<'_>,
        group: &str,
        response: &FetchResponse,
        context: &Fetching,
    ) {
        api.count_error(ApiKey::Fetch, response.error_code);
        for topic in &response.responses {
            for data in &topic.partitions {
                let id = TopicIdPartition { topic_id: topic.topic_id, partition: data.partition_index };
                api.count_error(ApiKey::Fetch, data.error_code);
                let Some((of, context)) = context.get(&id) else { continue };
                match ErrorCode::from(data.error_code) {
                    ErrorCode::None => {
                        let next = fetch_checks::check(api, id, context, data);
                        let place = (group.to_owned(), of.0.clone(), of.1);
                        let found = api.model.delivered_offsets.delivered(&place, context.offset, next);
                        api.model.violations.extend(found);
                        let power_losses = api.model.power_losses;
                        self.positions.insert(of.clone(), Position { offset: next, power_losses });
                    }
                    ErrorCode::OffsetOutOfRange => {
                        fetch_checks::out_of_range(api, id, context);
                        self.continue_from(of.clone(), 0);
                    }
                    code @ (ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId) => {
                        fetch_checks::unknown_topic(api, id, code);
                    }
                    _ => {}
                }
            }
        }
    }
}
