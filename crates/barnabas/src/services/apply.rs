//! Creates the resources of `BARNABAS_APPLY_FILE` and `KAFKA_CREATE_TOPICS` when a broker is ready. A short-lived child
//! process does it with the node's own login, so that no file can cost the broker its memory or its life.

use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode, Stdio};

use anyhow::{Context, Result, ensure};
use client::Properties;
use rustix::process::{Signal, set_parent_process_death_signal};
use server::services::{NodeHandle, Stage};
use tools::apply::startup;

use crate::console::Links;

/// Only a node calls this command.
pub const COMMAND: &str = "node-apply";

pub fn when_ready(node: &NodeHandle, links: &Links) {
    let Some(variable) = startup::requested_by() else { return };
    if !node.config.roles.broker {
        return server::node::warn(&format!("{variable} has no effect on a node that is not a broker"));
    }
    let links = links.clone();
    node.at(Stage::Ready, move |node| {
        let report = move |error: anyhow::Error| tracing::error!("{variable} is not applied: {error:#}");
        let properties = properties(node, links);
        let work = move || properties.and_then(|properties| supervise(&properties)).unwrap_or_else(report);
        if let Err(error) = std::thread::Builder::new().name("apply".to_owned()).spawn(work) {
            report(error.into());
        }
    });
}

/// The node's password and certificate go only to its own services.
fn properties(node: &NodeHandle, links: Links) -> Result<Properties> {
    let mut all = node.own_login()?;
    let mut login = all.clone();
    login.retain(|key, _| key.starts_with("ssl."));
    let password = sasl::user_info(&all).ok();
    let mut registry = links.registry;
    // Only the node's own registry has this key.
    if let Some(needs_login) = registry.remove("schema.registry.caller.login") {
        if registry.get("schema.registry.url").is_some_and(|url| url.starts_with("https:")) {
            all.extend(login.iter().map(|(key, value)| (format!("schema.registry.{key}"), value.clone())));
        }
        if needs_login == "true"
            && let Some(password) = &password
        {
            all.insert("basic.auth.credentials.source".to_owned(), "USER_INFO".to_owned());
            all.insert("basic.auth.user.info".to_owned(), password.clone());
        }
    }
    all.extend(registry);
    if let Some(worker) = links.connect {
        login.insert("url".to_owned(), worker.url);
        // The worker has a login for readers only if its callers need one.
        login.extend(
            worker.reader_login.and(password).map(|password| ("basic.auth.user.info".to_owned(), password)),
        );
        all.extend(login.into_iter().map(|(key, value)| (format!("connect.{key}"), value)));
    }
    Ok(all)
}

fn supervise(properties: &Properties) -> Result<()> {
    let mut command = Command::new(super::process::own_program());
    command.arg0("barnabas").arg(COMMAND).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.spawn()?;
    // If this fails, the process has ended, and its output says why.
    let _ = serde_json::to_writer(child.stdin.take().context("no pipe")?, properties);
    for line in BufReader::new(child.stderr.take().context("no pipe")?).lines().map_while(Result::ok) {
        match line.starts_with(startup::CREATED) {
            true => tracing::info!("{line}"),
            false => tracing::warn!("{}", line.trim_start_matches("WARN ")),
        }
    }
    let status = child.wait()?;
    ensure!(status.success(), "its process has ended with {status}");
    Ok(())
}

pub fn run_child() -> ExitCode {
    let run = || {
        set_parent_process_death_signal(Some(Signal::KILL))?;
        let properties =
            serde_json::from_reader(std::io::stdin()).context("only a node runs this command")?;
        startup::run(properties).map_err(|stop| anyhow::Error::msg(stop.into_message()))
    };
    crate::node::exit_code(run())
}
