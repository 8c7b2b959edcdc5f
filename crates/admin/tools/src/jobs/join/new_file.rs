//! Prepares the files of a node that has none: asks a running broker for its settings, and completes them with what the
//! command line gives.

use std::net::{TcpListener, ToSocketAddrs, UdpSocket};
use std::path::{Path, PathBuf};

use client::messages::DescribeConfigsRequest;
use client::messages::describe_configs_request::DescribeConfigsResource;
use client::{Admin, Error, Properties, Str};
use cluster_jobs::BrokerStatus;

use super::quorum::Quorum;
use super::settings::{self, NewNode, Template};
use super::{NewFiles, certificate};
use crate::ToolExit;
use crate::connecting::{client_properties, key_values, properties_file, without_java_class};
use crate::jobs::session::Session;
use crate::options::Parsed;

const STATIC_SOURCE: i8 = 4;

/// The node's settings, and the files to write for it. `path` is that of its properties file.
pub async fn prepare(
    session: &mut Session<'_>,
    id: i32,
    path: &Path,
    brokers: &[BrokerStatus],
    quorum: &Quorum,
) -> Result<(Properties, NewFiles), ToolExit> {
    let parsed = session.parsed;
    let source = brokers.iter().find(|one| one.is_online && one.id != id);
    let source =
        source.ok_or_else(|| ToolExit::error("No other broker runs, whose settings this one could take."))?;
    let template = template(&Admin::new(session.cluster.clone()), source.id).await?;
    let old = brokers.iter().find(|one| one.id == id);
    let old_address = old.and_then(|old| split(old.address.as_deref()?));
    // A broker stays registered while it is down, and a removed one must not return.
    let is_only_controller = old.is_none() && quorum.has_voter(id);
    let controller_address = quorum.address(id);
    let controller_address = controller_address.as_deref().and_then(split);
    let node = NewNode {
        id,
        host: host(parsed, source, old_address.or(controller_address).map(|(host, _)| host))?,
        port: port(parsed)?,
        old_port: old_address.map(|(_, port)| port),
        old_controller_port: controller_address.map(|(_, port)| port),
        rack: parsed.value("rack")?.map(str::to_owned).or(old.and_then(|old| old.rack.clone())),
        log_dirs: log_dirs(parsed, id)?,
        is_controller: is_only_controller || quorum.has_voter(id),
        is_only_controller,
        quorum_servers: quorum.servers(),
    };
    if node.rack.is_none() && source.rack.is_some() && !is_only_controller {
        return Err(ToolExit::error("The other brokers have racks. Give this one its own with --rack."));
    }
    // Listening on all addresses would open the port to the network for a moment.
    let derived = settings::derive(&template, &node, |port| TcpListener::bind(("127.0.0.1", port)).is_ok())?;
    let mut properties = derived.properties;
    let mut missing = derived.missing;
    let mut files = NewFiles::new();
    if let Some(key_file) = parsed.value("ca-key")? {
        let store = path.with_extension("pem");
        files.push((store.clone(), certificate::issue(key_file, &quorum.cluster_id, &node.host)?));
        properties.insert("ssl.keystore.location".to_owned(), store.display().to_string());
    }
    if let Some(file) = parsed.value("secrets")? {
        let mut secrets = properties_file(file).map_err(|exit| {
            ToolExit::error(format!(
                "Cannot read the file of --secrets: {}",
                without_java_class(exit).into_message()
            ))
        })?;
        secrets.retain(|key, _| {
            missing.contains(key) && !settings::is_key_store(key) || key.starts_with("config.providers")
        });
        properties.extend(secrets);
    }
    trust_as_the_client_does(parsed, path, &mut properties, &mut files)?;
    properties.extend(key_values(&parsed.values("config"), false).map_err(crate::jobs::session::plain)?);
    missing.retain(|key| !properties.contains_key(key));
    check_complete(&missing, source.id)?;
    let left_out = Vec::from_iter(derived.left_out.into_iter().filter(|key| !properties.contains_key(key)));
    if !left_out.is_empty() {
        session.line.note(&format!(
            "Not copied from broker {}: {}. To set them, use --config.",
            source.id,
            left_out.join(", ")
        ));
    }
    let header = format!(
        "# Node {id}, written by `barnabas broker` with the settings of broker {}. You can edit it.\n",
        source.id
    );
    // This file comes last, because a repeated command takes it as the sign that all are there.
    files.push((path.to_owned(), header + &settings::to_text(&properties)));
    Ok((properties, files))
}

