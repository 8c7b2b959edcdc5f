//! `barnabas clients`: lists what each client has recently done, on all brokers.

use std::collections::BTreeMap;
use std::process::ExitCode;

use cluster_jobs::clients::{ClientRow, Clients, Grouping, MEASURES, Selection, WINDOW_MINUTES};
use serde_json::{Value, json};

use crate::every_broker::EveryBroker;
use crate::live::size;
use crate::options::{CommandLine, Parsed, flag, integer, text};
use crate::output::{say, table};
use crate::{ToolExit, connecting};

const ROWS_SHOWN: usize = 20;
const NAME_COLUMNS: [&str; 4] = ["client_id", "user", "address", "software"];
const FIGURE_COLUMNS: [&str; 11] = [
    "open",
    "opened",
    "requests",
    "top_request",
    "in",
    "out",
    "producer_ids",
    "throttled",
    "failed_logins",
    "errors",
    "top_error",
];

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "clients",
    about: "Lists what each client has done in the last five minutes, on all brokers.",
    options: &[
        flag("list", "Lists the clients."),
        text(
            "sort",
            "figure",
            "connections, new-connections, requests, bytes-in, bytes-out, producer-ids, throttled, failed-logins or errors. \
             Without it, the list begins with the first client of each.",
        ),
        text("by", "name", "Adds the clients up by user, client-id, software or address."),
        integer("limit", "count", "The most rows (default: 20, and all with --json)."),
        flag("all", "Lists every client, also those that a row with a * would stand for."),
        text("timeout", "duration", "How long the brokers have to respond (default: 10s).")
            .default_value("10s"),
        flag("json", "Prints JSON."),
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &["--sort producer-ids", "--by address --sort connections", "--all --json"],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let selection = Selection {
        keeps_crowds: parsed.has("all"),
        grouping: choice(parsed, "by", &Grouping::NAMES)?
            .and_then(|index| Grouping::from_name(Grouping::NAMES[index])),
        measure: choice(parsed, "sort", &MEASURES)?,
    };
    let is_unlimited = parsed.has("all") || parsed.has("json");
    let limit = parsed.number("limit")?.unwrap_or(if is_unlimited { usize::MAX } else { ROWS_SHOWN });
    let mut clients = connecting::block_on(async { Ok(read(&EveryBroker::find(parsed).await?).await) })?;
    let mut rows = clients.rows(selection);
    for (broker, reason) in &clients.missing {
        eprintln!("WARN The clients of broker {broker} are missing: {reason}");
    }
    // A broker that answers lists at least this command.
    let total = rows.len();
    if total == 0 {
        return Err(ToolExit::error("No broker has reported its clients."));
    }
    rows.truncate(limit);
    if parsed.has("json") {
        say!(
            "{:#}",
            json!({ "window_minutes": WINDOW_MINUTES, "clients": rows, "missing": clients.missing })
        );
    } else {
        print(&rows, total);
    }
    Ok(())
}

pub async fn read(brokers: &EveryBroker) -> Clients {
    let mut clients = Clients::default();
    let responses =
        brokers.ask(|connection, _, _| Box::pin(async move { connection.call(&Clients::request()).await }));
    for (broker, response) in responses.await {
        clients.add(broker, response);
    }
    clients
}

/// The index of the option's value among the `choices`.
fn choice(parsed: &Parsed, option: &str, choices: &[&str]) -> Result<Option<usize>, ToolExit> {
    let Some(value) = parsed.value(option)? else { return Ok(None) };
    match choices.iter().position(|choice| *choice == value) {
        None => Err(ToolExit::error(format!("--{option} must be one of: {}", choices.join(", ")))),
        index => Ok(index),
    }
}

fn print(rows: &[ClientRow], total: usize) {
    let cells = Vec::from_iter(rows.iter().map(cells));
    // The table is wide, so it leaves out the columns that say nothing.
    let says_something = |column: &&str| cells.iter().any(|row| !row[column].is_null() && row[column] != "*");
    let columns = Vec::from_iter(NAME_COLUMNS.into_iter().chain(FIGURE_COLUMNS).filter(says_something));
    table(&columns, cells, false);
    say!(
        "\nOPEN counts the connections that are open now. The other figures cover the last {WINDOW_MINUTES} minutes."
    );
    if rows.len() < total {
        say!("These are {} of {total} rows. For the others, add --sort, --by or --all.", rows.len());
    }
}

fn cells(row: &ClientRow) -> Value {
    let name = |name: &str| (!name.is_empty()).then(|| name.to_owned());
    let count = |count: u64| (count > 0).then_some(count);
    let bytes = |bytes: u64| count(bytes).map(|bytes| size(bytes.try_into().unwrap_or(i64::MAX)));
    json!({
        "client_id": name(&row.client_id),
        "user": name(&row.user),
        "address": name(&row.address),
        "software": name(&row.software),
        "open": count(row.connections),
        "opened": count(row.new_connections),
        "requests": count(row.requests),
        "top_request": with_share(row.top_request.as_deref(), &row.requests_by_api, row.requests),
        "in": bytes(row.bytes_in),
        "out": bytes(row.bytes_out),
        "producer_ids": count(row.producer_ids),
        "throttled": count(row.throttled_ms).map(|ms| format!("{:.1} s", ms as f64 / 1000.0)),
        "failed_logins": count(row.failed_logins),
        "errors": count(row.errors),
        "top_error": with_share(row.top_error.as_deref(), &row.errors_by_name, row.errors),
    })
}

fn with_share(name: Option<&str>, counts: &BTreeMap<String, u64>, total: u64) -> Option<String> {
    let name = name?;
    // "100%" beside an error would read as if all requests had failed.
    if counts.len() == 1 {
        return Some(name.to_owned());
    }
    Some(format!("{name} {:.0}%", 100.0 * *counts.get(name)? as f64 / total as f64))
}
