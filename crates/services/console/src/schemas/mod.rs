//! The subjects of the cluster's schema registry. The console asks through Confluent's REST API, so any registry with
//! that API works.

mod compatibility;
mod example;
mod subjects;
mod versions;

use std::sync::Arc;

use barnabas_schema_client::{Error, Registry, changes, escape};
use gateway::{Access, ApiError, Routes, routes};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use utoipa::IntoParams;

use crate::recent::Recent;

/// The rows of a list about which the registry is asked at the same time.
const ROWS_AT_ONCE: usize = 4;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct SubjectPath {
    subject: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Deletion {
    /// Also removes the schemas' ids, so that messages with them cannot be read any more.
    #[serde(default)]
    permanent: bool,
}

pub fn routes() -> Routes {
    Routes::new()
        .routes(routes!(subjects::registry_detail))
        .routes(routes!(subjects::subject_rows))
        .routes(routes!(subjects::subject_detail, subjects::delete_subject))
        .routes(routes!(versions::version_rows, versions::register_version))
        .routes(routes!(versions::version_detail, versions::delete_version))
        .routes(routes!(example::version_example))
        .routes(routes!(versions::versions_of_id))
        .routes(routes!(compatibility::check_schema))
        .routes(routes!(compatibility::set_default_level))
        .routes(routes!(compatibility::set_subject_level))
}

/// The subjects that the caller's login has last seen. There are none while the registry fails.
pub async fn recent_subjects(access: &Access) -> Arc<Vec<String>> {
    #[derive(Default)]
    struct Subjects(Recent<Vec<String>>);
    let Some(registry) = access.registry().cloned() else { return Arc::default() };
    let reading = async move { get(&registry, "/subjects".to_owned()).await.unwrap_or_default() };
    access.shared::<Subjects>().0.get(reading).await
}

fn registry(access: &Access) -> Result<&Registry, ApiError> {
    let none = "This cluster has no schema registry. The console's page Schemas says how to add one.";
    access.registry().ok_or_else(|| ApiError::not_found(none))
}

/// The registry, if the caller may change it. See `Access::check_schema_change`.
async fn registry_to_change<'a>(
    access: &'a Access,
    own_topic: Option<&str>,
) -> Result<&'a Registry, ApiError> {
    access.check_schema_change(own_topic).await?;
    registry(access)
}

fn subject_path(subject: &str) -> String {
    format!("/subjects/{}", escape(subject))
}

async fn call(
    registry: &Registry,
    method: &'static str,
    path: String,
    body: Option<Value>,
) -> Result<Value, Error> {
    registry.run(move |registry| registry.call(method, &path, body.as_ref())).await
}

async fn get<T: DeserializeOwned>(registry: &Registry, path: String) -> Result<T, Error> {
    parse(call(registry, "GET", path, None).await?)
}

/// None if the registry says that it lacks what the path names.
async fn find<T: DeserializeOwned>(registry: &Registry, path: String) -> Result<Option<T>, Error> {
    match get(registry, path).await {
        Err(Error::Refused { status: 404, .. }) => Ok(None),
        outcome => outcome.map(Some),
    }
}

fn parse<T: DeserializeOwned>(answer: Value) -> Result<T, Error> {
    let unusable = |error| Error::Unavailable(format!("The schema registry's response is unusable: {error}"));
    serde_json::from_value(answer).map_err(unusable)
}

async fn delete(registry: &Registry, path: String, Deletion { permanent }: Deletion) -> Result<(), Error> {
    registry.run(move |registry| changes::delete(registry, &path, permanent)).await
}
