//! What the rules need to know besides the layout and the disks. Apart from the quorum, a missing answer only makes the
//! problems less exact.

use std::collections::BTreeMap;

use client::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use client::protocol::extensions::status;
use client::{Cluster, Error, Str};
use cluster_view::controller::{self, Moves};
use cluster_view::layout::Layout;
use cluster_view::topics::Topic;
use cluster_view::{Connections, configs, leaderless};
use tokio::time::{Instant, timeout_at};

use crate::observers::controllers_without_vote;
use crate::{EligibleLeaders, Quorum, growth};

#[derive(Default)]
pub struct Checks {
    pub quorum: Quorum,
    /// Why the controllers have not described the quorum.
    pub quorum_error: Option<Error>,
    pub moves: Moves,
    pub controllers_without_vote: Vec<i32>,
    /// The caller fills this in if it has asked for a [`second_opinion`](controller::second_opinion).
    pub brokers_without_controller: Vec<i32>,
    /// `min.insync.replicas` of the topics that have a degraded partition.
    pub in_sync_min: BTreeMap<Str, usize>,
    pub eligible_leaders: BTreeMap<(Str, i32), EligibleLeaders>,
    /// The responses to [`failures_request`], by broker.
    pub failures: BTreeMap<i32, DescribeConfigsResponse>,
    /// The responses to `growth::request`, by broker.
    pub minimums: BTreeMap<i32, DescribeConfigsResponse>,
}

impl Checks {
    /// Takes two rounds of requests, each within the timeout of `connections`. `forwarding` carries the requests that a
    /// broker holds while there is no controller. Without it, the quorum is unknown.
    pub async fn read(
        connections: Connections,
        cluster: &Cluster,
        forwarding: Option<&Cluster>,
        layout: &Layout,
    ) -> Checks {
        let deadline = Instant::now() + connections.timeout();
        let responding = layout.responding_brokers();
        let reporting = if layout.brokers.may_describe { &responding[..] } else { &[] };
        let may_have_grown = layout.brokers.may_describe_configs && layout.loads.len() > 1;
        let configured = if may_have_grown { &responding[..] } else { &[] };
        let is_degraded = |topic: &Topic| topic.partitions().any(|partition| partition.is_degraded());
        let (of_controller, in_sync_min, eligible_leaders, failures, minimums) = tokio::join!(
            ask_controller(connections, forwarding),
            or_default(deadline, configs::in_sync_minimums(cluster, &layout.topics, is_degraded)),
            or_default(deadline, leaderless::eligible_leaders(cluster, &layout.topics)),
            connections.ask(cluster, reporting, |_| failures_request()),
            connections.ask(cluster, configured, |broker| growth::request(broker, &layout.topics))
        );
        let mut checks = Checks { in_sync_min, eligible_leaders, failures, minimums, ..of_controller };
        checks.controllers_without_vote =
            controllers_without_vote(connections, cluster, layout, &checks).await;
        checks
    }
}

/// Asks for a broker's failed services and links, its findings and its release. The same request suits every broker.
pub fn failures_request() -> DescribeConfigsRequest {
    status::request("", &[status::SERVICE_FAILURES, status::UNREACHABLE_PEERS])
}

async fn ask_controller(connections: Connections, forwarding: Option<&Cluster>) -> Checks {
    let Some(forwarding) = forwarding else { return Checks::default() };
    let limit = connections.timeout();
    let deadline = Instant::now() + limit;
    let answer = timeout_at(deadline, controller::quorum(forwarding)).await;
    let answer = answer
        .unwrap_or_else(|_| Err(Error::TimedOut(format!("no response within {} ms", limit.as_millis()))));
    let quorum = Quorum::new(answer.as_ref());
    let moves = match quorum {
        Quorum::Active { .. } | Quorum::Unknown => or_default(deadline, controller::moves(forwarding)).await,
        Quorum::Refused(_) | Quorum::NoController => Moves::new(),
    };
    Checks { quorum, quorum_error: answer.err(), moves, ..Checks::default() }
}

async fn or_default<T: Default>(deadline: Instant, request: impl Future<Output = Result<T, Error>>) -> T {
    timeout_at(deadline, request).await.ok().and_then(Result::ok).unwrap_or_default()
}
