//! kafka-streams-application-reset: moves the offsets of a stopped Streams application and deletes its internal
//! topics. The offsets are committed first, so a run that fails halfway can be repeated.

mod members;
mod offsets;
mod options;
mod topics;

use std::collections::BTreeSet;
use std::process::ExitCode;

use client::{ClientKind, Cluster, ConsumerConfig, OffsetReset, Properties};

use self::options::Reset;
use crate::ToolExit;
use crate::admin::Admin;
use crate::connecting::{self, block_on};
use crate::consumer_groups::java_error;
use crate::default_broker::DEFAULT_SERVER;
use crate::options::Parsed;
use crate::output::say;

pub use options::COMMAND_LINE;

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let outcome = Reset::read(parsed).and_then(|reset| {
        let (cluster, without_offset) = cluster(parsed)?;
        block_on(async {
            let admin = crate::admin::connect_to(cluster, "describeConsumerGroups").await?;
            execute(&admin, &reset, without_offset).await
        })
    });
    outcome.map_err(|stop| match stop {
        ToolExit::Error(message) => ToolExit::Error(format!("ERROR: {message}")),
        other => other,
    })
}

async fn execute(admin: &Admin, reset: &Reset<'_>, without_offset: OffsetReset) -> Result<(), ToolExit> {
    let all = admin.metadata(None).await.map_err(|error| java_error(&error))?.topics;
    let existing: BTreeSet<String> = all
        .into_iter()
        .filter(|topic| !topic.is_internal)
        .filter_map(|topic| Some(topic.name?.to_string()))
        .collect();
    let mut internal = topics::select(reset, &existing)?;
    topics::spare_others(admin, reset, &mut internal).await?;
    members::require_none(admin, reset).await?;
    if reset.is_dry_run {
        say!("----Dry run displays the actions which will be performed when running Streams Reset Tool----");
    }
    let has_found_all = offsets::reset(admin, reset, &existing, without_offset).await?;
    topics::delete(admin, reset, &internal).await?;
    if has_found_all { Ok(()) } else { Err(ToolExit::Code(1)) }
}

/// The cluster, and the `auto.offset.reset` from which --shift-by counts in a partition without a committed offset.
fn cluster(parsed: &Parsed) -> Result<(Cluster, OffsetReset), ToolExit> {
    let deprecated = parsed.value("config-file")?;
    if deprecated.is_some() {
        say!(
            "Option --config-file has been deprecated and will be removed in a future version. Use --command-config instead."
        );
    }
    let file = deprecated.or(parsed.value("command-config")?);
    let mut properties = connecting::command_config(file)?;
    let of_consumer = Properties::from_iter(properties.remove_entry("auto.offset.reset"));
    connecting::check(ClientKind::Admin, &properties)?;
    let servers = parsed.value("bootstrap-server")?.map(String::from);
    let servers = servers.or_else(|| connecting::configured_servers(file));
    properties.insert("bootstrap.servers".to_owned(), servers.unwrap_or_else(|| DEFAULT_SERVER.to_owned()));
    let without_offset = ConsumerConfig::from_properties(&of_consumer)?.offset_reset;
    Ok((connecting::admin_cluster(&properties)?, without_offset))
}
