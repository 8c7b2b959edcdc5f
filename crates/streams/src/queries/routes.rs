//! The HTTP API. Stores, serdes and other instances can block, so each handler does its work on a worker thread.

use std::ops::Bound;
use std::sync::Arc;

use barnabas_http::axum::extract::rejection::QueryRejection;
use barnabas_http::axum::extract::{Path, Query, State};
use barnabas_http::axum::http::StatusCode;
use barnabas_http::axum::http::header::RETRY_AFTER;
use barnabas_http::axum::response::{IntoResponse, Response};
use barnabas_http::axum::routing::{get, post};
use barnabas_http::axum::{self, Json};
use serde::Deserialize;
use serde_json::{Value, json};
use streams_state::StoreKind;
use tokio::sync::Semaphore;

use super::page::{ALL_TIMES, Keys, ROWS_DEFAULT, Read, Row};
use super::routing::{Partitions, Router};
use super::served::Served;
use super::{QueryError, peers};

/// How many queries of clients, and how many of other instances, run at once.
const WORKERS: usize = 32;

/// Other instances have workers of their own. Otherwise two busy instances would wait for each other.
#[derive(Clone)]
struct Workers {
    router: Arc<Router>,
    places: Arc<Semaphore>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Parameters {
    from: Option<String>,
    after: Option<String>,
    to: Option<String>,
    time_from: Option<i64>,
    time_to: Option<i64>,
    limit: Option<usize>,
    partition: Option<String>,
    #[serde(default)]
    stale: bool,
}

type Given = Result<Query<Parameters>, QueryRejection>;

pub fn all(router: Arc<Router>) -> axum::Router {
    let workers = || Workers { router: Arc::clone(&router), places: Arc::new(Semaphore::new(WORKERS)) };
    let paths = "The paths are /stores, /stores/STORE and /stores/STORE/keys/KEY.";
    axum::Router::new()
        .route("/stores", get(stores))
        .route("/stores/{store}", get(range))
        .route("/stores/{store}/keys/{*key}", get(key))
        .route(&format!("{}{{partition}}", peers::PATH), post(for_peer).with_state(workers()))
        .fallback(async move || refusal(StatusCode::NOT_FOUND, "unknown_path", paths))
        .with_state(workers())
}

impl Workers {
    async fn run(
        self,
        work: impl FnOnce(&Router) -> Result<Response, QueryError> + Send + 'static,
    ) -> Response {
        let Workers { router, places } = self;
        let place = places.acquire_owned().await;
        let outcome = tokio::task::spawn_blocking(move || (work(&router), drop(place)).0).await;
        let outcome =
            outcome.unwrap_or_else(|_| Err(QueryError::Failed("The query has panicked.".to_owned())));
        outcome.unwrap_or_else(|error| match &error {
            QueryError::Unavailable(text) => {
                ([(RETRY_AFTER, "1")], refusal(StatusCode::SERVICE_UNAVAILABLE, "unavailable", text))
                    .into_response()
            }
            QueryError::UnknownStore(text) => refusal(StatusCode::NOT_FOUND, "unknown_store", text),
            QueryError::Invalid(text) => refusal(StatusCode::BAD_REQUEST, "invalid_query", text),
            QueryError::Failed(text) => refusal(StatusCode::INTERNAL_SERVER_ERROR, "failed", text),
        })
    }
}

fn refusal(status: StatusCode, error: &str, message: &str) -> Response {
    let is_retriable = status == StatusCode::SERVICE_UNAVAILABLE;
    (status, Json(json!({"error": error, "message": message, "retriable": is_retriable}))).into_response()
}

async fn stores(State(workers): State<Workers>) -> Response {
    let list =
        |router: &Router| Vec::from_iter(router.stores.values().map(|served| describe(router, served)));
    workers.run(move |router| Ok(Json(json!({"stores": list(router)})).into_response())).await
}

async fn range(State(workers): State<Workers>, Path(store): Path<String>, given: Given) -> Response {
    workers.run(move |router| answer(router, store, None, given)).await
}

async fn key(
    State(workers): State<Workers>,
    Path((store, key)): Path<(String, String)>,
    given: Given,
) -> Response {
    workers.run(move |router| answer(router, store, Some(&key), given)).await
}

async fn for_peer(
    State(workers): State<Workers>,
    Path(partition): Path<i32>,
    Json(read): Json<Read>,
) -> Response {
    workers.run(move |router| Ok(Json(router.read_for_peer(&read, partition)?).into_response())).await
}

fn describe(router: &Router, served: &Served) -> Value {
    let partitions = 0..router.shared.partition_count(&served.name).unwrap_or(0);
    let partitions = partitions.filter_map(|partition| router.shared.locate(&served.name, partition)).map(|at| {
        let standbys = Vec::from_iter(at.standbys.iter().map(ToString::to_string));
        json!({"partition": at.partition, "active": at.active.map(|host| host.to_string()), "standbys": standbys})
    });
    let partitions = Vec::from_iter(partitions);
    json!({"name": served.name, "kind": served.kind.name(), "global": served.is_global, "partitions": partitions})
}

fn answer(router: &Router, store: String, key: Option<&str>, given: Given) -> Result<Response, QueryError> {
    let served = router.store(&store)?;
    let Query(given) = given.map_err(|rejection| QueryError::Invalid(rejection.body_text()))?;
    let is_timed = matches!(served.kind, StoreKind::Window { .. } | StoreKind::Session { .. });
    if !is_timed && given.time_from.or(given.time_to).is_some() {
        return Err(invalid("time_from and time_to need a window or session store."));
    }
    let read = Read {
        application_id: router.shared.settings.application_id.clone(),
        store,
        keys: given.keys(served, key)?,
        times: (given.time_from.unwrap_or(ALL_TIMES.0), given.time_to.unwrap_or(ALL_TIMES.1)),
        limit: given.limit.unwrap_or(ROWS_DEFAULT),
        allows_stale: given.stale,
    };
    let page = router.read(&read, given.partitions()?)?;
    let mut rows = page.rows.iter().map(|row| shown(served, row)).collect::<Result<Vec<Value>, _>>()?;
    if is_timed || key.is_none() {
        let mut answer = json!({"rows": [], "stale": page.is_stale, "truncated": page.is_truncated});
        answer["rows"] = rows.into();
        return Ok(Json(answer).into_response());
    }
    let Some(mut row) = rows.pop() else {
        return Ok(refusal(StatusCode::NOT_FOUND, "key_not_found", "The store has no such key."));
    };
    row["stale"] = page.is_stale.into();
    Ok(Json(row).into_response())
}

fn shown(served: &Served, row: &Row) -> Result<Value, QueryError> {
    let (key, value) = served.format.key_and_value(&served.topic, row)?;
    let Row { start, end, timestamp, .. } = row;
    Ok(match served.kind {
        StoreKind::Window { .. } => {
            json!({"key": key, "start": start, "end": end, "value": value, "timestamp": timestamp})
        }
        StoreKind::Session { .. } => json!({"key": key, "start": start, "end": end, "value": value}),
        _ => json!({"key": key, "value": value, "timestamp": timestamp}),
    })
}

fn invalid(text: &str) -> QueryError {
    QueryError::Invalid(text.to_owned())
}

impl Parameters {
    fn keys(&self, served: &Served, key: Option<&str>) -> Result<Keys, QueryError> {
        let parse = |text: &str| served.format.key(&served.topic, text);
        let from = match (key, &self.from, &self.after) {
            (Some(key), None, None) if self.to.is_none() => {
                return parse(key).map(|(bytes, length)| Keys::One(bytes, length));
            }
            (Some(_), ..) => return Err(invalid("A query for one key takes no from, after or to.")),
            (None, Some(_), Some(_)) => return Err(invalid("Give either from or after.")),
            (None, Some(from), None) => Bound::Included(parse(from)?.0),
            (None, None, Some(after)) => Bound::Excluded(parse(after)?.0),
            (None, None, None) => Bound::Unbounded,
        };
        let to = self.to.as_deref().map(parse).transpose()?;
        Ok(Keys::Between(from, to.map_or(Bound::Unbounded, |(to, _)| Bound::Included(to))))
    }

    fn partitions(&self) -> Result<Partitions, QueryError> {
        match self.partition.as_deref() {
            None => Ok(Partitions::OfKey),
            Some("all") => Ok(Partitions::All),
            Some(text) => {
                text.parse().map(Partitions::One).map_err(|_| invalid("partition is a number, or all."))
            }
        }
    }
}
