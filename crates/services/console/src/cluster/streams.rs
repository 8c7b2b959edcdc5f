//! Applications of Kafka Streams, in Java or in Rust, as the brokers see them.
//!
//! `application` reads what the group's coordinator knows, `figures` adds lag and sizes to it, and `names` finds what
//! only the names of internal topics tell. The size of a store is the size of its changelog.

mod application;
mod classic;
mod figures;
pub mod names;

use std::collections::{BTreeMap, BTreeSet};

use axum::Json;
use axum::extract::Path;
use client::Str;
use cluster_view::groups;
use cluster_view::{grouped, sum};
use gateway::{Access, ApiError, Params, Routes, routes};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use self::application::{Application, Protocol};
use self::figures::{Figures, InstanceRow, StoreRow, SubtopologyView, TaskRow};
use self::names::InternalTopics;
use super::groups::{GroupRow, GroupStatus};
use super::snapshot::Snapshot;
use super::watch;
use crate::list::{Answer, List, ListQuery};

/// The most groups that one request describes.
const BATCH_GROUPS: usize = 50;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct ApplicationPath {
    application_id: String,
}

#[derive(Serialize, ToSchema)]
struct ApplicationRow {
    id: String,
    protocol: Protocol,
    /// The state of the group.
    state: String,
    status: Option<GroupStatus>,
    instances: usize,
    active_tasks: usize,
    standby_tasks: usize,
    lag: Option<i64>,
    /// The bytes of all changelogs, with one replica of each partition.
    state_size: Option<i64>,
}
crate::columns!(ApplicationRow: id, protocol, state, status, instances, active_tasks, standby_tasks, lag, state_size);

#[derive(Serialize, ToSchema)]
struct ApplicationDetail {
    #[serde(flatten)]
    row: ApplicationRow,
    threads: usize,
    /// The tasks that no instance runs.
    unassigned_tasks: usize,
    /// The source topics that do not exist, or that the caller may not describe.
    missing_topics: Vec<String>,
    subtopologies: Vec<SubtopologyView>,
    /// The stores whose subtopology the classic protocol does not tell.
    other_stores: Vec<StoreRow>,
}

pub fn routes() -> Routes {
    Routes::new()
        .routes(routes!(application_rows))
        .routes(routes!(application_detail))
        .routes(routes!(task_rows))
        .routes(routes!(instance_rows))
        .routes(routes!(store_rows))
}

impl ApplicationRow {
    /// A row with the figures of the snapshot.
    fn new(application: &Application, snapshot: &Snapshot) -> ApplicationRow {
        let (group, threads) = (GroupRow::new(&application.group, snapshot), &application.threads);
        let size = |topic: &Str| Some(snapshot.sizes.as_ref()?.disks.of_topics.get(topic)?.leaders);
        let sizes = Vec::from_iter(application.changelogs().map(|(_, topic)| size(topic)));
        ApplicationRow {
            id: group.id,
            protocol: application.protocol,
            state: application.group.state.clone(),
            status: group.status,
            instances: BTreeSet::from_iter(threads.iter().map(|thread| &thread.process_id)).len(),
            active_tasks: threads.iter().map(|thread| thread.active.len()).sum(),
            standby_tasks: threads.iter().map(|thread| thread.standby.len()).sum(),
            lag: group.lag,
            state_size: if sizes.is_empty() { Some(0) } else { sum(sizes) },
        }
    }
}

