//! Gives the Kafka clients inside a CDC source, for its schema history and its signals, the connector's own login.
//!
//! A client gets that login only together with the connector's brokers, so no config can send it elsewhere.

use client::Properties;

/// The key with each client's brokers, and the prefix of its settings.
const CLIENTS: [(&str, &str); 3] = [
    ("schema.history.internal.kafka.bootstrap.servers", "schema.history.internal.producer."),
    ("schema.history.internal.kafka.bootstrap.servers", "schema.history.internal.consumer."),
    ("signal.kafka.bootstrap.servers", "signal.consumer."),
];
/// Debezium 1 has this in place of `schema.history.internal.`.
const OLD_PREFIX: &str = "database.history.";

/// `producer` has the properties of the client that writes the connector's records.
pub fn complete(task: &mut Properties, producer: &Properties) {
    if task.keys().any(|name| name.starts_with(OLD_PREFIX)) {
        return;
    }
    let own = producer.get("bootstrap.servers").map(|servers| addresses(servers)).unwrap_or_default();
    for (servers_key, prefix) in CLIENTS {
        let named = task.get(servers_key).map(|servers| addresses(servers)).unwrap_or_default();
        let is_own_cluster = named.is_empty() || named.iter().any(|address| own.contains(address));
        if is_own_cluster && !task.keys().any(|name| name.strip_prefix(prefix).is_some_and(is_of_connection))
        {
            let connection = producer.iter().filter(|(name, _)| is_of_connection(name));
            task.extend(connection.map(|(name, value)| (format!("{prefix}{name}"), value.clone())));
        }
    }
}

fn is_of_connection(name: &str) -> bool {
    ["security.", "sasl.", "ssl."].iter().any(|start| name.starts_with(start))
        || crate::clients::is_address(name)
        || name == "metadata.broker.list"
}

fn addresses(servers: &str) -> Vec<String> {
    let entries = servers.split(',').filter_map(|entry| entry.trim().rsplit("://").next());
    entries.filter(|entry| !entry.is_empty()).map(|entry| entry.replace("localhost:", "127.0.0.1:")).collect()
}

#[test]
fn the_login_goes_only_to_the_connectors_brokers() {
    use crate::testing::properties;

    let producer = properties("bootstrap.servers=127.0.0.1:1\nsasl.jaas.config=ann\nlinger.ms=5");
    for (given, has_login) in [
        ("topic.prefix=p", true),
        ("schema.history.internal.kafka.bootstrap.servers=localhost:1,other:2", true),
        ("schema.history.internal.kafka.bootstrap.servers=other:1", false),
        ("schema.history.internal.consumer.bootstrap.servers=other:1", false),
        ("schema.history.internal.consumer.security.protocol=PLAINTEXT", false),
        ("database.history.kafka.bootstrap.servers=other:1", false),
    ] {
        let mut task = properties(given);
        complete(&mut task, &producer);
        let found = crate::clients::with_prefix(&task, "schema.history.internal.consumer.");
        assert_eq!(
            found == properties("bootstrap.servers=127.0.0.1:1\nsasl.jaas.config=ann"),
            has_login,
            "{given}"
        );
        assert_eq!(found.contains_key("sasl.jaas.config"), has_login, "{given}");
    }
}
