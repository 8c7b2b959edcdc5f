//! Connects the tools to the cluster that is specified by --bootstrap-server, --command-config and --command-property.
//! A profile, or else `BARNABAS_COMMAND_CONFIG`, gives the file of every command that has no --command-config.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::Pin;
use std::sync::{Mutex, PoisonError};

use client::{ClientConfig, ClientKind, Cluster, ConsumerConfig, Properties, ShareConsumer};

use crate::options::Parsed;
use crate::{ToolExit, http_port, profiles};

const BROKER_LISTS: [&str; 2] = ["bootstrap.servers", "metadata.broker.list"];
/// Names of librdkafka, and the starts of the names that would count instead of them.
const RIVALS: [(&[&str], &[&str]); 4] = [
    (&["sasl.username", "sasl.password", "sasl.kerberos.keytab"], &["sasl.jaas.config"]),
    (&["ssl.ca.location", "ssl.ca.pem"], &["ssl.truststore.", "ssl.ca."]),
    (
        &["ssl.certificate.location", "ssl.certificate.pem"],
        &["ssl.keystore.certificate.", "ssl.certificate."],
    ),
    (
        &["ssl.key.location", "ssl.key.pem"],
        &[
            "ssl.keystore.key",
            "ssl.keystore.location",
            "ssl.keystore.password",
            "ssl.keystore.type",
            "ssl.key.location",
            "ssl.key.pem",
        ],
    ),
];
const CONFIG_VARIABLE: &str = "BARNABAS_COMMAND_CONFIG";

/// The file of the profile, or else the one that `BARNABAS_COMMAND_CONFIG` names, unless the variable is empty.
pub fn default_config() -> Option<String> {
    let of_profile = profiles::current().map(|name| profiles::path(&name).into_os_string());
    let path = of_profile.or_else(|| std::env::var_os(CONFIG_VARIABLE));
    path.map(|path| path.to_string_lossy().into_owned()).filter(|path| !path.is_empty())
}

/// Reads the properties of a client of brokers from the file that an option names, or else from the default file.
pub fn command_config(path: Option<&str>) -> Result<Properties, ToolExit> {
    all_properties(path).map(of_brokers)
}

/// Removes the properties of the schema registry and of Connect.
pub fn of_brokers(mut properties: Properties) -> Properties {
    let is_of_connect = |key: &str| {
        ["connect.url", "connect.basic.", "connect.bearer.", "connect.ssl."]
            .iter()
            .any(|it| key.starts_with(it))
    };
    properties.retain(|key, _| !barnabas_schema_client::is_setting(key) && !is_of_connect(key));
    properties
}

pub fn security_protocol(properties: &Properties) -> String {
    properties.get("security.protocol").map_or("PLAINTEXT", |name| name.trim()).to_uppercase()
}

/// The caller's user name. With a certificate, a token or Kerberos, only the brokers know it.
pub fn caller(properties: &Properties) -> Option<String> {
    match security_protocol(properties).as_str() {
        "PLAINTEXT" => Some("ANONYMOUS".to_owned()),
        "SSL" => None,
        _ if !properties.contains_key("sasl.jaas.config") => {
            client::resolve_properties(properties).ok()?.0.get("sasl.username").cloned()
        }
        _ if properties.get("sasl.jaas.config")?.contains("tokenauth") => None,
        _ => {
            let login = sasl::user_info(&client::resolve_properties(properties).ok()?.0).ok()?;
            // With a second colon, the end of the name is not known.
            let (name, _) = login.split_once(':').filter(|(_, rest)| !rest.contains(':'))?;
            Some(name.to_owned())
        }
    }
}

/// The properties for `produce` and `consume`. A profile may have those of both.
pub fn record_client_properties(parsed: &Parsed) -> Result<Properties, ToolExit> {
    let of_file = command_config(parsed.value("command-config")?)?;
    let mut properties = with_overrides(&of_file, key_values(&parsed.values("command-property"), false)?)?;
    check_for(&[ClientKind::Admin, ClientKind::Producer, ClientKind::Consumer], &properties)?;
    properties.insert("bootstrap.servers".to_owned(), parsed.required("bootstrap-server")?.to_owned());
    Ok(properties)
}

/// An override also replaces a setting that the file has under the other client's name.
fn with_overrides(of_file: &Properties, overrides: Properties) -> Result<Properties, ToolExit> {
    if BROKER_LISTS.iter().any(|name| overrides.contains_key(*name)) {
        return Err(ToolExit::error("A property cannot name the brokers here. Use --bootstrap-server."));
    }
    // The names of TLS and SASL are translated only together with a protocol.
    let protocol =
        overrides.get_key_value("security.protocol").or(of_file.get_key_value("security.protocol"));
    let mut properties = Properties::new();
    for mut layer in [without_rivals(of_file.clone(), &overrides), overrides.clone()] {
        layer.extend(protocol.map(|(key, value)| (key.clone(), value.clone())));
        properties.extend(client::translate_properties(&layer).into_owned());
    }
    Ok(properties)
}

