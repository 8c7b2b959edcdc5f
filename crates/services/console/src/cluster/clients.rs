//! The API of the page Clients: what each client has recently done, on all brokers.

use cluster_jobs::clients::{ClientRow, Clients, Grouping, OFFLINE, Selection, WINDOW_MINUTES};
use cluster_jobs::permissions::Resource;
use cluster_view::ask;
use cluster_view::brokers::Brokers;
use futures_util::future::join_all;
use gateway::{Access, ApiError, Params};
use serde::Deserialize;
use serde_json::json;
use utoipa::IntoParams;

use crate::list::{Answer, List, ListQuery};

crate::columns!(ClientRow: client_id, user, software, address, connections, new_connections, requests, top_request,
    bytes_in, bytes_out, producer_ids, throttled_ms, failed_logins, errors, top_error);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ClientFilter {
    /// Adds the clients up by `user`, `client-id`, `software` or `address`.
    by: Option<String>,
}

/// The clients of the last `window_minutes`, beginning with the first of each column. The field `missing` has the brokers
/// that did not report, with the reasons.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/clients", tag = "console",
    params(("cluster_id" = String, Path), ListQuery, ClientFilter), responses((status = 200, body = List<ClientRow>)))]
pub async fn client_rows(
    access: Access,
    Params(query): Params<ListQuery>,
    Params(filter): Params<ClientFilter>,
) -> Result<Answer<ClientRow>, ApiError> {
    let unknown = || ApiError::bad_request(format!("by must be one of {}.", Grouping::NAMES.join(", ")));
    let grouping = filter.by.map(|name| Grouping::from_name(&name).ok_or_else(unknown)).transpose()?;
    let brokers = Brokers::read(&access.cluster).await?;
    if !brokers.may_describe || !brokers.may_describe_configs {
        return Err(ApiError::forbidden(Resource::Cluster.needs(&["Describe", "DescribeConfigs"], None)));
    }
    let online = brokers.online();
    let request = Clients::request();
    let responses = join_all(online.iter().map(|broker| ask(&access.cluster, *broker, &request))).await;
    let mut clients = Clients::default();
    for (broker, response) in online.into_iter().zip(responses) {
        clients.add(broker, response);
    }
    for broker in brokers.all.iter().filter(|broker| !broker.is_online) {
        clients.missing.insert(broker.id, OFFLINE.to_owned());
    }
    // A search must also find a client that is one of many similar ones.
    let keeps_crowds = query.search.as_deref().is_some_and(|words| !words.trim().is_empty());
    let rows = clients.rows(Selection { keeps_crowds, grouping, measure: None });
    let answer = query.answer("clients", rows)?;
    Ok(answer.with("window_minutes", WINDOW_MINUTES).with("missing", json!(clients.missing)))
}
