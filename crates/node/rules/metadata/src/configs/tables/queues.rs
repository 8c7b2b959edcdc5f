//! The configs of dead letters, under the names of Kafka 4.4 (KIP-1191), of delays and of the order of keys. Kafka 4.3
//! lacks them, so DescribeConfigs lists them only where they are set.

use crate::configs::definition::*;

pub(crate) static GROUP: &[Definition] = &[
    string("errors.deadletterqueue.topic.name", Text("")).internal().doc(
        "Topic of a share group's dead letter queue (DLQ), which gets each record that the group gives up on. Needs share.version 2.",
    ),
    boolean("errors.deadletterqueue.copy.record.enable", Text("false"))
        .internal()
        .doc("Whether a record in the DLQ has the key and the value of its original, if they fit."),
    long("barnabas.share.retry.delay.ms", Text("0")).at_least(0).internal().doc(
        "How long a released record waits before its second delivery. The time doubles with each delivery.",
    ),
    long("barnabas.share.retry.delay.max.ms", Text("900000"))
        .at_least(0)
        .internal()
        .doc("The time up to which barnabas.share.retry.delay.ms doubles."),
    boolean("barnabas.share.delivery.times.enable", Text("false"))
        .internal()
        .doc("Whether the headers barnabas.deliver.at and barnabas.deliver.after delay a record. The broker \
              then reads every record of the group's topics."),
    boolean("barnabas.share.key.order.enable", Text("false")).internal().doc(
        "Whether a record is delivered only when all earlier records of its key in the partition are finished.",
    ),
];

pub(crate) static TOPIC: &[Definition] = &[boolean("errors.deadletterqueue.group.enable", Text("false"))
    .internal()
    .doc("Whether share groups may use this topic as a dead letter queue (DLQ).")];

pub(crate) static BROKER: &[Definition] = &[
    boolean("errors.deadletterqueue.auto.create.topics.enable", Text("false")).cluster_wide().internal().doc(
        "Whether the broker creates the topic of a share group's dead letter queue (DLQ) if it is missing.",
    ),
    string("errors.deadletterqueue.topic.name.prefix", Text("dlq."))
        .cluster_wide()
        .internal()
        .doc("The required prefix of the name of a dead letter queue (DLQ) topic."),
];