/// The Streams applications whose groups the caller may describe.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/streams", tag = "console",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<ApplicationRow>)))]
async fn application_rows(
    access: Access,
    Params(query): Params<ListQuery>,
) -> Result<Answer<ApplicationRow>, ApiError> {
    let look = watch::look_for(&access, &query).await?;
    let (internal, mut is_loading) = (InternalTopics::of(&look.snapshot.layout), look.is_loading);
    let candidates = names::applications(&look.snapshot, &internal);
    let mut rows = BTreeMap::new();
    for ((broker, kind), ids) in grouped(candidates.map(|one| ((one.coordinator, one.kind), one.id.clone())))
    {
        for batch in ids.chunks(BATCH_GROUPS) {
            // A coordinator that has just died will be replaced soon.
            let Ok(found) = application::describe(&access.cluster, broker, kind, batch, &internal).await
            else {
                is_loading = true;
                break;
            };
            let found = found.into_iter().flatten().map(|one| ApplicationRow::new(&one, &look.snapshot));
            rows.extend(found.map(|row| (row.id.clone(), row)));
        }
    }
    query
        .answer("streams", rows.into_values().collect())?
        .loading(is_loading)
        .omitting(look.snapshot.layout.group_omission.as_deref())
}

async fn read(access: &Access, id: &str) -> Result<(Figures, Snapshot), ApiError> {
    let group = groups::one(&access.cluster, id).await?.listed;
    let mut snapshot = watch::look(access, false).await?.snapshot;
    // The internal topics of a new application are missing too.
    if !snapshot.layout.groups.iter().any(|listed| listed.id == group.id) {
        snapshot = watch::look(access, true).await?.snapshot;
    }
    let internal = InternalTopics::of(&snapshot.layout);
    let ids = [group.id];
    let found = application::describe(&access.cluster, group.coordinator, group.kind, &ids, &internal);
    let application = found.await?.pop().unwrap_or_else(|| Err(application::is_none(id)))?;
    Ok((Figures::read(&access.cluster, application, &snapshot.layout.brokers).await?, snapshot))
}

/// One application, with its topology.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/streams/{application_id}", tag = "console",
    params(("cluster_id" = String, Path), ApplicationPath), responses((status = 200, body = ApplicationDetail)))]
async fn application_detail(
    access: Access,
    Path(path): Path<ApplicationPath>,
) -> Result<Json<ApplicationDetail>, ApiError> {
    let (figures, snapshot) = read(&access, &path.application_id).await?;
    let (mut row, mut stores) = (ApplicationRow::new(&figures.application, &snapshot), figures.stores());
    row.lag = figures.lag();
    if !stores.is_empty() {
        row.state_size = sum(stores.iter().map(|store| store.size));
    }
    stores.retain(|store| store.subtopology.is_none());
    Ok(Json(ApplicationDetail {
        row,
        threads: figures.application.threads.len(),
        unassigned_tasks: figures.tasks().iter().filter(|task| task.active.is_none()).count(),
        missing_topics: figures.missing_topics(),
        subtopologies: figures.subtopologies(),
        other_stores: stores,
    }))
}

/// The tasks of an application, with the instances that run them.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/streams/{application_id}/tasks", tag = "console",
    params(("cluster_id" = String, Path), ApplicationPath, ListQuery), responses((status = 200, body = List<TaskRow>)))]
async fn task_rows(
    access: Access,
    Path(path): Path<ApplicationPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<TaskRow>, ApiError> {
    query.answer("tasks", read(&access, &path.application_id).await?.0.tasks())
}

/// The processes of an application.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/streams/{application_id}/instances", tag = "console",
    params(("cluster_id" = String, Path), ApplicationPath, ListQuery), responses((status = 200, body = List<InstanceRow>)))]
async fn instance_rows(
    access: Access,
    Path(path): Path<ApplicationPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<InstanceRow>, ApiError> {
    query.answer("instances", read(&access, &path.application_id).await?.0.instances())
}

/// The stores of an application that have a changelog.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/streams/{application_id}/stores", tag = "console",
    params(("cluster_id" = String, Path), ApplicationPath, ListQuery), responses((status = 200, body = List<StoreRow>)))]
async fn store_rows(
    access: Access,
    Path(path): Path<ApplicationPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<StoreRow>, ApiError> {
    query.answer("stores", read(&access, &path.application_id).await?.0.stores())
}
