//! The service of a broker that runs its mirrors. It is a client of the cluster, with the node's own login, and starts
//! when the cluster gets its first mirror.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use client::{ClientConfig, Cluster};
use mirror::{Plan, ReportLine};
use server::services::{MirrorGauges, MirrorStatus, NodeHandle};
use tokio::sync::watch;

use crate::services::Parent;

const LOGIN_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Takes a report from the process of the service, in the node's process.
pub fn on_report(node: &NodeHandle, lines: &[ReportLine]) {
    let totals = || lines.iter().filter(|line| line.topic.is_none());
    let gauges = |line: &ReportLine| {
        let ReportLine { lag_records, lag_ms, skipped_records, problem_count, .. } = *line;
        (line.mirror.clone(), MirrorGauges { lag_records, lag_ms, skipped_records, problem_count })
    };
    let texts: Vec<String> = lines.iter().filter_map(|line| serde_json::to_string(line).ok()).collect();
    node.set_mirrors(MirrorStatus {
        received: Instant::now(),
        report: texts.join("\n").into(),
        gauges: totals().map(gauges).collect(),
        failure: totals().find_map(|line| Some(format!("{}: {}", line.mirror, line.problem.as_ref()?))),
    });
}

/// Starts the thread of the mirrors, in the process of the service. Returns where it takes its plans.
pub fn serve_for_node(node: &Arc<NodeHandle>, parent: &Arc<Parent>) -> Result<watch::Sender<Plan>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (sender, plans) = watch::channel(Plan::default());
    let node = Arc::clone(node);
    let parent = Arc::clone(parent);
    std::thread::Builder::new().name("mirror".to_owned()).spawn(move || {
        let ended = catch_unwind(AssertUnwindSafe(|| runtime.block_on(run(&node, &parent, plans))));
        if let Err(error) = ended.unwrap_or_else(|_| std::process::abort()) {
            parent.fail(format!("{error:#}"))
        }
    })?;
    Ok(sender)
}

async fn run(node: &NodeHandle, parent: &Parent, plans: watch::Receiver<Plan>) -> Result<()> {
    loop {
        let login = node.own_login()?;
        let mut options = ClientConfig::from_properties(&login)?;
        options.client_id = mirror::CLIENT_ID.to_owned();
        // The mirrors report what lasts.
        options.warn = |_| ();
        // The dynamic configs may replace the node's keys or its password.
        let new_login = async {
            while node.own_login().is_ok_and(|current| current == login) {
                tokio::time::sleep(LOGIN_CHECK_INTERVAL).await;
            }
        };
        let report = |lines| parent.report_mirrors(lines);
        tokio::select! {
            () = mirror::serve(plans.clone(), Cluster::new(options), report) => return Ok(()),
            () = new_login => {}
        }
    }
}
