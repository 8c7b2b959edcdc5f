//! Decides whether a topic is written without a schema when no registry can tell whether it has one. Topics without a
//! schema must stay writable for users without access to the registry, so the topic's last records serve as evidence.

use barnabas_schema_client::{Error, Registry};

use super::{Missing, Purpose, REGISTRY_URL, Search, Service};
use crate::ToolExit;
use crate::admin::Admin;
use crate::options::Parsed;

/// The registry with the schemas of a topic. `None` means that records are written as they are.
pub async fn registry_for_writing(
    parsed: &Parsed,
    admin: &Admin,
    topic: &str,
) -> Result<Option<Registry>, ToolExit> {
    if parsed.has("raw") {
        return Ok(None);
    }
    let service = Service::Registry;
    let properties = super::properties(parsed)?;
    let is_named = properties.contains_key(REGISTRY_URL);
    let needs_schema = parsed.has("subject") || parsed.has("message");
    let missing =
        match Search::start(service, Purpose::Records, properties, Some(&admin.cluster)).await.finish() {
            Ok(found) => {
                let registry = super::registry(&found.accept())?;
                match registry.version(&format!("{topic}-value"), None) {
                    Err(denial @ Error::Refused { status: 401 | 403, .. }) if !needs_schema => {
                        Missing::Unusable(ToolExit::from(denial).into_message())
                    }
                    Err(error) if error.is_retriable() => return Err(error.into()),
                    _ => return Ok(Some(registry)),
                }
            }
            Err(missing) if needs_schema => return Err(missing.error(service)),
            Err(missing) => missing,
        };
    let has_schema = record_files::has_schema_ids(admin, topic).await;
    let is_refused = match (&missing, has_schema) {
        (_, Some(true)) | (Missing::Unusable(_), None) => true,
        (Missing::Unusable(_), Some(false)) => is_named,
        // Apache Kafka announces no services, and its new topics must stay writable.
        (Missing::Unknown(_), None) => false,
        (Missing::Absent(_), _) | (Missing::Unknown(_), Some(false)) => return Ok(None),
    };
    let mut cause = missing.describe(service);
    if has_schema == Some(true) {
        cause = format!("The records in {topic} seem to have a schema. {cause}");
    }
    if is_refused {
        return Err(ToolExit::error(format!(
            "{cause} Nothing was written. To write without a schema, use --raw."
        )));
    }
    eprintln!("WARN {cause} The records are written without a schema. With --raw, there is no such warning.");
    Ok(None)
}
