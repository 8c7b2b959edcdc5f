//! Passes requests to the coordinators of this node. A request goes to the shard that owns the coordinator's partition
//! of an internal topic.

use actor::call::Call;
use actor::message::Part;
use protocol::{ErrorCode, Request, Response};
use types::TopicIdPartition;

use super::Broker;
use crate::cluster::{InternalTopic, shard_of};
use crate::runtime::{Answer, Turn};

/// A call that has been split into several coordinator requests, along with the response into which their replies are
/// merged.
pub(crate) struct CoordinatorRequests {
    topic: InternalTopic,
    pub response: Response,
    parts: Vec<(TopicIdPartition, Request)>,
}

impl CoordinatorRequests {
    pub fn new(topic: InternalTopic, response: Response) -> CoordinatorRequests {
        CoordinatorRequests { topic, response, parts: Vec::new() }
    }

    /// Returns the internal topic partition for a group id or transactional id. Fails if this node is not the
    /// coordinator for that id.
    pub fn partition_of(&self, broker: &Broker, key: &str) -> Result<TopicIdPartition, ErrorCode> {
        let is_led_here = |id: &TopicIdPartition| {
            broker.cluster.leader_of(id).is_some_and(|(leader, _)| leader == broker.cluster.node.node_id)
        };
        self.topic.partition_of(&broker.cluster, key).filter(is_led_here).ok_or(ErrorCode::NotCoordinator)
    }

    pub fn push(&mut self, partition: TopicIdPartition, request: Request) {
        self.parts.push((partition, request));
    }

    /// Queues a copy of the request for each partition of the internal topic that this node leads, and thus for each of
    /// its coordinators.
    pub fn push_for_all(&mut self, broker: &Broker, request: &Request) {
        let Some(topic) = broker.cluster.topic_by_name(self.topic.name()) else { return };
        let led = topic.partitions().filter(|(_, state)| state.leader == broker.cluster.node.node_id.0);
        self.parts.extend(led.map(|(index, _)| (topic.partition(index), request.clone())));
    }

    /// Sends the queued requests to their coordinators. `call` is answered once all of them have replied.
    pub fn send(self, broker: &mut Broker, turn: &mut Turn, call: Call) -> Answer {
        let Some(context) = broker.requests.context(&call) else { return Answer::Close };
        if self.parts.is_empty() {
            return super::finished(broker, turn, &call, 1, self.response);
        }
        if broker.replication.has_isolated()
            && self.parts.iter().any(|(id, _)| broker.turns_away_from_coordinator(turn, &call, id))
        {
            return Answer::Close;
        }
        let id = broker.requests.begin_gather(turn, call, self.response, self.parts.len());
        for (partition, request) in self.parts {
            let (context, request) = (context.clone(), Box::new(request));
            let part = match self.topic {
                InternalTopic::ConsumerOffsets => Part::Group { partition, context, request },
                InternalTopic::TransactionState => Part::Transaction { partition, context, request },
                InternalTopic::ShareGroupState => Part::ShareState { partition, context, request },
            };
            broker.send_part(turn, shard_of(&partition, broker.cluster.node.shards), id, part);
        }
        Answer::Later
    }
}
