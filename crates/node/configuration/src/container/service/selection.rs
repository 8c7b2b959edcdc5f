//! Decides what a container runs. The variables of a service that cannot be configured stop the start, because an empty
//! broker in its place would look healthy.

use std::path::Path;

use super::unread::{Unread, starts_with_any};
use super::{Program, Service, connect, console, registry};
use crate::Invalid;
use crate::container::data::DEFAULT_DIRECTORIES;
use crate::container::{MOUNTED_FILE, bitnami, invalid_variable, mounted_files};
use crate::values::environment::{environment_key, is_setting};

/// Another image that a service replaces.
pub(super) struct Image {
    /// The key of the variable with the brokers' addresses.
    selector: &'static str,
    pub program: Program,
    pub configure: fn(&mut Service, &mut Unread) -> Result<(), Invalid>,
}

static IMAGES: [Image; 7] = [
    Image {
        selector: "schema.registry.kafkastore.bootstrap.servers",
        program: Program::SchemaRegistry,
        configure: registry::confluent,
    },
    Image { selector: "connect.bootstrap.servers", program: Program::Connect, configure: connect::confluent },
    Image {
        selector: "kafka.rest.bootstrap.servers",
        program: Program::RestProxy,
        configure: console::rest_proxy,
    },
    Image {
        selector: "kafka.clusters.0.bootstrapservers",
        program: Program::Console,
        configure: console::kafka_ui,
    },
    Image {
        selector: "kafka.clusters.0.bootstrap.servers",
        program: Program::Console,
        configure: console::kafka_ui,
    },
    Image { selector: "kafka.brokerconnect", program: Program::Console, configure: console::kafdrop },
    Image {
        selector: "control.center.bootstrap.servers",
        program: Program::Console,
        configure: console::control_center,
    },
];
const DEBEZIUM: Image =
    Image { selector: "bootstrap.servers", program: Program::Connect, configure: connect::debezium };

/// The starts of the keys that say who a broker is. Other settings of brokers are often copied into services by mistake.
const OF_BROKER: [&str; 11] = [
    "barnabas.replace.zookeeper",
    "kafka.advertised.",
    "kafka.broker.id",
    "kafka.cfg.",
    "kafka.controller.",
    "kafka.create.topics",
    "kafka.inter.broker.",
    "kafka.listener.",
    "kafka.listeners",
    "kafka.node.id",
    "kafka.process.roles",
];

const FOR_REGISTRY: &str = "SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS: BROKER:PORT";
const FOR_REST_PROXY: &str = "KAFKA_REST_BOOTSTRAP_SERVERS: BROKER:PORT";
const FOR_UI: &str = "KAFKA_CLUSTERS_0_BOOTSTRAPSERVERS: BROKER:PORT";

/// AKHQ and kafka-ui read these files without any variable. They can have logins.
const FILES_OF_UIS: [&str; 2] = ["app/application.yml", "etc/kafkaui/dynamic_config.yaml"];

/// The files from which an image reads further settings, after the start of its selector.
const FILES_OF_IMAGES: [(&str, &str); 3] = [
    (DEBEZIUM.selector, "kafka/config/connect-distributed.properties"),
    ("kafka.clusters.", "application.yml"),
    ("kafka.clusters.", "config/application.yml"),
];

/// The starts of keys that belong to a service but select none, what they are for, and the line that runs ours.
const UNSUPPORTED: [(&[&str], &str, Option<&str>); 7] = [
    (
        &[
            "schema.registry.kafkastore.",
            "schema.registry.kafka.brokers",
            "schema.registry.listeners",
            "schema.registry.host.name",
            "apicurio.",
        ],
        "a schema registry",
        Some(FOR_REGISTRY),
    ),
    (
        &[
            "kafka.rest.zookeeper.connect",
            "kafka.rest.listeners",
            "kafka.rest.host.name",
            "karapace.karapace.rest",
        ],
        "a REST proxy",
        Some(FOR_REST_PROXY),
    ),
    (&["karapace."], "Karapace's registry or REST proxy", Some(FOR_REGISTRY)),
    (
        &["connect.group.id", "connect.config.storage."],
        "Kafka Connect",
        Some("CONNECT_BOOTSTRAP_SERVERS: BROKER:PORT"),
    ),
    (&["config.storage.topic"], "Kafka Connect", Some("BOOTSTRAP_SERVERS: BROKER:PORT")),
    (
        &[
            "akhq.",
            "cdk.clusters.",
            "cdk.database.",
            "config.filepath",
            "console.config.file",
            "control.center.",
            "dynamic.config.enabled",
            "kafka.brokers",
            "kafka.clusters.",
            "kafka.rest.proxy.url",
            "micronaut.config.files",
            "schemaregistry.url",
            "spring.config.",
            "zk.hosts",
        ],
        "a web UI",
        Some(FOR_UI),
    ),
    (
        &["ksql.bootstrap.servers", "zookeeper.client.port", "zoo.", "allow.anonymous.login"],
        "ksqlDB or ZooKeeper",
        None,
    ),
];