/// Removes the file's login and stores where the overrides give others under librdkafka's names.
fn without_rivals(mut of_file: Properties, overrides: &Properties) -> Properties {
    for (names, rivals) in RIVALS {
        if names.iter().any(|name| overrides.get(*name).is_some_and(|value| !value.is_empty())) {
            of_file.retain(|key, _| !rivals.iter().any(|rival| key.starts_with(rival)));
        }
    }
    of_file
}

/// Kafka's tools ignore librdkafka's names of producer settings. The old Scala producer had some of them too, so an old
/// file would lower `acks` or turn idempotence off.
pub fn ignore_producer_aliases(properties: &mut Properties) {
    if !crate::own_command::is_running() {
        client::remove_librdkafka_producer_names(properties)
            .iter()
            .for_each(|warning| crate::java::warn(warning));
    }
}

/// Renames kcat's `metadata.broker.list`, because the tools read and replace `bootstrap.servers`.
pub fn with_bootstrap_servers(mut properties: Properties) -> Properties {
    let lists: Properties = BROKER_LISTS.iter().filter_map(|name| properties.remove_entry(*name)).collect();
    properties.extend(client::translate_properties(&lists).into_owned());
    properties
}

/// Like `command_config`, with the properties of the services.
pub fn all_properties(path: Option<&str>) -> Result<Properties, ToolExit> {
    read_config(path).map(with_bootstrap_servers)
}

fn read_config(path: Option<&str>) -> Result<Properties, ToolExit> {
    if let (None, Some(name)) = (path, profiles::current()) {
        return profiles::read(&name);
    }
    match (path, default_config()) {
        (Some(path), _) => properties_file(path),
        (None, None) => Ok(Properties::new()),
        (None, Some(path)) => properties_file(&path).map_err(|stop| match without_java_class(stop) {
            ToolExit::Error(text) => ToolExit::Error(format!("{CONFIG_VARIABLE}: {text}")),
            stop => stop,
        }),
    }
}

/// The brokers for a command that needs no --bootstrap-server. The file's `bootstrap.servers` counts if the file comes
/// from the variable or has a `security.protocol`. With other files such commands have always used the default.
pub fn configured_servers(path: Option<&str>) -> Option<String> {
    let mut properties = command_config(path).ok()?;
    let is_secured = properties.get("security.protocol").is_some_and(|name| name.trim() != "PLAINTEXT");
    properties.remove("bootstrap.servers").filter(|_| path.is_none() || is_secured)
}

/// Reads a properties file. If the file cannot be read, the error has the text of Kafka's tools.
pub fn properties_file(path: &str) -> Result<Properties, ToolExit> {
    let bytes = std::fs::read(path).map_err(|error| {
        let class = match error.kind() {
            std::io::ErrorKind::NotFound => "NoSuchFileException",
            std::io::ErrorKind::PermissionDenied => "AccessDeniedException",
            _ => "FileSystemException",
        };
        ToolExit::error(format!("java.nio.file.{class}: {path}"))
    })?;
    parse_properties(path, &bytes).map_err(|error| ToolExit::error(format!("{path}: {error}")))
}

/// Parses the bytes of the file at `path`, and warns of its suspicious lines. A tool may read its file several times.
pub fn parse_properties(path: &str, bytes: &[u8]) -> Result<Properties, client::Error> {
    static CHECKED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    if CHECKED.lock().unwrap_or_else(PoisonError::into_inner).insert(path.to_owned()) {
        for warning in text::mistakes::warnings(path.as_ref(), bytes) {
            eprintln!("WARN {warning}");
        }
    }
    client::parse_properties(bytes)
}

/// Replaces the Java exception class in an error of `properties_file` by plain words.
pub fn without_java_class(stop: ToolExit) -> ToolExit {
    let ToolExit::Error(text) = &stop else { return stop };
    let classes = [("NoSuchFile", "No such file or directory"), ("AccessDenied", "Permission denied")];
    let plain = classes.into_iter().find_map(|(class, words)| {
        let path = text.strip_prefix(&format!("java.nio.file.{class}Exception: "))?;
        Some(ToolExit::error(format!("{path} ({words})")))
    });
    plain.unwrap_or(stop)
}

/// Refuses properties that a user may not set for this kind of client, and warns on stderr about properties
/// that have no effect.
pub fn check(kind: ClientKind, given: &Properties) -> Result<(), client::Error> {
    check_for(&[kind], given)
}

