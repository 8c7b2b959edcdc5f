//! Connects the tools to the cluster that is specified by --bootstrap-server, --command-config and --command-property.

use std::collections::BTreeMap;
use std::future::Future;

use client::{ClientConfig, ClientKind, Cluster, ConsumerConfig, ProducerConfig, Properties};

use crate::ToolExit;
use crate::options::Parsed;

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
    client::parse_properties(&bytes).map_err(|error| ToolExit::error(format!("{path}: {error}")))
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
    warnings.iter().for_each(|warning| crate::java::warn(warning));
    Ok(())
}

/// Builds the consumer's configuration and discards its warnings. `check` has already printed the warnings about the
/// user's properties. Any remaining warnings concern properties that the tool sets itself, which the user cannot
/// change.
pub fn consumer_config(properties: &Properties) -> Result<ConsumerConfig, client::Error> {
    Ok(ConsumerConfig { warnings: Vec::new(), ..ConsumerConfig::from_properties(properties)? })
}

/// Builds the producer's configuration and discards its warnings, because `check` has already printed them.
pub fn producer_config(properties: &Properties) -> Result<ProducerConfig, client::Error> {
    Ok(ProducerConfig { warnings: Vec::new(), ..ProducerConfig::from_properties(properties)? })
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
        match argument.split_once('=') {
            Some((key, value)) => drop(found.insert(key.to_owned(), value.to_owned())),
            None if allow_bare_keys => drop(found.insert((*argument).to_owned(), String::new())),
            None => return Err(ToolExit::usage(format!("Missing value for key {argument}"))),
        }
    }
    Ok(found)
}

/// The client's properties. --command-property overrides --command-config; --bootstrap-server and
/// --bootstrap-controller override both.
pub fn client_properties(parsed: &Parsed) -> Result<Properties, ToolExit> {
    let file = parsed.value("command-config")?;
    let mut properties = file.map_or_else(|| Ok(Properties::new()), properties_file)?;
    let given = key_values(&parsed.values("command-property"), false)?;
    let blamed = file.filter(|_| given.is_empty());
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
    Ok(Cluster::new(ClientConfig::from_properties(&client_properties(parsed)?)?))
}

/// The client's configuration, with every retry logged as a warning on stderr.
pub fn client_config(properties: &Properties) -> Result<ClientConfig, client::Error> {
    Ok(ClientConfig { warn: crate::java::warn, ..ClientConfig::from_properties(properties)? })
}

/// Runs a tool's asynchronous part on this thread.
pub fn block_on<T>(future: impl Future<Output = Result<T, ToolExit>>) -> Result<T, ToolExit> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| ToolExit::error(error.to_string()))?;
    let outcome = runtime.block_on(future);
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
    fn client_configs_carry_no_warnings() {
        let given = Properties::from([("send.buffer.bytes".to_owned(), "1".to_owned())]);
        for kind in [ClientKind::Consumer, ClientKind::Producer] {
            assert_eq!(client::check_properties(&[kind], &given).unwrap().len(), 1);
        }
        assert!(consumer_config(&given).unwrap().warnings.is_empty());
        assert!(producer_config(&given).unwrap().warnings.is_empty());
    }

    #[test]
    fn error_for_a_missing_file_is_plain_text() {
        let stop = properties_file("f/missing").map_err(without_java_class).unwrap_err();
        assert_eq!(stop, ToolExit::error("f/missing (No such file or directory)"));
    }

    #[test]
    fn unique_group_ids_differ() {
        let names: std::collections::BTreeSet<String> = (0..100).map(|_| unique_group_id("a")).collect();
        assert!(names.len() >= 99 && names.iter().all(|name| name.starts_with("a-")), "{names:?}");
    }
}