async fn template(admin: &Admin, broker: i32) -> Result<Template, Error> {
    let resource_name = Str::from(broker.to_string());
    let resource = DescribeConfigsResource {
        resource_type: cluster_view::configs::BROKER,
        resource_name,
        configuration_keys: None,
    };
    // A dynamic value hides that of the file, except among the synonyms.
    let request =
        DescribeConfigsRequest { resources: vec![resource], include_synonyms: true, ..Default::default() };
    let mut template = Template::new();
    for result in admin.call_node(broker, &request).await?.results {
        Error::check(result.error_code, result.error_message.as_ref())?;
        for config in result.configs {
            let mut synonyms = config.synonyms.iter();
            if let Some(own) = synonyms.find(|one| one.source == STATIC_SOURCE && one.name == config.name) {
                template.insert(config.name.to_string(), own.value.as_ref().map(Str::to_string));
            }
        }
    }
    Ok(template)
}

fn split(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    Some((host.trim_matches(['[', ']']), port.parse().ok()?))
}

/// By default, the node's old name if this machine has it, or else the address with which it reaches the other broker.
fn host(parsed: &Parsed, source: &BrokerStatus, old: Option<&str>) -> Result<String, ToolExit> {
    if let Some(host) = parsed.value("host")? {
        let is_valid = tls::server_name(host).is_ok() && !matches!(host, "0.0.0.0" | "::");
        let refusal = || {
            ToolExit::error(format!(
                "--host '{host}' is not a name or an address that clients can connect to."
            ))
        };
        return is_valid.then(|| host.to_owned()).ok_or_else(refusal);
    }
    if let Some(old) = old.filter(|old| UdpSocket::bind((*old, 0)).is_ok()) {
        return Ok(old.to_owned());
    }
    let own_address = || {
        let peer = source.address.as_deref()?.to_socket_addrs().ok()?.next()?;
        if peer.ip().is_loopback() {
            return Some("localhost".to_owned());
        }
        // Connecting a UDP socket only chooses the route, and sends nothing.
        let socket = UdpSocket::bind(if peer.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" }).ok()?;
        socket.connect(peer).ok()?;
        Some(socket.local_addr().ok()?.ip().to_string())
    };
    own_address().ok_or_else(|| ToolExit::error("Give the name of this machine with --host."))
}

pub fn port(parsed: &Parsed) -> Result<Option<u16>, ToolExit> {
    let Some(text) = parsed.value("port")? else { return Ok(None) };
    let port = text.parse().ok().filter(|port| *port > 0);
    port.map(Some).ok_or_else(|| ToolExit::error("--port must be from 1 to 65535."))
}

pub fn log_dirs(parsed: &Parsed, id: i32) -> Result<String, ToolExit> {
    let default = format!("broker-{id}");
    let mut paths = Vec::new();
    for path in parsed.value("data")?.unwrap_or(&default).split(',') {
        let path = std::path::absolute(path)
            .map_err(|error| ToolExit::error(format!("--data '{path}': {error}")))?;
        paths.push(path.display().to_string());
    }
    Ok(paths.join(","))
}

/// The other broker's trust store is usually on its own machine, but this command has just verified that broker.
fn trust_as_the_client_does(
    parsed: &Parsed,
    path: &Path,
    properties: &mut Properties,
    files: &mut NewFiles,
) -> Result<(), ToolExit> {
    const LOCATION: &str = "ssl.truststore.location";
    if properties
        .get(LOCATION)
        .is_none_or(|store| Path::new(store).is_absolute() && Path::new(store).exists())
    {
        return Ok(());
    }
    let client = client_properties(parsed)?;
    let store: PathBuf = match (client.get("ssl.truststore.certificates"), client.get(LOCATION)) {
        (Some(pem), _) => {
            let store = path.with_extension("ca.pem");
            files.push((store.clone(), pem_lines(pem)));
            store
        }
        (None, Some(store)) => std::path::absolute(store).unwrap_or_else(|_| store.into()),
        (None, None) => return Ok(()),
    };
    properties.insert(LOCATION.to_owned(), store.display().to_string());
    for key in ["ssl.truststore.type", "ssl.truststore.password"] {
        properties.remove(key);
        properties.extend(client.get(key).map(|value| (key.to_owned(), value.clone())));
    }
    Ok(())
}

/// In a properties file, a certificate has spaces instead of line breaks.
fn pem_lines(pem: &str) -> String {
    let lines = Vec::from_iter(pem.split_whitespace()).join("\n") + "\n";
    lines.replace("-----BEGIN\n", "-----BEGIN ").replace("-----END\n", "-----END ")
}

fn check_complete(missing: &[String], source: i32) -> Result<(), ToolExit> {
    let (stores, passwords): (Vec<&str>, Vec<&str>) =
        missing.iter().map(String::as_str).partition(|key| settings::is_key_store(key));
    let mut lines = Vec::new();
    if !passwords.is_empty() {
        let keys = passwords.join(", ");
        lines.push(format!("Broker {source} does not reveal {keys}. Name a file that has them, such as its own, with --secrets."));
    }
    if !stores.is_empty() {
        let keys = stores.join(", ");
        lines.push(format!("This node needs a certificate of its own. Set {keys} with --config. In a cluster from `barnabas secure`, --ca-key issues one."));
    }
    if lines.is_empty() { Ok(()) } else { Err(ToolExit::error(lines.join("\n"))) }
}
