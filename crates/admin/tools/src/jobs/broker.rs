//! The command line of `barnabas broker`.

use std::process::ExitCode;

use cluster_jobs::Job;
use serde_json::json;

use super::session::Session;
use super::{
    CANCEL, DISK_MAX_PERCENT, DRY_RUN, JSON, NO_WAIT, THROTTLE, TIMEOUT, follow, join, maintenance,
    refuse_options, view,
};
use crate::ToolExit;
use crate::connecting::block_on;
use crate::options::{CommandLine, Parsed, flag, text};
use crate::output::say;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "broker",
    about: "Lists, adds, removes and replaces brokers, and prepares them for a stop.",
    options: &[
        flag("list", "Lists the brokers."),
        flag("add", "Adds this machine as a broker."),
        flag("remove", "Removes brokers."),
        flag("maintenance", "Prepares a broker for a stop."),
        flag("replace", "Replaces a failed node or disk."),
        text("broker", "id", "With --remove or --maintenance: the broker."),
        flag("until-restart", "With --maintenance: ends by itself when the broker has restarted."),
        flag("end", "With --maintenance: ends the maintenance, as --cancel does."),
        flag("force", "With --maintenance or --replace: accepts the harm that the command names."),
        text("file", "file", "With --add or --replace: the node's properties. Written if it does not exist."),
        text("id", "id", "With --add or --replace: the node.id. A new broker gets the next one by default."),
        text(
            "host",
            "name",
            "With --add or --replace: the name that clients use (default: this machine's address).",
        ),
        text(
            "port",
            "port",
            "With --add or --replace: the port for clients (default: as on the other brokers).",
        ),
        text("data", "dir,…", "With --add or --replace: the log directories (default: broker-ID)."),
        text("rack", "name", "With --add or --replace: the broker.rack."),
        text("config", "key=value", "With --add or --replace: a further setting. Can be repeated."),
        text(
            "secrets",
            "file",
            "With --add or --replace: takes the passwords from another node's properties.",
        ),
        text(
            "ca-key",
            "file",
            "With --add or --replace: the ca.key of barnabas secure, to issue a certificate.",
        ),
        flag("no-start", "With --add or --replace: only writes and formats, for a node that systemd starts."),
        DRY_RUN,
        CANCEL,
        NO_WAIT,
        TIMEOUT,
        THROTTLE,
        DISK_MAX_PERCENT,
        JSON,
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[
        "list",
        "add --bootstrap-server kafka-1:9092 --data /data/barnabas",
        "add broker.properties --bootstrap-server kafka-1:9092",
        "add --command-config admin.properties --host kafka-4 --secrets node-1.properties --ca-key ca.key",
        "remove 4 5 --dry-run",
        "remove 4 5",
        "remove 4 --cancel",
        "maintenance 2 --until-restart && systemctl restart barnabas",
        "maintenance 2 --end",
        "replace server.properties --bootstrap-server kafka-1:9092",
        "replace --id 3 --bootstrap-server kafka-1:9092",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, |parsed| block_on(run(parsed)))
}

async fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    const VERBS: [&str; 5] = ["list", "add", "remove", "maintenance", "replace"];
    let verbs = Vec::from_iter(VERBS.into_iter().filter(|verb| parsed.has(verb)));
    let [verb] = verbs[..] else {
        return Err(ToolExit::error(format!("Choose one of: {}.", VERBS.join(", "))));
    };
    let unsuitable: &[&str] = match verb {
        "list" => &["dry-run", "cancel", "no-wait", "throttle", "disk-max-percent"],
        "maintenance" => &["throttle", "disk-max-percent"],
        "replace" => &["cancel", "throttle", "disk-max-percent"],
        _ => &[],
    };
    refuse_options(parsed, unsuitable, &format!("with barnabas broker {verb}"))?;
    if parsed.has("end") {
        refuse_options(parsed, &["until-restart", "dry-run", "no-wait"], "with --end")?;
    }
    let mut brokers = Vec::new();
    for text in parsed.values("broker").into_iter().flat_map(|list| list.split(',')) {
        brokers.push(node_id(text)?);
    }
    brokers.sort_unstable();
    brokers.dedup();
    if verb == "maintenance" && brokers.len() != 1 {
        return Err(ToolExit::error("Name one broker. Only one may be in maintenance at a time."));
    }
    let mut session = Session::open(parsed).await?;
    match verb {
        "add" => join::add(&mut session).await,
        "replace" => join::replace(&mut session).await,
        "remove" => follow::run(&mut session, &Job::Remove { brokers }).await,
        "maintenance" => maintenance::run(&mut session, brokers[0]).await,
        _ => {
            let brokers = session.snapshot().await?.status().brokers;
            if parsed.has("json") {
                say!("{:#}", json!(brokers));
            } else {
                view::print_brokers(&brokers);
            }
            Ok(())
        }
    }
}

pub fn node_id(text: &str) -> Result<i32, ToolExit> {
    let id = text.trim().parse().ok().filter(|id| (0..i32::MAX).contains(id));
    id.ok_or_else(|| {
        ToolExit::error(format!("'{text}' is not a node id. To see the ids: barnabas broker list"))
    })
}
