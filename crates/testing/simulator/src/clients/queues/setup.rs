//! The requests that set the queue up. The group is configured before its topic exists, so that every node that knows
//! the topic knows the configs.

use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::{CreateTopicsRequest, IncrementalAlterConfigsRequest};

use crate::commands::ClientContext;
use crate::invariants::queues::{
    DEAD_LETTER_TOPIC, DISABLED_LETTER_TOPIC, DRILL_TOPIC, GROUP, PARTITIONS, SMALL_LETTER_BYTES_MAX,
    SMALL_LETTER_TOPIC, TOPIC,
};

const OF_GROUP: i8 = 32;

pub fn configure_group(api: &mut ClientContext<'_>) {
    let delay_ms = api.model.queues.retry_delay_ms;
    let configs = [
        ("share.auto.offset.reset", "earliest"),
        (
            "share.isolation.level",
            if api.model.queues.has_transactions { "read_committed" } else { "read_uncommitted" },
        ),
        ("errors.deadletterqueue.topic.name", DEAD_LETTER_TOPIC),
        ("errors.deadletterqueue.copy.record.enable", "true"),
        ("barnabas.share.delivery.times.enable", "true"),
        ("barnabas.share.key.order.enable", &api.model.queues.orders_keys.to_string()),
        ("barnabas.share.retry.delay.ms", &delay_ms.to_string()),
        ("barnabas.share.retry.delay.max.ms", &delay_ms.max(1).to_string()),
    ]
    .map(|(name, value)| AlterableConfig {
        name: name.into(),
        config_operation: 0,
        value: Some(value.into()),
    });
    let resource = AlterConfigsResource {
        resource_type: OF_GROUP,
        resource_name: GROUP.into(),
        configs: configs.into(),
    };
    api.send(1, IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false });
}

/// Creates the two internal topics, or the queue's own five.
pub fn create_topics(api: &mut ClientContext<'_>, are_internal: bool) {
    let mut topic = |name: &str, num_partitions: i32, own: (&'static str, &str)| {
        let mut configs = vec![
            own,
            ("retention.ms", "-1"),
            ("message.timestamp.after.max.ms", "86400000"),
            ("internal.segment.bytes", if api.random.one_in(3) { "1000000" } else { "8000" }),
        ];
        let bytes_max = SMALL_LETTER_BYTES_MAX.to_string();
        if name == SMALL_LETTER_TOPIC {
            configs.push(("max.message.bytes", &bytes_max));
        }
        configs.extend((!api.model.is_lossless).then_some(("flush.messages", "1")));
        let mut configs = Vec::from_iter(configs.into_iter().map(|(name, value)| (name, value.to_owned())));
        if name == TOPIC && api.model.tiered.is_used {
            crate::tiered::setup::tier(&mut configs, 1024 + api.random.below(2000), api.random);
        }
        let config = |(name, value): (&str, String)| CreatableTopicConfig {
            name: name.into(),
            value: Some(value.into()),
        };
        CreatableTopic {
            name: name.into(),
            num_partitions,
            replication_factor: api.model.nodes.min(3) as i16,
            configs: configs.into_iter().map(config).collect(),
            ..Default::default()
        }
    };
    let topics = match are_internal {
        true => vec![
            topic("__consumer_offsets", 3, ("cleanup.policy", "compact")),
            topic("__share_group_state", 3, ("cleanup.policy", "delete")),
        ],
        false => vec![
            topic(DEAD_LETTER_TOPIC, 1, ("errors.deadletterqueue.group.enable", "true")),
            topic(DISABLED_LETTER_TOPIC, 1, ("errors.deadletterqueue.group.enable", "false")),
            topic(SMALL_LETTER_TOPIC, 1, ("errors.deadletterqueue.group.enable", "true")),
            topic(DRILL_TOPIC, 1, ("cleanup.policy", "delete")),
            topic(TOPIC, PARTITIONS, ("cleanup.policy", "delete")),
        ],
    };
    api.send(7, CreateTopicsRequest { topics, timeout_ms: 1000, validate_only: false });
}
