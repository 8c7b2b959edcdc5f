//! Chooses between the cluster's Connect and the Java workers beside it, which are a group of their own. The console shows
//! the connectors of both as one list. The first has a name or a class that both have.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use barnabas_schema_client::escape;
use gateway::{ApiError, TargetConnect};
use serde::de::{DeserializeOwned, IgnoredAny};

use super::{CLASS_KEY, Config, ConnectorPath};

/// The connectors of both groups, by name.
pub struct Listing<'a, T> {
    pub connectors: BTreeMap<String, (&'a TargetConnect, T)>,
    /// Why connectors of the Java workers are missing.
    pub omission: Option<String>,
}

/// Reads a path whose answer has a member for each connector. It does not fail because the Java workers are down.
pub async fn list<'a, T: DeserializeOwned>(
    connect: &'a TargetConnect,
    path: &str,
) -> Result<Listing<'a, T>, ApiError> {
    let read = async |group: &'a TargetConnect| {
        let all: BTreeMap<String, T> = group.get(path).await?;
        Ok::<_, ApiError>(BTreeMap::from_iter(all.into_iter().map(|(name, one)| (name, (group, one)))))
    };
    let Some(java) = connect.java() else {
        return Ok(Listing { connectors: read(connect).await?, omission: None });
    };
    let (first, second) = tokio::join!(read(connect), read(java));
    let first = first?;
    let mut connectors = match second {
        Ok(second) => second,
        Err(error) => return Ok(Listing { connectors: first, omission: Some(error.message) }),
    };
    let omission = first.keys().find(|name| connectors.contains_key(*name)).map(|name| {
        format!(
            "The Java workers also have a connector named {name}, which is not shown. Give it another name."
        )
    });
    connectors.extend(first);
    Ok(Listing { connectors, omission })
}

async fn has(connect: &TargetConnect, path: &str) -> Result<bool, ApiError> {
    match connect.get::<IgnoredAny>(path).await {
        Err(error) if error.status == StatusCode::NOT_FOUND => Ok(false),
        outcome => outcome.map(|_| true),
    }
}

/// The group that has the connector.
pub async fn owner<'a>(
    connect: &'a TargetConnect,
    path: &ConnectorPath,
) -> Result<&'a TargetConnect, ApiError> {
    match connect.java() {
        Some(java) if !has(connect, &path.below("")).await? => Ok(java),
        _ => Ok(connect),
    }
}

/// The group that has the class of the config.
pub async fn for_class<'a>(
    connect: &'a TargetConnect,
    config: &Config,
) -> Result<&'a TargetConnect, ApiError> {
    let (Some(java), Some(class)) = (connect.java(), config.get(CLASS_KEY)) else { return Ok(connect) };
    let is_built_in = has(connect, &format!("/connector-plugins/{}/config", escape(class.trim()))).await?;
    Ok(if is_built_in { connect } else { java })
}

/// The group for a new connector. Two sinks with one name would share a consumer group, and each would miss records.
pub async fn for_new<'a>(
    connect: &'a TargetConnect,
    path: &ConnectorPath,
    config: &Config,
) -> Result<&'a TargetConnect, ApiError> {
    let Some(java) = connect.java() else { return Ok(connect) };
    for group in [connect, java] {
        if has(group, &path.below("")).await? {
            return Err(ApiError::new(409, format!("Connector {} already exists", path.connector)));
        }
    }
    for_class(connect, config).await
}
