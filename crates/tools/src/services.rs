//! Finds the schema registry and Connect. Their keys in a file of client properties are those of the console.

use barnabas_schema_client::{Error, Registry};
use client::Properties;

use crate::admin::Admin;
use crate::options::{OptionDefinition, Parsed, text};
use crate::{ToolExit, connecting};

pub const REGISTRY_URL: &str = barnabas_schema_client::URL_KEY;
pub const CONNECT_URL: &str = "connect.url";
/// The resource type of a broker in DescribeConfigs.
const BROKER: i8 = 4;

pub const REGISTRY_OPTION: OptionDefinition = text(
    "schema-registry-url",
    "url",
    "The schema registry (default: that of the profile, or else the one inside the nodes).",
);

impl From<Error> for ToolExit {
    fn from(error: Error) -> ToolExit {
        ToolExit::Error(error.to_string())
    }
}

/// The properties for a command that talks only to a service, with its URL at `key`. The service on this machine is the
/// default, unless the properties are those of a cluster elsewhere.
pub fn properties(parsed: &Parsed, option: &str, key: &str, default: &str) -> Result<Properties, ToolExit> {
    let mut properties = with_url(parsed, option, key)?;
    if !properties.contains_key(key) {
        if properties.get("bootstrap.servers").is_some_and(|servers| !is_local(servers)) {
            return Err(ToolExit::error(format!(
                "The profile or file has no {key}. Add it, or give --{option}."
            )));
        }
        properties.insert(key.to_owned(), default.to_owned());
    }
    Ok(properties)
}

pub fn with_url(parsed: &Parsed, option: &str, key: &str) -> Result<Properties, ToolExit> {
    let mut properties = connecting::all_properties(parsed.value("command-config")?)?;
    properties.extend(parsed.value(option)?.map(|url| (key.to_owned(), url.to_owned())));
    Ok(properties)
}

pub fn is_local(address: &str) -> bool {
    ["localhost:", "127.0.0.1:", "[::1]:"].iter().any(|start| address.starts_with(start))
}

pub fn registry(properties: &Properties) -> Result<Registry, ToolExit> {
    let registry = Registry::from_properties(properties)?;
    for warning in registry.warnings() {
        eprintln!("WARN {warning}");
    }
    Ok(registry)
}

/// The registry for the records of a cluster: the one that is named, or the one inside its nodes.
pub async fn registry_of_cluster(parsed: &Parsed, admin: &Admin) -> Result<Option<Registry>, ToolExit> {
    if parsed.has("raw") {
        return Ok(None);
    }
    let mut properties = with_url(parsed, REGISTRY_OPTION.name, REGISTRY_URL)?;
    if !properties.contains_key(REGISTRY_URL) {
        let is_plain = properties.get("security.protocol").is_none_or(|name| name.trim() == "PLAINTEXT");
        let Some(url) = registry_in_nodes(admin, is_plain).await? else { return Ok(None) };
        properties.insert(REGISTRY_URL.to_owned(), url);
    }
    registry(&properties).map(Some)
}

/// Fails if the cluster has a registry whose URL cannot be known. Records would otherwise bypass their schemas.
pub async fn registry_in_nodes(admin: &Admin, is_plain: bool) -> Result<Option<String>, ToolExit> {
    let mut has_registry = false;
    for broker in admin.metadata(Some(&[])).await?.brokers {
        // Many users may not read the configs of brokers.
        let Ok(results) = admin.configs(BROKER, &[broker.node_id.to_string()], false).await else { break };
        let find =
            |key: &str| results.iter().flat_map(|result| &result.configs).find(|config| config.name == key);
        // The value of this one is a secret.
        if find("confluent.schema.registry.url").is_some() {
            has_registry = true;
            break;
        }
        let listener = find("barnabas.schema.registry.listener").and_then(|config| config.value.as_deref());
        let Some((host, port)) = listener.and_then(|address| address.rsplit_once(':')) else { continue };
        has_registry = true;
        let host = if matches!(host, "0.0.0.0" | "[::]") { broker.host.as_str() } else { host };
        let address = format!("{host}:{port}");
        if is_plain && (!is_local(&address) || is_local(&format!("{}:", broker.host))) {
            return Ok(Some(format!("http://{address}")));
        }
    }
    if has_registry {
        let text = "The cluster has a schema registry. Name it with --schema-registry-url, or use --raw.";
        return Err(ToolExit::error(text));
    }
    Ok(None)
}