/// Like `check`, for a tool that passes the same properties to clients of several kinds.
pub fn check_for(kinds: &[ClientKind], given: &Properties) -> Result<(), client::Error> {
    let warnings = client::check_properties(kinds, given)?;
    if !crate::own_command::is_running() {
        client::check_as_in_java(kinds, given)?;
    }
    warnings.iter().for_each(|warning| crate::java::warn(warning));
    Ok(())
}

/// Refuses text that is not a list of `host:port`, separated by commas.
pub fn check_servers(servers: &str) -> Result<(), ToolExit> {
    let is_server = |server: &str| {
        server
            .trim()
            .rsplit_once(':')
            .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
    };
    match servers {
        "" => Err(ToolExit::usage("Error while validating the bootstrap address\n")),
        _ if servers.split(',').all(is_server) => Ok(()),
        _ => Err(ToolExit::usage("Please provide valid host:port like host1:9091,host2:9092\n")),
    }
}

/// Parses `key=value` arguments. With `allow_bare_keys`, a key alone has an empty value.
pub fn key_values(arguments: &[&str], allow_bare_keys: bool) -> Result<Properties, ToolExit> {
    let mut found = BTreeMap::new();
    for argument in arguments {
        let shown = crate::secrets::without_secrets(argument);
        match argument.split_once('=') {
            Some((key, value)) => drop(found.insert(key.to_owned(), value.to_owned())),
            // A key with a secret in it would appear in the warning about unknown keys.
            None if allow_bare_keys && shown == *argument => {
                drop(found.insert((*argument).to_owned(), String::new()))
            }
            None => return Err(ToolExit::usage(format!("Missing value for key {shown}"))),
        }
    }
    Ok(found)
}

/// The client's properties. --command-property overrides --command-config; --bootstrap-server and
/// --bootstrap-controller override both.
pub fn client_properties(parsed: &Parsed) -> Result<Properties, ToolExit> {
    properties_with_file(parsed, parsed.value("command-config")?)
}

/// Like `client_properties`, for a tool that has another option for the file.
pub fn properties_with_file(parsed: &Parsed, file: Option<&str>) -> Result<Properties, ToolExit> {
    let mut properties = command_config(file)?;
    let given = key_values(&parsed.values("command-property"), false)?;
    let blamed = file.map(String::from).or_else(default_config).filter(|_| given.is_empty());
    if crate::own_command::is_running() {
        properties = without_rivals(properties, &given);
    }
    properties.extend(given);
    check(ClientKind::Admin, &properties).map_err(|error| match blamed {
        Some(path) => ToolExit::error(format!("{path}: {error}")),
        None => error.into(),
    })?;
    for (option, key) in
        [("bootstrap-server", "bootstrap.servers"), ("bootstrap-controller", "bootstrap.controllers")]
    {
        if let Some(servers) = parsed.value(option)? {
            properties.insert(key.to_owned(), servers.to_owned());
        }
    }
    Ok(properties)
}

/// A client for the cluster given on the command line. No connection is opened yet.
pub fn cluster(parsed: &Parsed) -> Result<Cluster, ToolExit> {
    Ok(admin_cluster(&client_properties(parsed)?)?)
}

/// A client that prints warnings about its certificates, and no others: administrative tools report their own retries.
pub fn admin_cluster(properties: &Properties) -> Result<Cluster, client::Error> {
    let mut options = logging_cluster(properties)?.config().clone();
    options.warn = |_| http_port::note_retry();
    Ok(with_admin_id(options))
}

/// With this client id, a command gets through to a node that refuses clients.
fn with_admin_id(mut options: ClientConfig) -> Cluster {
    if options.client_id.is_empty() {
        client::protocol::extensions::client_ids::ADMIN.clone_into(&mut options.client_id);
    }
    Cluster::new(options)
}

/// A client that prints no warnings.
pub(crate) fn silent_cluster(properties: &Properties) -> Result<Cluster, client::Error> {
    let mut options = ClientConfig::from_properties(properties)?;
    options.warn = |_| ();
    Ok(with_admin_id(options))
}

/// A client that logs every retry as a warning on stderr.
pub fn logging_cluster(properties: &Properties) -> Result<Cluster, client::Error> {
    let mut options = ClientConfig::from_properties(properties)?;
    crate::own_command::note_client(properties);
    options.warn = |text| {
        http_port::note_retry();
        crate::java::warn(text);
    };
    if properties.get("security.protocol").is_none_or(|name| name.to_uppercase().contains("PLAINTEXT")) {
        http_port::watch(&options.bootstrap_servers);
    }
    Ok(Cluster::new(options))
}

