//! The routes of configs. Each handler only names its path: the operations find the owner of the configs in it.

use axum::Json;
use axum::http::StatusCode;
use axum::response::Response;
use gateway::{ApiError, Body, Routes, routes};

use super::{AlterConfigBatchRequestData, ConfigData, UpdateConfigRequestData};
use crate::v3::list::List;
use crate::v3::resource::Call;

pub fn routes() -> Routes {
    Routes::default()
        .routes(routes!(list_all_topic_configs))
        .routes(routes!(list_all_broker_configs))
        .routes(routes!(list_topic_configs))
        .routes(routes!(alter_topic_configs))
        .routes(routes!(get_topic_config, set_topic_config, reset_topic_config))
        .routes(routes!(list_broker_configs))
        .routes(routes!(alter_broker_configs))
        .routes(routes!(get_broker_config, set_broker_config, reset_broker_config))
        .routes(routes!(list_cluster_configs))
        .routes(routes!(alter_cluster_configs))
        .routes(routes!(get_cluster_config, set_cluster_config, reset_cluster_config))
}

/// Lists the configs of all topics.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/topics/-/configs", responses((status = 200, body = List<ConfigData>)))]
async fn list_all_topic_configs(call: Call) -> Result<Response, ApiError> {
    super::list_of_all_topics(call).await
}

/// Lists the configs of all brokers.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/brokers/-/configs", responses((status = 200, body = List<ConfigData>)))]
async fn list_all_broker_configs(call: Call) -> Result<Response, ApiError> {
    super::list_of_all_brokers(call).await
}

/// Lists the configs of a topic.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/configs",
    responses((status = 200, body = List<ConfigData>)))]
async fn list_topic_configs(call: Call) -> Result<Response, ApiError> {
    super::list(call).await
}

/// Changes several configs of a topic: all or none.
#[utoipa::path(post, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/configs:alter",
    request_body = AlterConfigBatchRequestData, responses((status = 204)))]
async fn alter_topic_configs(
    call: Call,
    Body(batch): Body<AlterConfigBatchRequestData>,
) -> Result<StatusCode, ApiError> {
    super::alter(call, batch).await
}

/// Describes a config of a topic.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/configs/{name}",
    responses((status = 200, body = ConfigData)))]
async fn get_topic_config(call: Call) -> Result<Json<ConfigData>, ApiError> {
    super::get(call).await
}

/// Sets a config of a topic.
#[utoipa::path(put, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/configs/{name}",
    request_body = UpdateConfigRequestData, responses((status = 204)))]
async fn set_topic_config(
    call: Call,
    Body(update): Body<UpdateConfigRequestData>,
) -> Result<StatusCode, ApiError> {
    super::change(call, Some(update.value)).await
}

/// Resets a config of a topic.
#[utoipa::path(delete, path = "/v3/clusters/{cluster_id}/topics/{topic_name}/configs/{name}", responses((status = 204)))]
async fn reset_topic_config(call: Call) -> Result<StatusCode, ApiError> {
    super::change(call, None).await
}

/// Lists the configs of a broker.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/brokers/{broker_id}/configs",
    responses((status = 200, body = List<ConfigData>)))]
async fn list_broker_configs(call: Call) -> Result<Response, ApiError> {
    super::list(call).await
}

/// Changes several configs of a broker: all or none.
#[utoipa::path(post, path = "/v3/clusters/{cluster_id}/brokers/{broker_id}/configs:alter",
    request_body = AlterConfigBatchRequestData, responses((status = 204)))]
async fn alter_broker_configs(
    call: Call,
    Body(batch): Body<AlterConfigBatchRequestData>,
) -> Result<StatusCode, ApiError> {
    super::alter(call, batch).await
}

/// Describes a config of a broker.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/brokers/{broker_id}/configs/{name}",
    responses((status = 200, body = ConfigData)))]
async fn get_broker_config(call: Call) -> Result<Json<ConfigData>, ApiError> {
    super::get(call).await
}

/// Sets a config of a broker.
#[utoipa::path(put, path = "/v3/clusters/{cluster_id}/brokers/{broker_id}/configs/{name}",
    request_body = UpdateConfigRequestData, responses((status = 204)))]
async fn set_broker_config(
    call: Call,
    Body(update): Body<UpdateConfigRequestData>,
) -> Result<StatusCode, ApiError> {
    super::change(call, Some(update.value)).await
}

/// Resets a config of a broker.
#[utoipa::path(delete, path = "/v3/clusters/{cluster_id}/brokers/{broker_id}/configs/{name}", responses((status = 204)))]
async fn reset_broker_config(call: Call) -> Result<StatusCode, ApiError> {
    super::change(call, None).await
}

/// Lists the configs that all brokers have by default.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/broker-configs",
    responses((status = 200, body = List<ConfigData>)))]
async fn list_cluster_configs(call: Call) -> Result<Response, ApiError> {
    super::list(call).await
}

/// Changes several configs that all brokers have by default: all or none.
#[utoipa::path(post, path = "/v3/clusters/{cluster_id}/broker-configs:alter",
    request_body = AlterConfigBatchRequestData, responses((status = 204)))]
async fn alter_cluster_configs(
    call: Call,
    Body(batch): Body<AlterConfigBatchRequestData>,
) -> Result<StatusCode, ApiError> {
    super::alter(call, batch).await
}

/// Describes a config that all brokers have by default.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/broker-configs/{name}",
    responses((status = 200, body = ConfigData)))]
async fn get_cluster_config(call: Call) -> Result<Json<ConfigData>, ApiError> {
    super::get(call).await
}

/// Sets a config that all brokers have by default.
#[utoipa::path(put, path = "/v3/clusters/{cluster_id}/broker-configs/{name}",
    request_body = UpdateConfigRequestData, responses((status = 204)))]
async fn set_cluster_config(
    call: Call,
    Body(update): Body<UpdateConfigRequestData>,
) -> Result<StatusCode, ApiError> {
    super::change(call, Some(update.value)).await
}

/// Resets a config that all brokers have by default.
#[utoipa::path(delete, path = "/v3/clusters/{cluster_id}/broker-configs/{name}", responses((status = 204)))]
async fn reset_cluster_config(call: Call) -> Result<StatusCode, ApiError> {
    super::change(call, None).await
}
