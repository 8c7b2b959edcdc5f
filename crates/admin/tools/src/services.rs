//! Finds a cluster's schema registry and its Connect workers, in the same way for all commands. Their keys in a file of
//! client properties are those of the console.

mod announcements;
mod credentials;
pub mod denials;
mod search;
mod writing;

use barnabas_schema_client::{Error, Registry};
use client::Properties;
use serde::{Deserialize, Serialize};

pub use announcements::Announcement;
pub use search::{Found, Missing, Purpose, Search};
pub use writing::registry_for_writing;

use crate::admin::Admin;
use crate::default_broker::DEFAULT_SERVER;
use crate::options::{OptionDefinition, Parsed, text};
use crate::{ToolExit, connecting};

pub const REGISTRY_URL: &str = barnabas_schema_client::URL_KEY;
pub const CONNECT_URL: &str = "connect.url";
const SERVERS: &str = "bootstrap.servers";

pub const REGISTRY_OPTION: OptionDefinition = text(
    "schema-registry-url",
    "url",
    "The schema registry (default: that of the profile, or else the cluster's own).",
);
pub const CONNECT_OPTION: OptionDefinition =
    text("connect-url", "url", "A Connect worker (default: that of the profile, or else the cluster's own).");
pub const SERVERS_OPTION: OptionDefinition =
    text("bootstrap-server", "host:port,…", "The cluster whose service is used (default: localhost:9092).");

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Service {
    Registry,
    Connect,
}

impl Service {
    fn title(self) -> &'static str {
        match self {
            Service::Registry => "schema registry",
            Service::Connect => "Connect worker",
        }
    }

    fn option(self) -> &'static str {
        match self {
            Service::Registry => REGISTRY_OPTION.name,
            Service::Connect => CONNECT_OPTION.name,
        }
    }

    /// The client property with this ending.
    fn key(self, name: &str) -> String {
        match self {
            Service::Registry => format!("schema.registry.{name}"),
            Service::Connect => format!("connect.{name}"),
        }
    }

    pub(crate) fn default_url(self) -> &'static str {
        match self {
            Service::Registry => "http://localhost:8081",
            Service::Connect => "http://localhost:8083",
        }
    }
}

impl From<Error> for ToolExit {
    fn from(error: Error) -> ToolExit {
        ToolExit::Error(match error {
            Error::Refused { status, .. } => denials::explain(Service::Registry, status, error.to_string()),
            _ => error.to_string(),
        })
    }
}

/// The properties of the profile or the file, with the URLs of the command line.
pub fn properties(parsed: &Parsed) -> Result<Properties, ToolExit> {
    let mut properties = connecting::all_properties(parsed.value("command-config")?)?;
    for service in [Service::Registry, Service::Connect] {
        properties.extend(parsed.value(service.option())?.map(|url| (service.key("url"), url.to_owned())));
    }
    Ok(properties)
}

/// The service for a command that needs brokers only to find it.
pub fn find(parsed: &Parsed, service: Service, mut purpose: Purpose) -> Result<Found, ToolExit> {
    let mut properties = properties(parsed)?;
    // The default URL stands for a missing one only in the settings of a local cluster, whatever the command line adds.
    let is_local = properties.get(SERVERS).is_none_or(|servers| {
        ["localhost:", "127.0.0.1:", "[::1]:"].iter().any(|start| servers.starts_with(start))
    });
    if let Some(servers) = parsed.value(SERVERS_OPTION.name)? {
        if properties.contains_key(&service.key("url")) && !parsed.has(service.option()) {
            return Err(ToolExit::error(format!(
                "The profile or file names a {}, which may not be that of --bootstrap-server. Choose one with --{}.",
                service.title(),
                service.option()
            )));
        }
        properties.insert(SERVERS.to_owned(), servers.to_owned());
    }
    if !properties.contains_key(SERVERS) {
        purpose = Purpose::AnyCluster;
        properties.insert(SERVERS.to_owned(), DEFAULT_SERVER.to_owned());
    }
    let mut search =
        connecting::block_on(async { Ok(Search::start(service, purpose, properties, None).await) })?;
    search.trusts_default_port = is_local;
    search.finish().map_err(|missing| missing.error(service))
}

pub fn registry(properties: &Properties) -> Result<Registry, ToolExit> {
    let registry = Registry::from_properties(properties)?;
    for warning in registry.warnings() {
        eprintln!("WARN {warning}");
    }
    Ok(registry)
}

/// Finishes a search that may wait for a registry. Fails if the cluster has one that cannot be used.
pub type PendingRegistry = Box<dyn FnOnce() -> Result<Option<Registry>, ToolExit>>;

/// The registry for reading a cluster's records.
pub async fn registry_of_cluster(parsed: &Parsed, admin: &Admin) -> Result<PendingRegistry, ToolExit> {
    if parsed.has("raw") {
        return Ok(Box::new(|| Ok(None)));
    }
    let service = Service::Registry;
    let search = Search::start(service, Purpose::Records, properties(parsed)?, Some(&admin.cluster)).await;
    let finish = move || match search.finish() {
        Ok(found) => registry(&found.accept()).map(Some),
        Err(Missing::Absent(_)) => Ok(None),
        Err(missing) => Err(missing.error(service)),
    };
    // A mistake on the command line is reported even if no record has a schema.
    if parsed.has(service.option()) {
        let registry = finish()?;
        return Ok(Box::new(|| Ok(registry)));
    }
    Ok(Box::new(finish))
}
