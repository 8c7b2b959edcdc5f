//! The list of groups, of the whole cluster or of one topic.

use std::time::Duration;

use axum::extract::Path;
use client::Str;
use cluster_view::groups::{GroupKind, Listed};
use cluster_view::topics;
use gateway::{Access, ApiError, Params};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::lags::SLOW_SECONDS;
use super::snapshot::Snapshot;
use super::topic::TopicPath;
use super::watch;
use crate::list::{Answer, Cell, List, ListQuery, ToCell};

const LAGGING_SECONDS: f64 = 60.0;

/// Idle: no members and no lag. Slow: more than 10 s behind. Lagging: more than 60 s behind, or lag and no members.
/// Both limits grow by `commit_interval_seconds`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum GroupStatus {
    Active,
    Idle,
    Slow,
    Lagging,
}

#[derive(Clone, Serialize, ToSchema)]
pub struct GroupRow {
    pub id: String,
    kind: GroupKind,
    state: String,
    pub status: Option<GroupStatus>,
    pub members: Option<usize>,
    /// How many topics the group has offsets in.
    topics: Option<usize>,
    pub lag: Option<i64>,
    lag_seconds: Option<f64>,
    /// How seldom the group is expected to commit: 60 for a sink connector, 30 for a Streams application, or else 0.
    commit_interval_seconds: u64,
}
crate::columns!(GroupRow: id, kind, state, status, members, topics, lag, lag_seconds);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct GroupFilter {
    #[param(inline)]
    kind: Option<GroupKind>,
    #[param(inline)]
    status: Option<GroupStatus>,
}

/// What a row says about a group besides its name and state.
#[derive(Default)]
pub struct GroupFigures {
    pub members: Option<usize>,
    pub topics: Option<usize>,
    pub lag: Option<i64>,
    pub lag_seconds: Option<f64>,
    /// Whether the two lack a partition, and so are only lower bounds.
    pub is_partial: bool,
    pub commit_interval: Duration,
}

impl GroupFigures {
    fn status(&self) -> Option<GroupStatus> {
        // An age of 0 means that only markers of transactions or deleted records are left.
        let is_behind = self.lag > Some(0) && self.lag_seconds != Some(0.0);
        let overdue_seconds = self.lag_seconds.unwrap_or(0.0) - self.commit_interval.as_secs_f64();
        Some(match (self.members?, overdue_seconds) {
            (0, _) if is_behind => GroupStatus::Lagging,
            (1.., seconds) if seconds > LAGGING_SECONDS => GroupStatus::Lagging,
            (1.., seconds) if seconds > SLOW_SECONDS => GroupStatus::Slow,
            _ if self.is_partial => return None,
            (0, _) => GroupStatus::Idle,
            _ => GroupStatus::Active,
        })
    }
}

impl GroupRow {
    pub fn new(group: &Listed, snapshot: &Snapshot) -> GroupRow {
        let lag = snapshot.lags.as_ref().and_then(|lags| lags.groups.get(&group.id));
        let commit_interval = snapshot.lags.as_ref().and_then(|lags| lags.commit_intervals.get(&group.id));
        let figures = GroupFigures {
            members: snapshot.lags.as_ref().and_then(|lags| lags.members.get(&group.id).copied()),
            topics: lag.filter(|lag| !lag.is_unread()).map(|lag| lag.topics.len()),
            lag: lag.map(|lag| lag.at_least),
            is_partial: lag.is_some_and(|lag| lag.is_partial),
            lag_seconds: lag.and_then(|lag| lag.seconds),
            commit_interval: commit_interval.copied().unwrap_or_default(),
        };
        GroupRow::with(group, &figures)
    }

    pub fn with(group: &Listed, figures: &GroupFigures) -> GroupRow {
        let GroupFigures { members, topics, lag, lag_seconds, is_partial, commit_interval } = *figures;
        GroupRow {
            id: group.id.to_string(),
            kind: group.kind,
            state: group.state.clone(),
            status: figures.status(),
            members,
            topics,
            lag: if is_partial { None } else { lag },
            lag_seconds: if is_partial { None } else { lag_seconds },
            commit_interval_seconds: commit_interval.as_secs(),
        }
    }
}

