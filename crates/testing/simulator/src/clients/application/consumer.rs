//! ConsumerGroupHeartbeat (KIP-848), with subscriptions by name and by regular expression.

use std::collections::BTreeSet;

use platform::Random;
use protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use protocol::{ApiKey, Str};

use super::heartbeat::{Answer, Heartbeat};
use super::instance::{Instance, sometimes};
use super::{GROUP, indexes, inputs, of_topic};
use crate::clients::member::REBALANCE_MS;
use crate::commands::ClientContext;
use crate::model::Model;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Subscription {
    /// The member names all input topics.
    Names,
    /// The member names one input topic, and a topic that the administrator deletes and creates again.
    Partial,
    /// A regular expression matches the input topics, and all topics that are deleted and created again.
    Pattern,
}

impl Subscription {
    pub fn draw(random: &mut Random) -> Subscription {
        use Subscription::{Names, Partial, Pattern};
        [Names, Names, Partial, Pattern, Pattern][random.below(5) as usize]
    }

    /// The topic names and the regular expression. An empty value removes the one that was sent before.
    fn fields(self, model: &Model) -> (Vec<Str>, Str) {
        let names: Vec<&str> = inputs(model).map(|topic| &*topic.name).collect();
        match self {
            Subscription::Names => (names.into_iter().map(Str::from).collect(), Str::default()),
            Subscription::Partial => (vec![names[0].into(), "again-0".into()], Str::default()),
            Subscription::Pattern => (Vec::new(), format!(r"{}|again-\d+", names.join("|")).into()),
        }
    }
}

impl Instance {
    pub fn consumer_heartbeat(
        &mut self,
        api: &mut ClientContext<'_>,
        heartbeat: Heartbeat,
    ) -> ConsumerGroupHeartbeatRequest {
        let before = self.subscription;
        if sometimes(api, 25) {
            self.subscription = Subscription::draw(api.random);
        } else if api.model.faults_ended && before == Subscription::Partial {
            // At the end, every input topic needs a reader.
            self.subscription = Subscription::Names;
        }
        let has_subscription = heartbeat.has_all_fields || self.subscription != before;
        let (names, pattern) = has_subscription.then(|| self.subscription.fields(api.model)).unzip();
        let topic_ids: BTreeSet<_> = self.member.used.iter().map(|id| id.topic_id).collect();
        let used = |topic_id| TopicPartitions { topic_id, partitions: indexes(&self.member.used, topic_id) };
        let assignor = [None, Some("uniform"), Some("range")][api.random.below(3) as usize];
        ConsumerGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: self.member_id.clone(),
            member_epoch: heartbeat.epoch,
            instance_id: self.instance_id.clone(),
            rack_id: None,
            rebalance_timeout_ms: if heartbeat.has_all_fields { REBALANCE_MS } else { -1 },
            subscribed_topic_names: names,
            subscribed_topic_regex: pattern,
            server_assignor: assignor.filter(|_| heartbeat.epoch == 0).map(Str::from),
            topic_partitions: heartbeat.has_partitions.then(|| topic_ids.into_iter().map(used).collect()),
        }
    }

    pub fn on_consumer_heartbeat(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &ConsumerGroupHeartbeatResponse,
        sent_at: u64,
    ) {
        let assigned = response.assignment.as_ref().map(|assignment| {
            let topics = assignment.topic_partitions.iter();
            topics.flat_map(|topic| of_topic(topic.topic_id, topic.partitions.clone())).collect()
        });
        let (error_code, epoch) = (response.error_code, response.member_epoch);
        self.on_heartbeat(
            api,
            Answer { api_key: ApiKey::ConsumerGroupHeartbeat, error_code, epoch, assigned },
            sent_at,
        );
    }
}
