//! The variables of Confluent's and Debezium's images of Kafka Connect.

use super::Service;
use super::unread::Unread;
use crate::Invalid;
use crate::container::invalid_variable;

const PREFIX: &str = "connect.";
const JSON: &str = "org.apache.kafka.connect.json.JsonConverter";

/// The starts of the keys whose security settings the worker applies or refuses itself.
const CHECKED_BY_WORKER: [&str; 15] = [
    "admin.",
    "authentication.method",
    "config.providers",
    "connector.",
    "consumer.",
    "header.converter",
    "inter.worker.",
    "key.converter",
    "listeners",
    "producer.",
    "rest.extension.classes",
    "sasl.",
    "security.protocol",
    "ssl.",
    "value.converter",
];

/// The variables without a prefix in Debezium's image, with their settings and defaults.
const OF_DEBEZIUM: [(&str, &str, Option<&str>); 13] = [
    ("advertised.host.name", "rest.advertised.host.name", None),
    ("advertised.port", "rest.advertised.port", None),
    ("bootstrap.servers", "bootstrap.servers", None),
    ("config.storage.topic", "config.storage.topic", None),
    ("group.id", "group.id", Some("1")),
    ("key.converter", "key.converter", Some(JSON)),
    ("offset.flush.interval.ms", "offset.flush.interval.ms", None),
    ("offset.flush.timeout.ms", "offset.flush.timeout.ms", None),
    ("offset.storage.topic", "offset.storage.topic", None),
    ("rest.port", "rest.port", None),
    ("shutdown.timeout", "task.shutdown.graceful.timeout.ms", Some("10000")),
    ("status.storage.topic", "status.storage.topic", None),
    ("value.converter", "value.converter", Some(JSON)),
];

/// Many programs have a variable `BOOTSTRAP_SERVERS`, so it counts only beside the topic that Debezium's image needs.
pub(super) fn suits_debezium(unread: &Unread) -> bool {
    ["bootstrap.servers", "config.storage.topic"].iter().all(|key| unread.get(key).is_some())
}

/// Confluent's image does not start without these variables.
pub(super) fn suits_confluent(unread: &Unread) -> bool {
    let keys = ["bootstrap.servers", "config.storage.topic", "rest.advertised.host.name"];
    keys.iter().all(|key| unread.get(&format!("{PREFIX}{key}")).is_some())
}

/// With the variables of both images, nothing tells which topics, group and converters the old container had.
fn refuse_contradictions(unread: &Unread) -> Result<(), Invalid> {
    for (variable, key, _) in OF_DEBEZIUM {
        if let Some((plain, prefixed)) = unread.get(variable).zip(unread.get(&format!("{PREFIX}{key}")))
            && plain.value != prefixed.value
        {
            let message = format!(
                "Debezium's image reads it, but Confluent's reads {}, which differs. Give both the value that \
                 the old container used",
                prefixed.name
            );
            return Err(invalid_variable(&plain.name, message));
        }
    }
    Ok(())
}

pub(super) fn confluent(service: &mut Service, unread: &mut Unread) -> Result<(), Invalid> {
    if suits_debezium(unread) {
        refuse_contradictions(unread)?;
    }
    unread.drop_needless(PREFIX, &["connect.internal.", "connect.plugin.", "connect.rest.host.name"]);
    let checked = unread.take_all(PREFIX, &CHECKED_BY_WORKER);
    unread.refuse_security(&[PREFIX])?;
    for (key, value) in checked.into_iter().chain(unread.take_all(PREFIX, &[""])) {
        service.properties.entry(key).or_insert(value);
    }
    let port = service.properties.remove("rest.port").filter(|port| !port.is_empty());
    service.add_missing("listeners", &format!("http://:{}", port.as_deref().unwrap_or("8083")));
    service.add_hosts("listeners");
    service.add_hosts("rest.advertised.host.name");
    Ok(())
}

pub(super) fn debezium(service: &mut Service, unread: &mut Unread) -> Result<(), Invalid> {
    if let Some(variable) = unread.get("apicurio.registry") {
        let message =
            "Barnabas lacks Apicurio's converters. Remove it, and set KEY_CONVERTER and VALUE_CONVERTER";
        return Err(invalid_variable(&variable.name, message));
    }
    for (variable, key, default) in OF_DEBEZIUM {
        let Some(value) = unread.take(variable).or(default.map(str::to_owned)) else { continue };
        // That image overwrites the variable with the prefix, even with a default. Another group or converter would
        // not continue the work of the old container.
        let overwritten =
            unread.names(|other, given| other.strip_prefix(PREFIX) == Some(key) && given != value);
        let name = variable.to_ascii_uppercase().replace('.', "_");
        service.warn_of_unused(&overwritten, &format!("Debezium's image reads {name} instead"));
        service.set(key, value);
    }
    confluent(service, unread)?;
    // That image begins with Kafka's example file.
    service.add_missing("status.storage.topic", "connect-status");
    for topic in ["config", "offset", "status"] {
        service.add_missing(&format!("{topic}.storage.replication.factor"), "1");
    }
    Ok(())
}