pub(super) enum Selection {
    Node { warning: Option<String> },
    Service { selector: String, image: &'static Image },
}

pub(super) fn select(root: &Path, unread: &Unread) -> Result<Selection, Invalid> {
    let mut images: Vec<&'static Image> = IMAGES.iter().collect();
    if connect::suits_debezium(unread) && !connect::suits_confluent(unread) {
        images.retain(|image| image.program != Program::Connect);
        images.push(&DEBEZIUM);
    }
    let with_name = |image: &'static Image| Some((unread.get(image.selector)?.name.clone(), image));
    let mut selected: Vec<(String, &Image)> = images.into_iter().filter_map(with_name).collect();
    let names = selected.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(", ");
    if let Some(reason) = broker_evidence(root, unread) {
        return Ok(Selection::Node {
            warning: (!selected.is_empty()).then(|| stays_broker(&names, &reason)),
        });
    }
    if let Some(path) = FILES_OF_UIS.iter().find(|path| root.join(path).exists()) {
        let message = format!(
            "Barnabas does not read this file of a web UI. To run the console without its settings, remove the mount \
             and add `{FOR_UI}` to the environment"
        );
        return Err(Invalid { place: format!("/{path}"), message });
    }
    if selected.len() > 1 {
        return Err(invalid_variable(
            &names,
            "a container runs one service. Give it only that service's variable",
        ));
    }
    let Some((selector, image)) = selected.pop() else { return without_selector(root, unread) };
    for (start, path) in FILES_OF_IMAGES {
        if image.selector.starts_with(start) && root.join(path).exists() {
            let message = "Barnabas does not read this file, and the service might be open without it. Pass its \
                           settings as variables, and remove the mount";
            return Err(Invalid { place: format!("/{path}"), message: message.to_owned() });
        }
    }
    Ok(Selection::Service { selector, image })
}

fn broker_evidence(root: &Path, unread: &Unread) -> Option<String> {
    if let Some(name) = unread.names(|key, _| starts_with_any(key, &OF_BROKER)).first() {
        return Some(format!("it has {name}"));
    }
    let of_bitnami = format!("{}/server.properties", bitnami::MOUNTED_CONFIG);
    if let Some(path) = [MOUNTED_FILE, &of_bitnami].into_iter().find(|path| root.join(path).exists()) {
        return Some(format!("it has /{path}"));
    }
    if let Some(path) = mounted_files::of_broker(root).first() {
        return Some(format!("it has {}", path.display()));
    }
    let given = ["kafka.log.dirs", "kafka.log.dir"].into_iter().filter_map(|key| unread.get(key));
    let given = given.flat_map(|list| list.value.split(',')).map(|path| path.trim().trim_start_matches('/'));
    let formatted =
        given.chain(DEFAULT_DIRECTORIES).find(|path| root.join(path).join("meta.properties").exists())?;
    Some(format!("it has a volume with a broker's data at /{formatted}"))
}

fn stays_broker(names: &str, reason: &str) -> String {
    format!(
        "{names}: no effect, because this container is a broker: {reason}. Remove that to run the service instead"
    )
}

/// A single broker needs no id, and may share its variables with an application or a service. So here any of its
/// settings keeps it a broker, except those that clients have too.
fn without_selector(root: &Path, unread: &Unread) -> Result<Selection, Invalid> {
    let is_of_broker = |name: &String| {
        environment_key(name)
            .is_some_and(|key| is_setting(&key) && !starts_with_any(&key, &["sasl.", "ssl."]))
    };
    let setting = unread.names(|_, _| true).into_iter().find(is_of_broker);
    for (starts, service, line) in UNSUPPORTED {
        let names = |start: &&str| unread.names(|key, value| key.starts_with(start) && value != "false");
        let Some(name) = starts.iter().flat_map(names).next() else { continue };
        if let Some(setting) = setting {
            return Ok(Selection::Node { warning: Some(stays_broker(&name, &format!("it has {setting}"))) });
        }
        let advice = match line {
            Some(line) => format!("To run that of Barnabas, replace it with `{line}`"),
            None => "Keep the old image for ksqlDB. Barnabas needs no ZooKeeper, so remove that service"
                .to_owned(),
        };
        let message = format!("it is for {service}. {advice}. To run a broker, add `KAFKA_NODE_ID: 1`");
        return Err(invalid_variable(&name, message));
    }
    if setting.is_none()
        && let Some(path) = mounted_files::of_worker(root)
    {
        let place = path.display().to_string();
        let mode = if place.contains("standalone") { "standalone" } else { "distributed" };
        let message = format!(
            "it is for a Connect worker, but this container would start a broker. To run the worker, add \
             `command: barnabas connect-{mode} {place}`. To run a broker, add `KAFKA_NODE_ID: 1`"
        );
        return Err(Invalid { place, message });
    }
    Ok(Selection::Node { warning: None })
}
