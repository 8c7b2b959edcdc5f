//! All short forms.

use super::{Form, form};

pub const FORMS: &[Form] = &[
    form("topics", "list", "topics-command", &["--list"])
        .about("Lists the topics, on a terminal with their sizes.", &["exclude-internal", "table", "json"]),
    form("topics", "create", "topics-command", &["--create", "--topic", "{}"])
        .for_name("TOPIC...")
        .about("Creates topics.", &["partitions", "replication-factor", "config", "if-not-exists"]),
    form("topics", "describe", "topics-command", &["--describe", "--topic", "{}"]).for_name("[TOPIC]...").about(
        "Shows the partitions, sizes and configs of topics. Without a name: all topics.",
        &["configs", "under-replicated-partitions", "unavailable-partitions", "table", "json"],
    ),
    form("topics", "delete", "topics-command", &["--delete", "--topic", "{}"])
        .for_name("TOPIC...")
        .about("Deletes topics. TOPIC may be a regular expression, such as 'test-.*': a terminal then asks first.", &["if-exists"]),
    form("topics", "empty", "topics-trim", &["--empty", "--topic", "{}"])
        .for_name("TOPIC...")
        .about("Deletes all records of topics. Their configs stay, and their offsets go on.", &["partition", "dry-run"]),
    form("topics", "trim", "topics-trim", &["--trim", "--topic", "{}"])
        .for_name("TOPIC")
        .about("Deletes the records before a time or an offset.", &["before", "offset", "partition", "dry-run"]),
    form("topics", "alter", "topics-alter", &["--alter", "--topic", "{}"]).for_name("TOPIC...").about(
        "Changes the configs or the replication factor of topics, or adds partitions.",
        &["config", "delete-config", "partitions", "replica-assignment", "replication-factor", "dry-run", "cancel", "no-wait",
          "timeout", "throttle", "disk-max-percent", "json", "if-exists"],
    ),
    form("topics", "verify", "damage", &["--verify", "--topic", "{}"]).for_name("[TOPIC]").about(
        "Lets the brokers read their replicas from the disks, and repair what is damaged. Exits with 1 if damage remains.",
        &["broker", "partition", "json"],
    ),
    form("topics", "discard-damaged", "damage", &["--discard-damaged", "--topic", "{}"]).for_name("TOPIC").about(
        "Gives up the damaged records of which no replica has an intact copy, so that consumers can go on.",
        &["partition", "offsets", "json"],
    ),
    form("produce", "", "produce", &["--topic", "{}"]).for_name("TOPIC").about(
        "Writes records: one for each line, JSON value, row of CSV or record of a dump. If the topic has a schema, they are encoded with it.",
        &["value", "file", "format", "delimiter", "encoding", "key", "key-field", "key-separator", "tombstone", "header",
          "header-line", "columns", "null", "decimal-separator", "date-order",
          "time-zone", "epoch-unit", "keep-partitions", "timestamps", "from-topic", "skip", "allow-rounding",
          "partition", "subject", "message", "raw", "json", "schema-registry-url", "command-property"],
    ),
    form("consume", "", "consume", &["--topic", "{}"]).for_name("[TOPIC]...").about(
        "Prints, searches or counts the records of topics up to their ends, decoded with their schemas. Only with --group does it commit offsets.",
        &["pattern", "follow", "group", "last", "max", "since", "until", "partition", "offset", "filter", "search", "search-key",
          "search-value", "search-header", "field", "match", "count", "group-by", "bucket", "keys", "headers", "raw", "json", "format",
          "key-format", "value-format", "encoding", "value-schema", "value-subject", "value-message", "key-schema",
          "key-subject", "key-message", "schema-registry-url", "command-property"],
    ),
    form("groups", "list", "groups-list", &["--list"])
        .about("Lists the groups, on a terminal with their states and lags.", &["group-type", "consumer", "table", "json"]),
    form("groups", "describe", "groups-command", &["--describe", "--all-partitions", "--group", "{}"])
        .for_name("[GROUP]...")
        .about(
            "Shows the offsets and the lag of a group. Without a name: all groups.",
            &["members", "state", "verbose", "table", "json"],
        ),
    form("groups", "reset", "groups-command", &["--reset-offsets", "--group", "{}"])
        .for_name("GROUP")
        .about(
            "Shows new offsets for a group without members, and commits them with --execute.",
            &["topic", "all-topics", "to-earliest", "to-latest", "to-offset", "to-datetime", "by-duration", "shift-by", "from-file",
              "execute", "export", "table"],
        ),
    form("groups", "delete", "groups-command", &["--delete", "--group", "{}"])
        .for_name("GROUP...")
        .about("Deletes groups with their offsets.", &[]),
    form("groups", "delete-offsets", "groups-command", &["--delete-offsets", "--group", "{}"])
        .for_name("GROUP")
        .about("Makes a group forget its offsets in a topic that it no longer reads.", &["topic"]),
    form("dead-letters", "setup", "dead-letters", &["--setup", "--topic", "{}"]).for_name("[TOPIC]").about(
        "Gives a share group a dead letter queue (DLQ), by default the topic dlq.GROUP, which it creates.",
        &["group", "upgrade-feature", "dry-run", "json"],
    ),
    form("dead-letters", "list", "dead-letters", &["--list", "--topic", "{}"]).for_name("[TOPIC]").about(
        "Lists the records in a dead letter queue (DLQ), and says which ones retention has deleted.",
        &["group", "open", "newest", "limit", "after", "json"],
    ),
    form("dead-letters", "show", "dead-letters", &["--show", "--topic", "{}"])
        .for_name("[TOPIC]")
        .about(
            "Shows a dead letter with its original record, decoded with its schema.",
            &["letter", "group", "raw", "json", "schema-registry-url"],
        ),
    form("dead-letters", "resend", "dead-letters", &["--resend", "--topic", "{}"]).for_name("[TOPIC]").about(
        "Writes the originals to their topics again. Skips the letters that were resent before.",
        &["letter", "all", "group", "to-topic", "dry-run", "json"],
    ),
    form("tiered-storage", "status", "tiered-storage", &["--status", "--topic", "{}"]).for_name("[TOPIC]").about(
        "Shows the local and remote sizes and the upload lag of tiered topics. With a name: also its partitions.",
        &["json"],
    ),
    form("tiered-storage", "verify", "tiered-storage", &["--verify", "--topic", "{}"]).for_name("[TOPIC]").about(
        "Checks the object store against the list of remote segments, and changes nothing. Exits with 1 if it finds an error.",
        &["config", "url", "override", "deep", "json"],
    ),
    form("tiered-storage", "clean", "tiered-storage", &["--clean", "--topic", "{}"]).for_name("[TOPIC]").about(
        "Lists the objects that deleted topics of this cluster have left in the store. With --execute: deletes them.",
        &["config", "url", "override", "execute", "confirm-deleted", "json"],
    ),
    form("mirror", "create", "mirror", &["--create", "--mirror", "{}"]).for_name("NAME").about(
        "Checks another cluster, and starts to copy it with the same offsets.",
        &["source", "source-config", "topics", "groups", "throttle", "config", "dry-run", "json"],
    ),
    form("mirror", "status", "mirror", &["--status", "--mirror", "{}"]).for_name("[NAME]").about(
        "Shows the state, the lag and the problems of mirrored topics.",
        &["topic", "json"],
    ),
    form("mirror", "alter", "mirror", &["--alter", "--mirror", "{}"]).for_name("NAME").about(
        "Changes the patterns, the throttle or the credentials of a mirror.",
        &["source", "source-config", "topics", "groups", "throttle", "config", "delete-config"],
    ),
    form("mirror", "pause", "mirror", &["--pause", "--mirror", "{}"]).for_name("NAME").about(
        "Stops copying for now. The topics still refuse producers.",
        &["topic"],
    ),
    form("mirror", "resume", "mirror", &["--resume", "--mirror", "{}"]).for_name("NAME").about(
        "Copies again after a pause.",
        &["topic"],
    ),
    form("mirror", "verify", "mirror", &["--verify", "--mirror", "{}"]).for_name("NAME").about(
        "Compares the records of both clusters. Exits with 1 if they differ.",
        &["topic", "source", "source-config", "json"],
    ),
    form("mirror", "freeze-acls", "mirror", &["--freeze-acls", "--mirror", "{}"]).for_name("NAME").about("Copies the ACLs a last time, so that the source can lock its clients out.", &[]),
    form("mirror", "promote", "mirror", &["--promote", "--mirror", "{}"]).for_name("NAME").about(
        "Opens the topics to producers when the source is quiet and nothing lags. Loses nothing.",
        &["topic", "all-topics", "skip-hidden-groups", "timeout", "json"],
    ),
    form("mirror", "failover", "mirror", &["--failover", "--mirror", "{}"]).for_name("NAME").about(
        "Opens the topics to producers at once. What is not copied is left behind, and a transaction can be torn.",
        &["topic", "all-topics", "timeout", "json"],
    ),
    form("mirror", "follow", "mirror", &["--follow", "--mirror", "{}"]).for_name("NAME").about(
        "Mirrors into topics that exist, such as those of the old primary. Lists what they would lose.",
        &["topic", "all-topics", "discard", "dry-run", "source", "source-config"],
    ),
    form("mirror", "delete", "mirror", &["--delete", "--mirror", "{}"]).for_name("NAME").about(
        "Deletes a mirror whose topics are stopped. The topics stay.",
        &[],
    ),
    form("broker", "list", "broker", &["--list"]).about("Lists the brokers with their states and loads.", &["json"]),
    form("broker", "add", "broker", &["--add", "--file", "{}"]).for_name("[FILE]").about(
        "Starts a new broker on this machine, and waits until it has its share of the replicas.",
        &["file", "id", "host", "port", "data", "rack", "config", "secrets", "ca-key", "no-start", "dry-run", "cancel", "no-wait",
          "timeout", "throttle", "disk-max-percent", "json"],
    ),
    form("broker", "remove", "broker", &["--remove", "--broker", "{}"]).for_name("ID...").about(
        "Moves all replicas off brokers, and takes them out of the cluster.",
        &["dry-run", "cancel", "no-wait", "timeout", "throttle", "disk-max-percent", "json"],
    ),
    form("broker", "maintenance", "broker", &["--maintenance", "--broker", "{}"]).for_name("ID").about(
        "Takes the leaderships from a broker, and returns when it is safe to stop.",
        &["until-restart", "end", "force", "dry-run", "no-wait", "timeout", "json"],
    ),
    form("broker", "replace", "broker", &["--replace", "--file", "{}"]).for_name("[FILE]").about(
        "Starts a node on this machine in place of a failed node or disk, and waits until it is in sync.",
        &["file", "id", "host", "port", "data", "rack", "config", "secrets", "ca-key", "no-start", "force", "dry-run", "no-wait",
          "timeout", "json"],
    ),
    form("cluster", "events", "cluster-events", &["--list"]).about(
        "Prints the recent events of all brokers: faults, rebalances, changes and deletions, with who and why.",
        &["search", "limit", "json"],
    ),
    form("cluster", "balance", "cluster-balance", &["--balance"]).about(
        "Evens out replicas, bytes and leaders. It also works with Apache Kafka.",
        &["status", "pin", "unpin", "dry-run", "cancel", "no-wait", "timeout", "throttle", "disk-max-percent", "json"],
    ),
    form("clients", "", "clients", &["--list"]).about(
        "Lists what each client has done in the last five minutes, on all brokers. A row with a * stands for many similar clients.",
        &["sort", "by", "limit", "all", "timeout", "json"],
    ),
    form("support-bundle", "", "support-bundle", &["--write", "--file", "{}"]).for_name("[FILE]").about(
        "Writes findings, events, versions, configs, topics, groups, clients, metrics and the quorum into a new JSON file, without secrets or records.",
        &["timeout", "json"],
    ),
    form("leaders", "elect", "leader-election", &["--election-type", "preferred", "--all-topic-partitions"])
        .about("Elects the preferred leader of every partition.", &[]),
    form("quorum", "describe", "metadata-quorum", &["describe", "--status"])
        .about("Shows the leader and the voters of the metadata quorum.", &["json"]),
    form("quorum", "replicas", "metadata-quorum", &["describe", "--replication"]).about(
        "Shows the log end offset and the lag of each replica of the metadata log.",
        &["human-readable", "json"],
    ),
    form("reassignments", "list", "reassign-partitions", &["--list"])
        .about("Lists the reassignments that are in progress.", &["json"]),
    form(
        "reassignments",
        "generate",
        "reassign-partitions",
        &["--generate", "--topics-to-move-json-file", "{}"],
    )
    .for_name("FILE")
    .about(
        "Proposes new replicas for the topics in FILE. Changes nothing.",
        &["broker-list", "disable-rack-aware"],
    ),
    form("reassignments", "execute", "reassign-partitions", &["--execute", "--reassignment-json-file", "{}"])
        .for_name("FILE")
        .about("Starts the reassignment that FILE describes.", &["throttle", "additional"]),
    form("reassignments", "verify", "reassign-partitions", &["--verify", "--reassignment-json-file", "{}"])
        .for_name("FILE")
        .about(
            "Shows the progress of a reassignment. Removes the throttles once it is complete.",
            &["preserve-throttles"],
        ),
    form("reassignments", "cancel", "reassign-partitions", &["--cancel", "--reassignment-json-file", "{}"])
        .for_name("FILE")
        .about("Cancels the reassignments in FILE that are still in progress.", &["preserve-throttles"]),
    form("users", "list", "scram-users", &["--list"])
        .about("Lists the users who authenticate with SCRAM.", &["json"]),
    form("users", "add", "scram-users", &["--add", "--user", "{}"]).for_name("USER").about(
        "Adds a user, or changes the password. Asks for the password, or reads it from standard input.",
        &["mechanism", "iterations"],
    ),
    form("users", "remove", "scram-users", &["--remove", "--user", "{}"])
        .for_name("USER...")
        .about("Removes users. Their ACLs remain.", &["mechanism"]),
    form("acls", "list", "acls-command", &["--list", "--principal", "{}"]).for_name("[USER]").about(
        "Lists the ACLs of a user. Without a name: all ACLs.",
        &["topic", "group", "cluster", "transactional-id", "resource-pattern-type", "table", "json"],
    ),
    form("acls", "mine", "acls-command", &["--mine"])
        .about("Shows what you may do. It needs no permission.", &["topic", "group", "json"]),
    form("acls", "allow", "acls-command", &["--add", "--allow-principal", "{}"]).for_name("USER").about(
        "Allows a user operations on resources. The default is all operations.",
        &[
            "producer",
            "consumer",
            "operation",
            "topic",
            "group",
            "cluster",
            "transactional-id",
            "resource-pattern-type",
            "allow-host",
        ],
    ),
    form("acls", "deny", "acls-command", &["--add", "--deny-principal", "{}"]).for_name("USER").about(
        "Denies a user operations on resources, even if other ACLs allow them.",
        &["operation", "topic", "group", "cluster", "transactional-id", "resource-pattern-type", "deny-host"],
    ),
    form("acls", "remove", "acls-remove", &["--remove", "--principal", "{}"]).for_name("USER").about(
        "Removes all ACLs of a user, or those that the flags select. Shows them and asks first.",
        &[
            "producer",
            "consumer",
            "operation",
            "topic",
            "group",
            "cluster",
            "transactional-id",
            "resource-pattern-type",
            "force",
        ],
    ),
    form("quotas", "list", "quotas", &["--list"]).about("Lists the quotas.", &["user", "client-id", "ip", "json"]),
    form("quotas", "set", "quotas", &["--set"])
        .about("Limits a user, a client id or an IP address. Its other quotas stay.", &["user", "client-id", "ip", "config"]),
    form("quotas", "delete", "quotas", &["--delete"])
        .about("Deletes the quotas of a user, a client id or an IP address.", &["user", "client-id", "ip", "key"]),
    form("schemas", "list", "schemas", &["--list"]).about("Lists the subjects with their latest versions.", &["json"]),
    form("schemas", "show", "schemas", &["--show", "--subject", "{}"]).for_name("SUBJECT")
        .about("Prints the latest schema of a subject.", &["schema-version", "json"]),
    form("schemas", "register", "schemas", &["--register", "--subject", "{}"]).for_name("SUBJECT")
        .about("Adds a schema to a subject, such as TOPIC-value.", &["file", "format", "reference", "json"]),
    form("schemas", "check", "schemas", &["--check", "--subject", "{}"]).for_name("SUBJECT")
        .about("Fails if the subject would refuse a schema. Changes nothing.", &["file", "format", "reference", "allow-new", "json"]),
    form("schemas", "delete", "schemas", &["--delete", "--subject", "{}"]).for_name("SUBJECT...")
        .about("Deletes subjects. Records with their schemas stay readable, unless you add --permanent.", &["schema-version", "permanent"]),
    form("schemas", "compatibility", "schemas", &["--compatibility", "--subject", "{}"]).for_name("[SUBJECT]")
        .about("Shows or sets the compatibility level of a subject, or the registry's default.", &["set", "unset", "global", "allow-new", "json"]),
    form("connectors", "list", "connectors", &["--list"]).about("Lists the connectors with their states.", &["json"]),
    form("connectors", "plugins", "connectors", &["--plugins"]).about("Lists the classes of connectors.", &["json"]),
    form("connectors", "check", "connectors", &["--check"]).about("Lists the connectors of a 0.5.0 worker that would stop after an upgrade, with the settings to add.", &["json"]),
    form("connectors", "describe", "connectors", &["--describe", "--connector", "{}"]).for_name("NAME")
        .about("Shows the state, the errors and the config of a connector.", &["json"]),
    form("connectors", "create", "connectors", &["--create", "--connector", "{}"]).for_name("NAME")
        .about("Creates a connector.", &["file", "config"]),
    form("connectors", "update", "connectors", &["--update", "--connector", "{}"]).for_name("NAME...")
        .about("Changes some keys of a config, or replaces it by a file.", &["file", "config", "delete-config"]),
    form("connectors", "pause", "connectors", &["--pause", "--connector", "{}"]).for_name("NAME...").about("Pauses connectors.", &[]),
    form("connectors", "resume", "connectors", &["--resume", "--connector", "{}"]).for_name("NAME...").about("Lets paused or stopped connectors run.", &[]),
    form("connectors", "stop", "connectors", &["--stop", "--connector", "{}"]).for_name("NAME...").about("Stops connectors and ends their tasks.", &[]),
    form("connectors", "restart", "connectors", &["--restart", "--connector", "{}"]).for_name("NAME...").about("Restarts connectors with their tasks.", &[]),
    form("connectors", "acknowledge", "connectors", &["--acknowledge", "--connector", "{}"]).for_name("NAME").about("Takes warnings out of the alerts until they get worse.", &["warning", "ongoing", "json"]),
    form("connectors", "delete", "connectors", &["--delete", "--connector", "{}"]).for_name("NAME...").about("Deletes connectors. Their offsets remain.", &[]),
    form("apply", "", "apply", &["--file", "{}"]).for_name("[FILE]...").about(
        "Makes topics, users, quotas, the configs of groups, ACLs, schemas and connectors match YAML or JSON files. FILE may be a directory, or - for standard input.",
        &["var-file", "var", "dry-run", "check", "create-only", "delete", "export", "upgrade-feature", "json", "schema-registry-url", "connect-url"],
    ),
    form("profiles", "list", "profiles", &["--list"]).about("Lists the profiles.", &["json"]),
    form("profiles", "show", "profiles", &["--show", "--name", "{}"]).for_name("NAME")
        .about("Shows a profile without its secrets.", &["json"]),
    form("profiles", "set", "profiles", &["--set", "--name", "{}"]).for_name("NAME").about(
        "Saves the addresses and the credentials of a cluster under a name, or changes them.",
        &["bootstrap-server", "schema-registry-url", "connect-url", "user", "mechanism", "share-login", "from-file", "config"],
    ),
    form("profiles", "delete", "profiles", &["--delete", "--name", "{}"]).for_name("NAME...").about("Deletes profiles.", &[]),
];