/// The lag of each group, from the caller's snapshot. No lag is known while the cluster fails.
pub struct GroupLags(Option<watch::Look>);

impl GroupLags {
    pub async fn look(access: &Access, query: &ListQuery) -> GroupLags {
        GroupLags(watch::look_for(access, query).await.ok())
    }

    /// A group without offsets has no known lag.
    pub fn of(&self, group: &str) -> Option<i64> {
        let lag = self.0.as_ref()?.snapshot.lags.as_ref()?.groups.get(&Str::from(group))?;
        lag.total().filter(|_| !lag.topics.is_empty())
    }

    pub fn is_loading(&self) -> bool {
        self.0.as_ref().is_some_and(|look| look.is_loading)
    }
}

impl ToCell for GroupKind {
    fn to_cell(&self) -> Cell<'_> {
        Cell::Text(self.name().into())
    }
}

impl ToCell for GroupStatus {
    fn to_cell(&self) -> Cell<'_> {
        Cell::Text(["active", "idle", "slow", "lagging"][*self as usize].into())
    }
}

/// The groups of all kinds that the caller may describe. `omission` says why some may be missing.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/groups", tag = "console",
    params(("cluster_id" = String, Path), ListQuery, GroupFilter), responses((status = 200, body = List<GroupRow>)))]
pub async fn group_rows(
    access: Access,
    Params(query): Params<ListQuery>,
    Params(filter): Params<GroupFilter>,
) -> Result<Answer<GroupRow>, ApiError> {
    let look = watch::look_for(&access, &query).await?;
    let rows = look.snapshot.layout.groups.iter().map(|group| GroupRow::new(group, &look.snapshot));
    let rows = rows.filter(|row| filter.kind.is_none_or(|kind| row.kind == kind));
    let rows = rows.filter(|row| filter.status.is_none() || row.status == filter.status);
    query
        .answer("groups", rows.collect())?
        .loading(look.is_loading)
        .omitting(look.snapshot.layout.group_omission.as_deref())
}

/// The groups that have offsets in a topic. `lag` counts only that topic.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/topics/{topic}/groups", tag = "console",
    params(("cluster_id" = String, Path), TopicPath, ListQuery), responses((status = 200, body = List<GroupRow>)))]
pub async fn groups_of_topic(
    access: Access,
    Path(path): Path<TopicPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<GroupRow>, ApiError> {
    let topic = topics::one(&access.cluster, &path.topic).await?;
    let look = watch::look_for(&access, &query).await?;
    let rows = look.snapshot.layout.groups.iter().filter_map(|group| {
        let of_group = look.snapshot.lags.as_ref()?.groups.get(&group.id)?;
        let (_, lag) = of_group.topics.iter().find(|(name, _)| *name == topic.name)?;
        Some(GroupRow { lag: *lag, ..GroupRow::new(group, &look.snapshot) })
    });
    query
        .answer("groups", rows.collect())?
        .loading(look.is_loading)
        .omitting(look.snapshot.layout.group_omission.as_deref())
}

#[cfg(test)]
mod tests {
    use super::GroupStatus::*;
    use super::*;

    #[test]
    fn the_status_follows_members_and_lag() {
        for (members, lag, lag_seconds, expected) in [
            (0, 0, Some(0.0), Idle),
            (0, 1, Some(0.0), Idle),
            (0, 1, None, Lagging),
            (1, 900, Some(10.0), Active),
            (1, 900, None, Active),
            (1, 1, Some(10.1), Slow),
            (1, 1, Some(60.1), Lagging),
        ] {
            let figures =
                GroupFigures { members: Some(members), lag: Some(lag), lag_seconds, ..Default::default() };
            assert_eq!(figures.status(), Some(expected), "{members} {lag} {lag_seconds:?}");
            let partial = GroupFigures { is_partial: true, ..figures };
            assert_eq!(partial.status(), matches!(expected, Slow | Lagging).then_some(expected));
        }
    }
}
