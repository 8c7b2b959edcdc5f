//! kafka-transactions: shows transactions and producers, and ends transactions that hold up consumers.

mod coordinators;
mod hanging;
mod partitions;

use std::process::ExitCode;

use crate::ToolExit;
use crate::admin::{Admin, connect_to};
use crate::argparse::{ArgumentLine, Arguments, value};
use crate::connecting::block_on;
use crate::metadata_quorum::print_tabbed;
use crate::subcommands::{self, CONFIG, SERVER, Subcommand};

const PROGRAM: &str = "kafka-transactions";

pub const COMMANDS: &[Subcommand] = &[
    Subcommand {
        name: "list",
        line: &ArgumentLine {
            program: PROGRAM,
            about: "Lists transactional ids with their states.",
            arguments: &[
                SERVER,
                CONFIG,
                value("--duration-filter", "MS", "Only transactions that began more than this long ago."),
                value("--transactional-id-pattern", "PATTERN", "A regular expression for the whole id."),
            ],
            examples: &["--bootstrap-server localhost:9092 list --duration-filter 60000"],
        },
        run: coordinators::list,
    },
    Subcommand {
        name: "describe",
        line: &ArgumentLine {
            program: PROGRAM,
            about: "Shows the state and the partitions of a transactional id.",
            arguments: &[
                SERVER,
                CONFIG,
                value("--transactional-id", "ID", "The transactional id.").required(),
            ],
            examples: &["--bootstrap-server localhost:9092 describe --transactional-id payments-1"],
        },
        run: coordinators::describe,
    },
    Subcommand {
        name: "describe-producers",
        line: &ArgumentLine {
            program: PROGRAM,
            about: "Shows the active producers of a partition.",
            arguments: &[
                SERVER,
                CONFIG,
                value("--broker-id", "BROKER_ID", "The broker to ask. Default: the partition's leader."),
                value("--topic", "TOPIC", "The topic.").required(),
                value("--partition", "PARTITION", "The partition.").required(),
            ],
            examples: &["--bootstrap-server localhost:9092 describe-producers --topic events --partition 0"],
        },
        run: partitions::describe_producers,
    },
    Subcommand {
        name: "abort",
        line: &ArgumentLine {
            program: PROGRAM,
            about: "Aborts a hanging transaction.",
            arguments: &[
                SERVER,
                CONFIG,
                value("--topic", "TOPIC", "The topic.").required(),
                value("--partition", "PARTITION", "The partition.").required(),
                value("--start-offset", "START_OFFSET", "First offset of the transaction."),
                value(
                    "--producer-id",
                    "PRODUCER_ID",
                    "The transaction's producer, if --start-offset is not given.",
                ),
                value("--producer-epoch", "PRODUCER_EPOCH", "The producer's epoch."),
                value("--coordinator-epoch", "COORDINATOR_EPOCH", "The coordinator's epoch."),
            ],
            examples: &[
                "--bootstrap-server localhost:9092 abort --topic events --partition 0 --start-offset 42",
            ],
        },
        run: partitions::abort,
    },
    Subcommand {
        name: "find-hanging",
        line: &ArgumentLine {
            program: PROGRAM,
            about: "Finds hanging transactions: open for too long and unknown to all coordinators.",
            arguments: &[
                SERVER,
                CONFIG,
                value("--broker-id", "BROKER_ID", "Searches the replicas on this broker."),
                value(
                    "--max-transaction-timeout",
                    "MINUTES",
                    "Minimum age of a hanging transaction. Default: 15.",
                ),
                value("--topic", "TOPIC", "Searches this topic."),
                value("--partition", "PARTITION", "Searches only this partition of the topic."),
            ],
            examples: &["--bootstrap-server localhost:9092 find-hanging --broker-id 1"],
        },
        run: hanging::find,
    },
    Subcommand {
        name: "forceTerminateTransaction",
        line: &ArgumentLine {
            program: PROGRAM,
            about: "Aborts the open transaction of a transactional id, and fences its producer.",
            arguments: &[
                SERVER,
                CONFIG,
                value("--transactionalId", "ID", "The transactional id.").required(),
            ],
            examples: &[
                "--bootstrap-server localhost:9092 forceTerminateTransaction --transactionalId payments-1",
            ],
        },
        run: coordinators::force_terminate,
    },
];

pub fn main(arguments: Vec<String>) -> ExitCode {
    subcommands::main(PROGRAM, COMMANDS, arguments)
}

fn with_admin(
    arguments: &Arguments,
    call: &str,
    command: impl AsyncFnOnce(&Admin) -> Result<(), ToolExit>,
) -> Result<(), ToolExit> {
    let cluster = subcommands::cluster(arguments)?;
    block_on(async { command(&connect_to(cluster, call).await?).await })
}

/// Builds the same error message as Kafka's tool, but without its advice to turn on Java's debug logging.
fn failed(action: &str, reason: client::Error) -> ToolExit {
    crate::own_command::note_denial(&reason);
    ToolExit::error(format!("Failed to {action}: {}.", reason.to_string().trim_end_matches('.')))
}

fn print_table<const N: usize>(head: [&str; N], rows: impl IntoIterator<Item = [String; N]>) {
    let rows = std::iter::once(head.map(str::to_owned)).chain(rows);
    print_tabbed(&rows.map(Vec::from).collect::<Vec<_>>());
}

/// Formats a number for a table cell. A negative number stands for a missing value.
fn or_none(number: i64) -> String {
    if number < 0 { "None".to_owned() } else { number.to_string() }
}
