//! How seldom a healthy group commits. Lag is measured from the committed offsets, so such a group seems to be behind by
//! up to this time although it has read everything. Brokers do not know the interval, so it is that of the defaults.

use std::time::Duration;

use cluster_view::groups::{Described, GroupKind, STREAMS_ASSIGNOR};

/// The default of Connect's `offset.flush.interval.ms`.
const OF_SINK: Duration = Duration::from_secs(60);
/// The default of Streams' `commit.interval.ms`.
const OF_STREAMS: Duration = Duration::from_secs(30);

/// Zero for ordinary consumers, because the limits of lag already allow for their 5 s.
pub fn commit_interval(group: &Described) -> Duration {
    // A sink may override either name. Names need no access to Connect, which the console or the user may lack.
    let is_sink = group.listed.id.starts_with("connect-")
        || group.members.iter().any(|member| member.client_id.starts_with("connector-consumer-"));
    match group.listed.kind {
        _ if group.members.is_empty() => Duration::ZERO,
        GroupKind::Streams => OF_STREAMS,
        GroupKind::Classic if group.assignor.as_deref() == Some(STREAMS_ASSIGNOR) => OF_STREAMS,
        GroupKind::Classic | GroupKind::Consumer if is_sink => OF_SINK,
        _ => Duration::ZERO,
    }
}
