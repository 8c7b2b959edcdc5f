//! What all resources of v3 have: a kind, a URL, a Confluent resource name (CRN), and links to other resources.

use std::fmt::Display;
use std::sync::Arc;

use axum::extract::{FromRequestParts, OriginalUri};
use axum::http::request::Parts;
use client::Cluster;
use client::messages::metadata_response::MetadataResponseTopic;
use gateway::{Access, ApiError, Gateway};
use serde::Serialize;
use utoipa::ToSchema;

use crate::errors::in_v3;
use crate::lookup;
use crate::request::{Names, escaped, origin};

/// One request to v3.
pub struct Call {
    pub access: Access,
    pub names: Names,
    /// The URL of `/v3/clusters`, with the prefix that the caller has used.
    pub clusters_url: String,
    /// The place of the cluster.
    pub root: Place,
    /// The URL of the request, without its query.
    pub url: String,
}

impl FromRequestParts<Arc<Gateway>> for Call {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, gateway: &Arc<Gateway>) -> Result<Call, ApiError> {
        let names = Names::from_request_parts(parts, gateway).await?;
        let access = Access::from_request_parts(parts, gateway).await?;
        let origin = origin(&parts.headers, gateway);
        let path = parts.extensions.get::<OriginalUri>().map_or(&parts.uri, |original| &original.0).path();
        let prefix = if path.starts_with("/kafka/") { "/kafka" } else { "" };
        let clusters_url = format!("{origin}{prefix}/v3/clusters");
        let id = escaped(&access.cluster_id);
        let root = Place { url: format!("{clusters_url}/{id}"), name: format!("crn:///kafka={id}") };
        Ok(Call { access, names, clusters_url, root, url: format!("{origin}{path}") })
    }
}

impl Call {
    pub fn cluster(&self) -> &Cluster {
        &self.access.cluster
    }

    pub fn cluster_id(&self) -> String {
        self.access.cluster_id.clone()
    }

    /// The topic that the path names.
    pub async fn topic(&self) -> Result<MetadataResponseTopic, ApiError> {
        lookup::topic(self.cluster(), self.names.text("topic_name"), false).await.map_err(in_v3)
    }

    /// The topic and the index of the partition that the path names.
    pub async fn partition(&self) -> Result<(MetadataResponseTopic, i32), ApiError> {
        let index = self.names.number("partition_id")?;
        let topic = self.topic().await?;
        lookup::partition(&topic, index).map_err(in_v3)?;
        Ok((topic, index))
    }
}

/// The URL and the CRN of a resource.
#[derive(Clone)]
pub struct Place {
    url: String,
    name: String,
}

impl Place {
    /// The place of the item `id` in a list below this resource. CRNs have the singular of the list's name.
    pub fn item(&self, list: &str, id: impl Display) -> Place {
        let (id, singular) = (id.to_string(), list.strip_suffix('s').unwrap_or(list));
        let id = escaped(&id);
        Place { url: format!("{}/{list}/{id}", self.url), name: format!("{}/{singular}={id}", self.name) }
    }

    /// The place of a list or a single resource below this one.
    pub fn part(&self, name: &str) -> Place {
        Place { url: format!("{}/{name}", self.url), name: format!("{}/{name}", self.name) }
    }

    /// The place of a partition below the cluster.
    pub fn partition(&self, topic: &str, index: i32) -> Place {
        self.item("topics", topic).item("partitions", index)
    }

    pub fn head(&self, kind: &'static str) -> Head {
        Head { kind, metadata: Metadata { url: self.url.clone(), resource_name: Some(self.name.clone()) } }
    }

    /// The head of a resource that has no name, and is found by a query.
    pub fn head_with_query(&self, kind: &'static str, query: &str) -> Head {
        Head { kind, metadata: Metadata { url: format!("{}?{query}", self.url), resource_name: None } }
    }

    pub fn link(self) -> Link {
        Link { related: self.url }
    }
}

#[derive(Serialize, ToSchema)]
#[schema(as = Resource)]
pub struct Head {
    kind: &'static str,
    metadata: Metadata,
}

#[derive(Serialize, ToSchema)]
#[schema(as = ResourceMetadata)]
struct Metadata {
    #[serde(rename = "self")]
    url: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    resource_name: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = Relationship)]
pub struct Link {
    related: String,
}
