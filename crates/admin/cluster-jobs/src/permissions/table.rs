//! The permissions that each job needs, with the commands and the HTTP routes that do it.

use super::Resource::{self, Cluster, Group, Topic, TransactionalId};

/// An operation, as `barnabas acls allow` spells it, on a kind of resource.
pub type Need = (&'static str, Resource);
type Patterns = &'static [&'static str];

/// Stands for Create where a client asks the broker to create a missing topic.
pub const AUTO_CREATE: Need = ("", Topic);
pub const PRODUCE: &[Need] = &[("Write", Topic), AUTO_CREATE];

/// A command is a tool with arguments that it has, or lacks after `!`, and all rows that match it apply. A route is a
/// method and the start of a path below the cluster, and the longest match applies.
/// A kind of resource that no such row names needs Describe.
#[rustfmt::skip]
pub const JOBS: &[(&[Need], Patterns, Patterns)] = &[
    (&[], &["topics", "groups", "consumer-groups", "share-groups", "streams-groups", "get-offsets", "log-dirs", "acls",
            "scram-users", "reassign-partitions", "transactions", "metadata-quorum describe", "tiered-storage",
            "topics-command", "groups-list", "groups-command", "acls-command"], &["GET"]),
    (PRODUCE, &["produce", "console-producer"], &["POST topics/*"]),
    (&[("Read", Topic), ("Read", Group)],
        &["consume", "consumer-groups --execute", "share-groups --execute", "streams-groups --execute",
          "groups-command --execute",
          "transactions find-hanging", "transactions describe-producers", "transactions --start-offset"],
        &["GET topics/*/records", "GET transactions/hanging", "POST groups/*/reset", "POST queues"]),
    (&[("Read", Topic), ("Read", Group), AUTO_CREATE], &["console-consumer", "console-share-consumer"], &["* consumers"]),
    (&[("Create", Topic)], &["topics --create", "topics-command --create"], &["POST topics"]),
    (&[("Alter", Topic)], &["topics --alter", "topics-alter --partitions"], &["PATCH topics/*"]),
    (&[("Delete", Topic)], &["topics --delete", "topics-command --delete", "topics-trim", "delete-records"],
        &["DELETE topics/*", "POST topics/*/empty"]),
    (&[("Describe", Topic), ("DescribeConfigs", Topic), ("DescribeConfigs", Group), ("DescribeConfigs", Cluster)],
        &["topics --describe", "configs --describe", "mirror --status", "client-metrics !--alter !--delete",
          "topics-command --describe", "quotas !--set"],
        &["GET topics/*/configs", "POST topics/*/clone", "GET brokers/*/configs", "GET broker-configs", "GET quotas",
          "GET mirrors"]),
    (&[("Describe", Topic), ("AlterConfigs", Topic), ("AlterConfigs", Group), ("AlterConfigs", Cluster)],
        &["configs --alter !SCRAM-SHA-256 !SCRAM-SHA-512", "client-metrics --alter", "client-metrics --delete",
          "topics-alter --config", "topics-alter --delete-config", "reassign-partitions --throttle", "quotas !--list"],
        &["* topics/*/configs", "* brokers/*/configs", "* broker-configs", "PATCH quotas"]),
    (&[("Delete", Group), ("Read", Topic)],
        &["consumer-groups --delete", "consumer-groups --delete-offsets", "share-groups --delete",
          "share-groups --delete-offsets", "streams-groups --delete", "streams-groups --delete-offsets",
          "groups-command --delete", "groups-command --delete-offsets"],
        &["DELETE groups/*"]),
    (&[("Describe", Cluster)], &["configs --describe users", "configs --describe --user"], &[]),
    (&[("Alter", Cluster)],
        &["acls --add", "acls-command --add", "acls --remove", "acls-remove", "scram-users --add", "scram-users --remove",
          "configs SCRAM-SHA-256", "configs SCRAM-SHA-512", "features !describe", "cluster unregister",
          "cluster unregister-controller", "metadata-quorum !describe",
          "leader-election", "reassign-partitions --execute", "reassign-partitions --cancel", "transactions abort"],
        &["POST acls", "DELETE acls", "POST users", "PUT users", "DELETE users", "POST elect-leaders",
          "POST reassignments/cancel"]),
    (&[("Alter", Cluster), ("AlterConfigs", Cluster), ("Describe", Topic), ("AlterConfigs", Topic)], &[], &["POST reassignments"]),
    (&[("Describe", Cluster), ("AlterConfigs", Cluster), ("Describe", Topic), ("AlterConfigs", Topic)],
        &["reassign-partitions --verify", "reassign-partitions --cancel"], &["PUT reassignments/throttle"]),
    (&[("Describe", Cluster), ("DescribeConfigs", Cluster)],
        &["broker", "cluster-balance"], &["GET balancer", "POST balancer/plan", "POST reassignments/plan"]),
    (&[("Alter", Cluster), ("AlterConfigs", Cluster)],
        &["broker --add", "broker --remove", "broker --maintenance", "broker --replace", "cluster-balance !--status !--dry-run",
          "topics-alter --replication-factor", "mirror !--status !--verify !--promote !--failover !--follow"],
        &["* balancer"]),
    (&[("Write", TransactionalId)], &["transactions forceTerminateTransaction"], &["POST transactions/abort"]),
    (&[("Read", Topic), ("Alter", Cluster)], &[], &["POST transactions/hanging/abort"]),
    (&[("Read", Topic), ("DescribeConfigs", Group)], &["dead-letters"], &["GET queues/*/dead-letters"]),
    (&[("AlterConfigs", Group)], &["dead-letters --setup"], &[]),
    (&[("Read", Topic), ("Write", Topic), ("DescribeConfigs", Group), ("Write", TransactionalId)],
        &["dead-letters --resend"], &["POST queues/*/dead-letters"]),
];
