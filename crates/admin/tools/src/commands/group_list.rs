//! `barnabas groups list`: the groups of all kinds, with their states and lags. It takes all options of kafka-groups.

use std::collections::{BTreeSet, HashMap};
use std::process::ExitCode;
use std::time::Duration;

use client::{Admin, Cluster, Error, GroupFilter, GroupListing, NodeId, Str, attempt};
use cluster_view::lag::{self, GroupLag};
use cluster_view::layout::Layout;
use cluster_view::{TIMEOUT, offsets};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::{TABLE, prints_table};
use crate::connecting::block_on;
use crate::groups::{self, OPTIONS};
use crate::options::{CommandLine, Parsed, joined};
use crate::output::table;
use crate::{ToolExit, consumer_groups, tool_exit};

/// By default, a dead broker is fenced after 9 s. Its groups then get other coordinators.
const FAILOVER_TIME: Duration = Duration::from_secs(15);
const RETRY_BACKOFF: Duration = Duration::from_millis(500);

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "groups",
    about: "Lists the groups.",
    options: &joined::<{ OPTIONS.len() + 1 }>(OPTIONS, &[TABLE]),
    examples: &["list"],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    // A mistake shows before the connection.
    drop(groups::filter(parsed)?);
    block_on(async {
        let admin = crate::admin::connect(parsed, "listGroups").await?;
        let (layout, listed) = listed(&admin, parsed).await?;
        if !prints_table(parsed) {
            groups::show(&listed);
        } else if !listed.is_empty() {
            table(
                &["group", "type", "protocol", "state", "lag"],
                rows(&admin, &layout, &listed).await,
                false,
            );
        } else if layout.group_omission.is_none() {
            eprintln!("There is no group to list, or ACLs hide them.");
        }
        Ok(())
    })
}

pub async fn json(admin: &Admin, parsed: &Parsed) -> Result<Value, ToolExit> {
    let (layout, listed) = listed(admin, parsed).await?;
    Ok(rows(admin, &layout, &listed).await.into())
}

async fn listed(admin: &Admin, parsed: &Parsed) -> Result<(Layout, Vec<GroupListing>), ToolExit> {
    let (layout, mut listed) = reachable(&admin.cluster).await?;
    listed.retain(groups::filter(parsed)?);
    Ok((layout, listed))
}

/// The groups whose coordinators respond, sorted by id. If others may exist, the command says so and ends with 1.
pub async fn reachable(cluster: &Cluster) -> Result<(Layout, Vec<GroupListing>), Error> {
    let deadline = Instant::now() + FAILOVER_TIME;
    let mut layout = Layout::read(cluster).await?;
    while layout.group_omission.is_some() && Instant::now() < deadline {
        sleep(RETRY_BACKOFF).await;
        layout = Layout::read(cluster).await?;
    }
    if let Some(omission) = &layout.group_omission {
        eprintln!("{omission} See: barnabas cluster status");
        tool_exit::note_failure();
    }
    // The layout lacks the names of the types and protocols.
    let mut listed = Vec::new();
    for broker in BTreeSet::from_iter(layout.groups.iter().map(|group| group.coordinator)) {
        listed.extend(
            attempt::list_groups(&cluster.node(NodeId(broker)).await?, &GroupFilter::default()).await?,
        );
    }
    listed.sort_by(|a, b| a.group_id.cmp(&b.group_id));
    listed.dedup_by(|a, b| a.group_id == b.group_id);
    Ok((layout, listed))
}

async fn rows(admin: &Admin, layout: &Layout, listed: &[GroupListing]) -> Vec<Value> {
    let mut lags = HashMap::new();
    if !listed.is_empty() {
        match timeout(TIMEOUT, read_lags(&admin.cluster, layout)).await {
            Ok(found) => lags = found,
            Err(_) => {
                eprintln!("WARN The lags are unknown, because a broker is slow. See: barnabas cluster status")
            }
        }
    }
    let row = |group: &GroupListing| {
        let lag = lags.get(group.group_id.as_str()).filter(|lag| !lag.topics.is_empty());
        json!({
            "group": group.group_id,
            "type": consumer_groups::kind(group),
            "protocol": group.protocol_type,
            "state": group.group_state,
            "lag": lag.and_then(GroupLag::total),
        })
    };
    listed.iter().map(row).collect()
}

async fn read_lags(cluster: &Cluster, Layout { topics, groups, .. }: &Layout) -> HashMap<Str, GroupLag> {
    let ends = offsets::ends(cluster, topics).await;
    let starts = offsets::starts(cluster, topics, &ends).await;
    let find = |name: &str| {
        let at = topics.binary_search_by(|topic| topic.name.as_str().cmp(name)).ok()?;
        Some((&topics[at], &starts[at], &ends[at]))
    };
    lag::of_groups(cluster, groups, &find).await
}
