//! The command line of kafka-acls, and the combinations of options that it refuses.

use crate::ToolExit;
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, joined, text};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "acls",
    about: "This tool helps to manage acls on kafka.",
    options: &joined::<{ SHARED.len() + OWN.len() }>(OWN, SHARED),
    examples: &[
        "--bootstrap-server localhost:9092 --add --allow-principal User:alice --producer --topic orders",
        "--bootstrap-server localhost:9092 --add --allow-principal User:bob --consumer --topic orders --group billing",
        "--bootstrap-server localhost:9092 --list --topic orders --resource-pattern-type match",
        "--bootstrap-server localhost:9092 --remove --allow-principal User:alice --producer --topic orders",
    ],
};

const OWN: &[OptionDefinition] = &[
    flag("add", "Adds ACLs."),
    flag("remove", "Removes ACLs. Without a principal: all ACLs of the resources."),
    flag("list", "Lists the ACLs of the given resources, or all."),
    text("allow-principal", "User:name", "Who is allowed. User:* is every user."),
    text("deny-principal", "User:name", "Who is denied, even if another ACL allows the operation."),
    text("allow-host", "address", "The IP address from which --allow-principal is allowed (default: *)."),
    text("deny-host", "address", "The IP address from which --deny-principal is denied (default: *)."),
    text("principal", "User:name", "With --list: only the ACLs of this principal.").optional(),
    text("resource-pattern-type", "type", PATTERN_TYPES).default_value("LITERAL"),
    text("operation", "name", OPERATIONS).default_value("All"),
    flag("json", "Prints the list as JSON."),
];

pub const PATTERN_TYPES: &str = "literal, or prefixed if the names are prefixes. To list and to remove also any, or \
    match for every ACL that applies to the name.";

pub const OPERATIONS: &str = "All, Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs, \
    ClusterAction, IdempotentWrite, CreateTokens, DescribeTokens or TwoPhaseCommit.";

/// The options that `barnabas acls remove` has too.
pub const SHARED: &[OptionDefinition] = &[
    text("topic", "name", "A topic. * is every topic."),
    text("group", "name", "A group. * is every group."),
    flag("cluster", "The cluster."),
    text("transactional-id", "id", "A transactional id. * is every id."),
    text("delegation-token", "id", "A delegation token. * is every token."),
    text("user-principal", "User:name", "A user, for CreateTokens and DescribeTokens."),
    flag("producer", "Write, Describe and Create on topics; Write and Describe on transactional ids."),
    flag("consumer", "Read and Describe on topics; Read on groups."),
    flag("idempotent", "With --producer: also IdempotentWrite on the cluster."),
    flag("force", "Does not ask before it removes ACLs."),
    text("bootstrap-server", "host:port,…", "The brokers to connect to."),
    text("bootstrap-controller", "host:port,…", "The controllers to connect to, instead of brokers."),
    text("command-config", "file", "Properties of the client.").optional(),
];

pub fn check(parsed: &Parsed) -> Result<(), ToolExit> {
    let has = |name| parsed.has(name);
    let refuse_if = |is_wrong: bool, text: &str| if is_wrong { Err(ToolExit::usage(text)) } else { Ok(()) };
    let (server, controller) = (has("bootstrap-server"), has("bootstrap-controller"));
    refuse_if(
        server && controller,
        "Only one of --bootstrap-server or --bootstrap-controller must be specified",
    )?;
    refuse_if(
        !server && !controller,
        "One of --bootstrap-server or --bootstrap-controller must be specified",
    )?;
    let actions = ["add", "remove", "list"].into_iter().filter(|action| has(action)).count();
    refuse_if(actions != 1, "Command must include exactly one action: --list, --add, --remove. ")?;
    let of_changes = ["producer", "consumer", "allow-host", "allow-principal", "deny-host", "deny-principal"];
    parsed.check_invalid("list", &of_changes)?;
    parsed.check_invalid("json", &["add", "remove"])?;
    for role in ["producer", "consumer"] {
        parsed.check_invalid(role, &["operation", "deny-principal", "deny-host"])?;
    }
    refuse_if(has("principal") && !has("list"), "The --principal option is only available if --list is set")?;
    refuse_if(has("producer") && !has("topic"), "With --producer you must specify a --topic")?;
    refuse_if(
        has("idempotent") && !has("producer"),
        "The --idempotent option is only available if --producer is set",
    )?;
    let has_stray_resource = !has("producer") && (has("cluster") || has("transactional-id"));
    refuse_if(
        has("consumer") && (!has("topic") || !has("group") || has_stray_resource),
        "With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should be specified.",
    )
}
