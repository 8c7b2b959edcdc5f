//! `barnabas cluster balance`: balances the cluster now, shows the balancer's state, or pins topics.

use std::process::ExitCode;

use cluster_jobs::Job;
use serde_json::json;

use super::session::Session;
use super::{
    CANCEL, DISK_MAX_PERCENT, DRY_RUN, JSON, NO_WAIT, THROTTLE, TIMEOUT, follow, refuse_options, view,
};
use crate::ToolExit;
use crate::connecting::block_on;
use crate::options::{CommandLine, Parsed, flag, text};
use crate::output::say;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "cluster",
    about: "Balances the cluster.",
    options: &[
        flag("balance", "Balances the cluster."),
        flag("status", "Shows the jobs, their progress and the running moves."),
        text("pin", "topic", "Keeps the balancer from moving a topic. Can be repeated."),
        text("unpin", "topic", "Lets the balancer move a topic that was placed by hand. Can be repeated."),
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
        "balance --dry-run",
        "balance",
        "balance --status",
        "balance --unpin orders",
        "balance --bootstrap-server kafka-1:9092 --throttle 20MiB",
    ],
};

const RUN_OPTIONS: [&str; 5] = ["dry-run", "cancel", "no-wait", "throttle", "disk-max-percent"];

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, |parsed| block_on(run(parsed)))
}

async fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let action = ["status", "pin", "unpin"].into_iter().find(|action| parsed.has(action));
    if let Some(action) = action {
        let others = ["pin", "unpin"].into_iter().filter(|other| *other != action).chain(RUN_OPTIONS);
        refuse_options(parsed, &Vec::from_iter(others), &format!("with --{action}"))?;
    }
    let mut session = Session::open(parsed).await?;
    let Some(action) = action else { return follow::run(&mut session, &Job::Balance).await };
    let snapshot = session.snapshot().await?;
    if action != "status" {
        let topics = parsed.values(action);
        cluster_jobs::set_pinned(&session.cluster, &snapshot, &topics, action == "pin").await?;
        let text = if action == "pin" { "Pinned" } else { "Unpinned" };
        session.print("done", json!({ action: topics }), &format!("{text} {}.", topics.join(", ")));
    } else if parsed.has("json") {
        say!("{:#}", json!(snapshot.status()));
    } else {
        view::print_status(&snapshot.status());
    }
    Ok(())
}