/// A share consumer of one topic that logs its warnings on stderr.
pub fn share_consumer(properties: &Properties, topic: &str) -> Result<ShareConsumer, client::Error> {
    let mut consumer = ShareConsumer::from_properties(logging_cluster(properties)?, properties)?;
    consumer.subscribe(vec![topic.to_owned()]).map(|()| consumer)
}

/// Closes the consumer within ten seconds. Failed acknowledgements get a warning.
pub async fn close_share_consumer(consumer: ShareConsumer) {
    if tokio::time::timeout(std::time::Duration::from_secs(10), consumer.close()).await.is_err() {
        crate::java::warn("The brokers did not respond in time, so the last records may be delivered again.");
    }
}

/// For tools that would never acknowledge a record in the explicit mode.
pub fn require_implicit_mode(properties: &mut Properties) {
    const KEY: &str = "share.acknowledgement.mode";
    if properties.remove(KEY).is_some_and(|mode| !mode.trim().eq_ignore_ascii_case("implicit")) {
        crate::java::warn(&format!(
            "The configuration '{KEY}' has no effect: this tool acknowledges implicitly."
        ));
    }
}

pub async fn close_consumer(consumer: client::Consumer) {
    if let Err(error) = consumer.try_close().await {
        crate::java::warn(&format!("Synchronous auto-commit of offsets failed: {error}"));
    }
}

/// The options of a tool's consumer. No tool marks records as done, so it must store its offsets itself.
pub fn consumer_options(properties: &Properties) -> Result<ConsumerConfig, client::Error> {
    let mut options = ConsumerConfig::from_properties(properties)?;
    // Kafka's tools keep Kafka's default.
    if !properties.contains_key("isolation.level") {
        options.isolation_level = client::IsolationLevel::ReadUncommitted;
    }
    if !options.auto_offset_store {
        options.auto_offset_store = true;
        crate::java::warn(
            "The configuration 'enable.auto.offset.store' has no effect: this tool stores every offset.",
        );
    }
    Ok(options)
}

/// Runs a tool's asynchronous part on this thread.
pub fn block_on<T>(future: impl Future<Output = Result<T, ToolExit>>) -> Result<T, ToolExit> {
    block_on_any(Box::pin(future))
}

/// With a trait object, the runtime is not compiled again for each tool.
fn block_on_any<T>(future: Pin<Box<dyn Future<Output = Result<T, ToolExit>> + '_>>) -> Result<T, ToolExit> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| ToolExit::error(error.to_string()))?;
    let outcome = runtime.block_on(async {
        tokio::select! {
            outcome = future => outcome,
            stop = http_port::found() => Err(stop),
        }
    });
    // The tool does not wait for DNS lookups that are still running.
    runtime.shutdown_background();
    outcome
}

/// Generates a consumer group id for one run of a tool. The id is random rather than time-based. Otherwise two tools
/// that start in the same millisecond would share a group, and each would print only some of the records.
pub fn unique_group_id(prefix: &str) -> String {
    use std::hash::{BuildHasher, RandomState};
    format!("{prefix}-{}", RandomState::new().hash_one(std::process::id()) as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_for_a_missing_file_is_plain_text() {
        let stop = properties_file("f/missing").map_err(without_java_class).unwrap_err();
        assert_eq!(stop, ToolExit::error("f/missing (No such file or directory)"));
    }

    fn given(text: &str) -> Properties {
        client::parse_properties(text.as_bytes()).unwrap()
    }

    #[test]
    fn an_override_replaces_the_login_or_the_store_of_the_file() {
        for (of_file, overrides) in [
            ("sasl.jaas.config=a", "sasl.username=u\nsasl.password=p"),
            ("ssl.truststore.location=a\nssl.truststore.password=p", "ssl.ca.location=b"),
            ("ssl.ca.pem=a", "ssl.ca.location=b"),
            ("ssl.keystore.location=a", "ssl.key.location=b\nssl.certificate.location=c"),
        ] {
            let secured = |text| given(&format!("security.protocol=SASL_SSL\n{text}"));
            assert_eq!(with_overrides(&secured(of_file), given(overrides)).unwrap(), secured(overrides));
        }
    }

    #[test]
    fn the_consumer_of_a_tool_stores_its_offsets() {
        assert!(
            consumer_options(&given("group.id=g\nenable.auto.offset.store=false")).unwrap().auto_offset_store
        );
    }

    #[test]
    fn unique_group_ids_differ() {
        let names: std::collections::BTreeSet<String> = (0..100).map(|_| unique_group_id("a")).collect();
        assert!(names.len() >= 99 && names.iter().all(|name| name.starts_with("a-")), "{names:?}");
    }
}
