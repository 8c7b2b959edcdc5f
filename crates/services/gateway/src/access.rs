//! The extractor that gives a handler its caller's connections to a cluster.

use std::sync::Arc;

use axum::extract::{FromRequestParts, RawPathParams};
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use barnabas_http::{Credentials, KeepAlive};
use barnabas_schema_client::Registry;
use client::messages::metadata_request::MetadataRequestTopic;
use client::messages::{DescribeClusterRequest, MetadataRequest};
use client::{AclOperation, Admin, Cluster};
use futures_util::future::BoxFuture;

use crate::logins::{Login, Proof};
use crate::{ApiError, Gateway, Target, TargetConnect};

/// A caller's login at the cluster that the path's `{cluster_id}` names, or else at the first cluster.
#[derive(Clone)]
pub struct Access {
    /// All requests of the caller share these connections.
    pub cluster: Cluster,
    pub cluster_id: String,
    /// For display only.
    pub principal: String,
    login: Arc<Login>,
    /// Replaces the login's client of Connect after a single sign-on, whose token changes.
    connect: Option<TargetConnect>,
}

impl Access {
    pub fn admin(&self) -> Admin {
        Admin::new(self.cluster.clone())
    }

    pub fn target(&self) -> &Target {
        &self.login.target
    }

    /// The cluster's schema registry, if one is configured. Its methods block, so call them inside [`Registry::run`].
    pub fn registry(&self) -> Option<&Registry> {
        self.login.registry.as_ref()
    }

    pub(crate) fn unguarded_connect(&self) -> Option<&TargetConnect> {
        self.connect.as_ref().or(self.login.connect.as_ref())
    }

    /// The one value of this type for this login. It is dropped when no request has used the login for five minutes and
    /// no `Access` is left, so it must not hold an `Access` itself.
    pub fn shared<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        self.login.shared.get()
    }

    /// New connections with the same login, for requests that wait: a broker answers a connection's requests in order.
    pub async fn own_cluster(&self) -> Result<Cluster, ApiError> {
        Ok(self.login.own_connections())
    }

    /// Whether both have presented the same credentials to the same cluster.
    pub fn same_login(&self, other: &Access) -> bool {
        self.login.key == other.login.key
    }

    /// Whether the cluster allows the caller this operation on the cluster itself.
    pub fn may(&self, operation: AclOperation) -> BoxFuture<'_, Result<bool, ApiError>> {
        Box::pin(async move {
            let request =
                DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
            let operations = self.admin().call(&request).await?.cluster_authorized_operations;
            Ok(operations & 1 << operation as i8 != 0)
        })
    }

    /// Whether the cluster allows the caller this operation on a topic. The topic need not exist.
    pub fn may_on_topic<'a>(
        &'a self,
        operation: AclOperation,
        topic: &'a str,
    ) -> BoxFuture<'a, Result<bool, ApiError>> {
        Box::pin(async move {
            let request = MetadataRequest {
                topics: Some(vec![MetadataRequestTopic { name: Some(topic.into()), ..Default::default() }]),
                allow_auto_topic_creation: false,
                include_topic_authorized_operations: true,
                ..Default::default()
            };
            // Without a right to describe the topic, the operations are `i32::MIN`, which has no such bit.
            let topics = self.admin().call(&request).await?.topics;
            Ok(topics.iter().any(|topic| topic.topic_authorized_operations & 1 << operation as i8 != 0))
        })
    }

    /// Ends when the cluster refuses the caller's credentials. A response that takes long races with it, because a broker
    /// keeps the connections of a deleted user open.
    pub async fn revoked(self) -> ApiError {
        loop {
            tokio::time::sleep(self.target().trust_time / 4).await;
            match self.login.confirm().await {
                Err(error) if error.status == StatusCode::UNAUTHORIZED => return error,
                _ => {}
            }
        }
    }
}

impl Gateway {
    /// Logs in at one cluster with the credentials of a request: its header `Authorization`, or its session.
    pub async fn access(&self, target: &Arc<Target>, headers: &HeaderMap) -> Result<Access, ApiError> {
        let proof = match headers.get(AUTHORIZATION).filter(|_| target.needs_login()) {
            Some(header) => {
                Some(Proof::Given(Credentials::parse(header.as_bytes()).map_err(ApiError::unauthorized)?))
            }
            None => self.sessions.proof(self, headers, &target.name),
        };
        let login = self.logins.get(target, proof.as_ref()).await?;
        let connect = match (&proof, &target.connect) {
            (Some(Proof::Grant(grant)), Some(connect)) => {
                Some(connect.of_caller(Some(&Credentials::Token(grant.access_token().await?))))
            }
            _ => None,
        };
        let (cluster, cluster_id) = (login.cluster.clone(), login.cluster_id.clone());
        Ok(Access { cluster, cluster_id, principal: login.principal.clone(), login, connect })
    }

    /// Logs in at the cluster with this id or name. The gateway learns a cluster's id at the first login.
    async fn find(&self, id: &str, headers: &HeaderMap) -> Result<Access, ApiError> {
        let has_id = |target: &&Arc<Target>| target.cluster_id.get().is_some_and(|known| known == id);
        let mut targets = self.targets.iter();
        if let Some(target) = targets.clone().find(has_id).or_else(|| targets.find(|it| it.name == id)) {
            return self.access(target, headers).await;
        }
        let mut failure = None;
        for target in self.targets.iter().filter(|target| target.cluster_id.get().is_none()) {
            match self.access(target, headers).await {
                Ok(access) if access.cluster_id == id => return Ok(access),
                Ok(_) => {}
                Err(error) => failure = Some(error),
            }
        }
        Err(failure.unwrap_or_else(|| ApiError::not_found(format!("Cluster {id} cannot be found."))))
    }
}

impl FromRequestParts<Arc<Gateway>> for Access {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, gateway: &Arc<Gateway>) -> Result<Access, ApiError> {
        Access::of_request(parts, gateway).await
    }
}

impl Access {
    /// Boxed, because nearly every handler would otherwise contain the whole login.
    fn of_request<'a>(
        parts: &'a mut Parts,
        gateway: &'a Arc<Gateway>,
    ) -> BoxFuture<'a, Result<Access, ApiError>> {
        Box::pin(async move {
            let names = RawPathParams::from_request_parts(parts, gateway).await;
            let names = names.map_err(|rejection| ApiError::bad_request(rejection.body_text()))?;
            let access = match (names.iter().find(|(name, _)| *name == "cluster_id"), gateway.targets.first())
            {
                (Some((_, id)), _) => gateway.find(id, &parts.headers).await?,
                (None, Some(first)) => gateway.access(first, &parts.headers).await?,
                (None, None) => return Err(ApiError::not_found("No cluster is configured.")),
            };
            if let Some(keep_alive) = parts.extensions.get::<KeepAlive>() {
                keep_alive.grant();
            }
            Ok(access)
        })
    }
}
