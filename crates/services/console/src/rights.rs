//! What a caller may do. The pages offer only that, and a denied request names the permission that it needs. History and
//! alerts ask whether a caller may describe a subject, because their samples are taken with the console's own login.

use axum::Json;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use client::messages::{DescribeClusterRequest, DescribeGroupsRequest};
use client::raw::CoordinatorKind;
use client::{AclOperation, Cluster, Error, ErrorCode, Str};
use cluster_jobs::permissions::{Needs, Resource};
use cluster_view::{allows, ask_any, ask_at_most, groups};
use gateway::{Access, ApiError, Params, Routes, routes};
use serde::{Deserialize, Serialize, Serializer};
use utoipa::{IntoParams, ToSchema};

/// Up to this version, DescribeGroups calls a group of a newer protocol dead, and still tells its operations.
const VERSION_FOR_ALL_GROUPS: i16 = 5;

/// Kafka's set of authorized operations. In JSON it is a list of names, such as `describe_configs`.
#[derive(Clone, Copy)]
pub struct Operations(pub i32);

impl Serialize for Operations {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let specific = AclOperation::VALUES.iter().filter(|one| **one as i8 > AclOperation::All as i8);
        let allowed = specific.filter(|one| allows(self.0, **one));
        serializer.collect_seq(allowed.map(|one| one.name().to_lowercase()))
    }
}

pub fn routes() -> Routes {
    Routes::new().routes(routes!(permissions))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct PermissionsQuery {
    /// Asks about this group instead of the cluster.
    group: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct Permissions {
    /// A broker tells of no operations on the cluster unless the caller may describe it.
    #[schema(value_type = Vec<String>)]
    operations: Operations,
}

/// What the caller may do with the cluster, or with a group.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/permissions", tag = "console",
    params(("cluster_id" = String, Path), PermissionsQuery), responses((status = 200, body = Permissions)))]
async fn permissions(
    access: Access,
    Params(query): Params<PermissionsQuery>,
) -> Result<Json<Permissions>, ApiError> {
    let operations = match query.group {
        Some(id) => {
            let group = groups::one(&access.cluster, &id).await?.listed;
            let mut found = group_operations(&access.cluster, group.coordinator, &[group.id]).await?;
            found.pop().ok_or(Error::Broker(ErrorCode::CoordinatorNotAvailable, None))?.1
        }
        None => cluster_operations(&access.cluster).await?,
    };
    Ok(Json(Permissions { operations: Operations(operations) }))
}

async fn cluster_operations(cluster: &Cluster) -> Result<i32, Error> {
    let request =
        DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
    match ask_any(cluster, &request).await {
        // An old broker does not tell, which `allows` takes as permission.
        Err(Error::Unsupported(_)) => Ok(i32::MIN),
        outcome => Ok(outcome?.cluster_authorized_operations),
    }
}

/// The authorized operations on groups of any kind that have the same coordinator. A group that fails is left out.
pub async fn group_operations(
    cluster: &Cluster,
    coordinator: i32,
    ids: &[Str],
) -> Result<Vec<(Str, i32)>, Error> {
    let request = DescribeGroupsRequest { groups: ids.to_vec(), include_authorized_operations: true };
    let response = ask_at_most(cluster, coordinator, &request, VERSION_FOR_ALL_GROUPS).await?;
    let described = response.groups.iter().filter(|group| group.error_code == 0);
    Ok(described.map(|group| (group.group_id.detached(), group.authorized_operations)).collect())
}

pub async fn explain_denial(request: Request, next: Next) -> Response {
    let method = request.method().clone();
    let uri = request.uri().clone();
    let mut response = next.run(request).await;
    if let Some(mut error) = response.extensions_mut().remove::<ApiError>()
        && let Some(code) = error.cause.filter(|code| Resource::denied_by(*code).is_some())
        && let Some(needs) = Needs::of_route(method.as_str(), uri.path())
    {
        error.message = needs.explain(code, error.message);
        // The other headers stay, because REST v2 has media types of its own.
        response.headers_mut().remove(axum::http::header::CONTENT_LENGTH);
        *response.body_mut() = serde_json::to_vec(&error).unwrap_or_default().into();
    }
    response
}

pub fn lacks_on_cluster(operation: &str) -> ApiError {
    ApiError::forbidden(Resource::Cluster.needs(&[operation], None))
}

pub async fn check_topic(access: &Access, topic: &str) -> Result<(), Error> {
    access.cluster.forget(topic);
    access.cluster.topic(topic).await.map(drop)
}

/// A coordinator checks the permission first. It does not find a group of a newer protocol with this request.
pub async fn check_group(access: &Access, group: &str) -> Result<(), Error> {
    let request = DescribeGroupsRequest { groups: vec![group.into()], ..Default::default() };
    let response = access.cluster.coordinator(CoordinatorKind::Group, group).await?.call(&request).await?;
    match response.groups.first().map_or(ErrorCode::UnknownServerError, |it| ErrorCode::from(it.error_code)) {
        ErrorCode::None | ErrorCode::GroupIdNotFound => Ok(()),
        code => Err(Error::Broker(code, None)),
    }
}
