//! The API of the page Alerts. It shows no URL and no address of a receiver.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use client::AclOperation;
use gateway::{Access, ApiError, Body, Gateway, Params, Routes, routes};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::current::InForce;
use super::rules::{Finding, Rule};
use super::wording::{Language, Message, sentence};
use super::{ledger, stored};
use crate::list::{Answer, List, ListQuery};
use crate::rights::{check_group, check_topic};
use crate::watch::{Watched, now_ms};

pub fn routes() -> Routes {
    Routes::new().routes(routes!(alerts)).routes(routes!(settings)).routes(routes!(test))
}

/// `None` if this console has no file of alerts.
async fn configured(
    gateway: &Gateway,
    access: &Access,
    needed: AclOperation,
) -> Result<Option<InForce>, ApiError> {
    if !access.may(needed).await? {
        return Err(crate::rights::lacks_on_cluster(&format!("{needed:?}")));
    }
    let Some(current) = gateway.shared::<Watched>().alerts.get().cloned() else { return Ok(None) };
    let in_force = tokio::task::spawn_blocking(move || current.refresh()).await;
    in_force.map(Some).map_err(|error| ApiError::new(500, format!("The alerts cannot be read: {error}")))
}

async fn ledgers(access: &Access) -> Result<Vec<ledger::Ledger>, ApiError> {
    let Some(cluster) = access.target().privileged_cluster() else { return Ok(Vec::new()) };
    Ok(stored::load(&cluster?).await?.into_values().collect())
}

#[derive(Serialize, ToSchema)]
struct AlertRow {
    rule: String,
    subject: String,
    /// `waiting` while the condition has not held for the rule's time, `firing`, or `over` until all know of the end.
    state: &'static str,
    since_ms: i64,
    text: String,
    text_zh: String,
    /// The receivers that know of the alert.
    told: String,
}

crate::columns!(AlertRow: rule, subject, state, since_ms, text, told);

/// The alerts that have begun, without those of topics and groups that the caller may not describe.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/alerts", tag = "alerts",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<AlertRow>)))]
async fn alerts(
    State(gateway): State<Arc<Gateway>>,
    access: Access,
    Params(query): Params<ListQuery>,
) -> Result<Answer<AlertRow>, ApiError> {
    let alerts = configured(&gateway, &access, AclOperation::Describe).await?;
    let ledgers = if alerts.is_some() { ledgers(&access).await? } else { Vec::new() };
    let mut entries = Vec::new();
    for entry in ledgers.into_iter().flat_map(|ledger| ledger.entries) {
        let checked = match entry.finding {
            Finding::Lag(_) => check_group(&access, &entry.subject).await,
            Finding::Silent => check_topic(&access, &entry.subject).await,
            Finding::RemoteFailure(_) | Finding::RemoteLoading | Finding::UploadLag { .. } => {
                check_topic(&access, super::rules::tiered_topic(&entry.subject)).await
            }
            Finding::Other(_) => {
                match entry.subject.split_once(' ').and_then(|(_, subject)| subject.split_once(':')) {
                    Some(("topic", name)) => check_topic(&access, name).await,
                    Some(("group", name)) => check_group(&access, name).await,
                    _ => Ok(()),
                }
            }
            _ => Ok(()),
        };
        entries.extend(checked.ok().map(|()| entry));
    }
    let rows = entries.into_iter().map(|entry| AlertRow {
        state: match entry.state {
            ledger::State::Waiting => "waiting",
            ledger::State::Firing => "firing",
            ledger::State::Over => "over",
        },
        since_ms: entry.since_ms,
        text: sentence(&entry, Language::English),
        text_zh: sentence(&entry, Language::Chinese),
        told: Vec::from_iter(entry.told).join(", "),
        rule: entry.rule,
        subject: entry.subject,
    });
    query.answer("alerts", rows.collect())
}

#[derive(Default, Serialize, ToSchema)]
struct AlertSettings {
    /// Both lists are empty if no file of alerts is configured.
    rules: Vec<Rule>,
    receivers: Vec<AlertReceiver>,
    /// Why the file's present content is not in force. Only for a caller who may describe the cluster's configs.
    file_error: Option<String>,
    is_file_refused: bool,
}

#[derive(Serialize, ToSchema)]
struct AlertReceiver {
    name: String,
    kind: &'static str,
    /// Why the last alert has not reached it.
    failure: Option<String>,
}

/// The rules and the receivers.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/alerts/settings", tag = "alerts",
    params(("cluster_id" = String, Path)), responses((status = 200, body = AlertSettings)))]
async fn settings(
    State(gateway): State<Arc<Gateway>>,
    access: Access,
) -> Result<Json<AlertSettings>, ApiError> {
    let Some(InForce { alerts, error }) = configured(&gateway, &access, AclOperation::Describe).await? else {
        return Ok(Json(AlertSettings::default()));
    };
    // The rules and the test button are of use also while the topic cannot be read.
    let ledgers = ledgers(&access).await.unwrap_or_default();
    let receivers = alerts.receivers.iter().map(|it| {
        let failure = ledgers.iter().find_map(|ledger| ledger.failures.get(&it.name)).cloned();
        AlertReceiver { name: it.name.clone(), kind: it.kind, failure }
    });
    let is_file_refused = error.is_some();
    let file_error =
        if is_file_refused && access.may(AclOperation::DescribeConfigs).await? { error } else { None };
    Ok(Json(AlertSettings {
        rules: alerts.rules.clone(),
        receivers: receivers.collect(),
        file_error,
        is_file_refused,
    }))
}

#[derive(Deserialize, ToSchema)]
struct AlertTest {
    receiver: String,
}

/// Sends a test message to one receiver.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/alerts/test", tag = "alerts", request_body = AlertTest,
    params(("cluster_id" = String, Path)), responses((status = 204), (status = 502, body = ApiError)))]
async fn test(
    State(gateway): State<Arc<Gateway>>,
    access: Access,
    Body(AlertTest { receiver }): Body<AlertTest>,
) -> Result<StatusCode, ApiError> {
    let unknown = || ApiError::not_found(format!("No receiver has the name {receiver}."));
    let alerts = configured(&gateway, &access, AclOperation::Alter).await?.ok_or_else(unknown)?.alerts;
    let found = alerts.receivers.iter().find(|known| known.name == receiver).ok_or_else(unknown)?;
    let message = Message::test(alerts.language, &access.target().name, &gateway.options().own_url);
    match found.send(&message, now_ms()).await {
        Ok(()) => Ok(StatusCode::NO_CONTENT),
        Err(error) => Err(ApiError::new(502, format!("The message has not reached {receiver}: {error}"))),
    }
}
