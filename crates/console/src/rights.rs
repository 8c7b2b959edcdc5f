//! Names the permission that a denied request needs, and asks the cluster whether a caller may describe a subject. History
//! and alerts need the latter, because their samples are taken with the console's own login.

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use client::messages::DescribeGroupsRequest;
use client::{CoordinatorKind, Error, ErrorCode};
use cluster_jobs::permissions::{Needs, Resource};
use gateway::{Access, ApiError};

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
