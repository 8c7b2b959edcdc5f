//! Asks the cluster whether a caller may describe a subject. History and alerts need that, because their samples are
//! taken with the console's own login.

use client::messages::DescribeGroupsRequest;
use client::{CoordinatorKind, Error, ErrorCode};
use gateway::Access;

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
