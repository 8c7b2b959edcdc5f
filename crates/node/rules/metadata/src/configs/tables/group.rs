//! Configs of a group.
//! Each row has the type, name, default, allowed values, importance, update mode and description.

use crate::configs::definition::*;

pub(crate) static ROWS: &[Definition] = &[
    int("consumer.assignment.interval.ms", Text("1000"))
        .at_least(0)
        .doc("Minimum time between two new assignments of a consumer group."),
    int("consumer.heartbeat.interval.ms", Text("5000"))
        .at_least(1)
        .doc("How often members of a consumer group must send heartbeats."),
    int("consumer.session.timeout.ms", Text("45000"))
        .at_least(1)
        .doc("Time without heartbeats after which a member of a consumer group is removed."),
    int("share.assignment.interval.ms", Text("1000"))
        .at_least(0)
        .doc("Minimum time between two new assignments of a share group."),
    string("share.auto.offset.reset", Text("latest")).auto_offset_reset().doc(
        "Where a share group begins in a topic to which it subscribes: latest, earliest, or by_duration \
              with an ISO 8601 duration, such as by_duration:PT1H.",
    ),
    int("share.delivery.count.limit", Text("5"))
        .at_least(2)
        .doc("How often a record is delivered before the group gives up on it. While this is unset and there is no dead \
              letter queue, the group retries for ever."),
    int("share.heartbeat.interval.ms", Text("5000"))
        .at_least(1)
        .doc("How often members of a share group must send heartbeats."),
    string("share.isolation.level", Text("read_uncommitted"))
        .one_of(&["read_committed", "read_uncommitted"])
        .doc("Whether a share group sees records of open and aborted transactions. While this is unset, it does not."),
    int("share.partition.max.record.locks", Text("2000")).at_least(100).doc(
        "How many records a partition's deliveries may run ahead of its oldest unfinished record. Delayed \
              records do not count.",
    ),
    int("share.record.lock.duration.ms", Text("30000"))
        .at_least(1000)
        .doc("How long a delivered record stays locked to its member."),
    boolean("share.renew.acknowledge.enable", Text("true"))
        .doc("Allow members to lengthen the lock of a record."),
    int("share.session.timeout.ms", Text("45000"))
        .at_least(1)
        .doc("Time without heartbeats after which a member of a share group is removed."),
    int("streams.assignment.interval.ms", Text("1000"))
        .at_least(0)
        .doc("Minimum time between two new assignments of a streams group."),
    int("streams.heartbeat.interval.ms", Text("5000"))
        .at_least(1)
        .doc("How often members of a streams group must send heartbeats."),
    int("streams.initial.rebalance.delay.ms", Text("3000"))
        .at_least(0)
        .doc("Time the first rebalance of a streams group waits for more members."),
    int("streams.num.standby.replicas", Text("0")).at_least(0).doc("Standby copies of each stateful task."),
    int("streams.session.timeout.ms", Text("45000"))
        .at_least(1)
        .doc("Time without heartbeats after which a member of a streams group is removed."),
];
