//! The variables of Confluent's REST proxy and of web UIs, as the file of `barnabas console`.

use metadata::configs::Properties;

use super::unread::{Unread, starts_with_any};
use super::{Service, add_jaas_login, has_https};
use crate::Invalid;
use crate::container::invalid_variable;
use crate::values::environment::dotted;

const REST: &str = "kafka.rest.";
const CLIENT_SECURITY: [&str; 3] = ["security.protocol", "sasl.", "ssl."];
const REGISTRY_URL: &str = "schema.registry.url";
const CONNECT_URL: &str = "connect.url";
/// The starts of the keys that kafka-ui and Kafdrop read.
const OF_SPRING: [&str; 9] = [
    "auth.",
    "kafka.",
    "message.",
    "protobufdesc.",
    "rbac.",
    "schemaregistry.",
    "server.",
    "spring.",
    "topic.",
];

pub(super) fn rest_proxy(service: &mut Service, unread: &mut Unread) -> Result<(), Invalid> {
    let mut client = unread.take_all(REST, &["bootstrap.servers", "schema.registry.", "basic.auth."]);
    client.extend(
        unread.take_all("kafka.rest.client.", &["bootstrap.servers", "schema.registry.", "basic.auth."]),
    );
    // The `ssl.*` keys without a client's prefix belong to the listener.
    let mut security = vec![unread.take_all(REST, &["security.protocol", "sasl."])];
    for kind in ["client", "admin", "consumer", "producer"] {
        security.push(unread.take_all(&format!("{REST}{kind}."), &CLIENT_SECURITY));
    }
    for (key, value) in security.into_iter().flatten() {
        if client.insert(key.clone(), value.clone()).is_some_and(|other| other != value) {
            let message =
                format!("the proxy's clients differ in {key}. Set it once, with KAFKA_REST_CLIENT_");
            return Err(invalid_variable(&service.selector, message));
        }
    }
    for prefix in ["kafka.rest.consumer.", "kafka.rest.producer."] {
        unread.drop_needless(prefix, &[".threads", ".iterator."]);
    }
    client.extend(unread.take_all(REST, &["consumer.", "producer."]));
    add_jaas_login(&mut client, unread, "kafkarest.opts")?;
    service.add_cluster("kafka", client);
    service.hosts.extend(unread.take("kafka.rest.host.name"));
    // A proxy has no use for the samples behind the console's charts.
    service.set("history.dir", "");
    let port = unread.take("kafka.rest.port");
    service.listen(unread, REST, port.as_deref().unwrap_or("8082"))?;
    unread.drop_needless(REST, &[".debug"]);
    service.finish(unread, &[REST])
}

pub(super) fn kafka_ui(service: &mut Service, unread: &mut Unread) -> Result<(), Invalid> {
    unread.add_spring_options(&OF_SPRING);
    for number in 0.. {
        let prefix = format!("kafka.clusters.{number}.");
        let mut client = unread.take_all(&format!("{prefix}properties."), &[""]);
        let mut take = |key: &str| unread.take(&format!("{prefix}{key}"));
        let Some(servers) = take("bootstrapservers").or_else(|| take("bootstrap.servers")) else { break };
        client.insert("bootstrap.servers".to_owned(), servers);
        for (own, key) in [
            ("schemaregistry", REGISTRY_URL),
            ("kafkaconnect.0.address", CONNECT_URL),
            ("ssl.truststorelocation", "ssl.truststore.location"),
            ("ssl.truststorepassword", "ssl.truststore.password"),
        ] {
            client.extend(take(own).map(|value| (key.to_owned(), value)));
        }
        for (own, key) in [("schemaregistryauth", "basic.auth"), ("kafkaconnect.0", "connect.basic.auth")] {
            let login = take(&format!("{own}.username")).zip(take(&format!("{own}.password")));
            client.extend(
                login.map(|(user, password)| (format!("{key}.user.info"), format!("{user}:{password}"))),
            );
        }
        // The console has one such setting for all its clusters.
        service.restrict_to_reading(take("readonly"));
        service.restrict_to_reading(take("read.only"));
        let name = take("name").unwrap_or_else(|| format!("cluster-{number}"));
        service.add_cluster(&name.replace(',', " "), client);
    }
    // The user matters only with AUTH_TYPE, which is refused.
    unread.drop_needless("spring.security.user.", &[""]);
    unread.drop_needless("kafka.clusters.", &[".metrics.", ".kafkaconnect.0.name"]);
    service.finish_spring(unread, "8080")
}

pub(super) fn kafdrop(service: &mut Service, unread: &mut Unread) -> Result<(), Invalid> {
    unread.add_spring_options(&OF_SPRING);
    let mut client = Properties::new();
    for (own, key) in [
        ("kafka.brokerconnect", "bootstrap.servers"),
        ("schemaregistry.connect", REGISTRY_URL),
        ("schemaregistry.auth", "basic.auth.user.info"),
    ] {
        client.extend(unread.take(own).map(|value| (key.to_owned(), value)));
    }
    service.add_cluster("kafka", client);
    service.finish_spring(unread, "9000")
}

pub(super) fn control_center(service: &mut Service, unread: &mut Unread) -> Result<(), Invalid> {
    const PREFIX: &str = "control.center.";
    let mut client =
        unread.take_all(PREFIX, &["bootstrap.servers", REGISTRY_URL, "schema.registry.basic.auth."]);
    if let Some(urls) = client.remove("schema.registry.urls") {
        client.entry(REGISTRY_URL.to_owned()).or_insert(urls);
    }
    client.extend(unread.take_all("control.center.streams.", &CLIENT_SECURITY));
    // The key is `connect.cluster`, or `connect.NAME.cluster`.
    let workers =
        unread.names(|key, _| key.starts_with("control.center.connect.") && key.ends_with(".cluster"));
    let urls = workers.first().and_then(|name| unread.take(&dotted(name)));
    client.extend(urls.map(|urls| (CONNECT_URL.to_owned(), urls)));
    add_jaas_login(&mut client, unread, "control.center.opts")?;
    service.add_cluster("kafka", client);
    service.listen(unread, "control.center.rest.", "9021")?;
    unread.drop_needless(PREFIX, &[".healthcheck.", ".partitions", ".replication", ".streams."]);
    service.finish(unread, &[PREFIX, "confluent.metadata."])
}

impl Service {
    fn add_cluster(&mut self, name: &str, mut client: Properties) {
        for key in [REGISTRY_URL, CONNECT_URL] {
            let Some(urls) = client.remove(key).filter(|urls| !urls.is_empty()) else { continue };
            let with_scheme =
                |url: &str| if url.contains("://") { url.to_owned() } else { format!("http://{url}") };
            client.insert(
                key.to_owned(),
                urls.split(',').map(str::trim).map(with_scheme).collect::<Vec<_>>().join(","),
            );
        }
        if client.contains_key("basic.auth.user.info") {
            client
                .entry("basic.auth.credentials.source".to_owned())
                .or_insert_with(|| "USER_INFO".to_owned());
        }
        // The other UIs let each visitor change the connectors.
        if client.contains_key(CONNECT_URL) {
            client.insert("connect.allow.anonymous".to_owned(), "true".to_owned());
        }
        for (key, value) in client {
            self.set(&format!("{name}.{key}"), value);
        }
        let names =
            self.properties.get("clusters").map_or_else(|| name.to_owned(), |all| format!("{all},{name}"));
        self.set("clusters", names);
    }

    fn restrict_to_reading(&mut self, flag: Option<String>) {
        if flag.is_some_and(|flag| !flag.eq_ignore_ascii_case("false")) {
            self.set("read.only", "true");
        }
    }

    /// Reads `listeners` and `ssl.*` below the prefix, as Confluent's services have them.
    fn listen(&mut self, unread: &mut Unread, prefix: &str, default_port: &str) -> Result<(), Invalid> {
        let key = format!("{prefix}listeners");
        let name = unread.get(&key).map(|variable| variable.name.clone()).unwrap_or_default();
        let urls = unread.take(&key).unwrap_or_else(|| format!("http://:{default_port}"));
        let parse = |url: &str| {
            let (scheme, address) = url.trim().trim_end_matches('/').split_once("://")?;
            let (host, port) = address.rsplit_once(':')?;
            ["http", "https"]
                .contains(&&*scheme.to_ascii_lowercase())
                .then(|| (has_https(url), host.to_owned(), port.to_owned()))
        };
        let listeners: Option<Vec<_>> = urls.trim_end_matches(',').split(',').map(parse).collect();
        let refuse = |message: &str| Err(invalid_variable(&name, message));
        let Some(all @ [(has_tls, host, port), others @ ..]) = listeners.as_deref() else {
            return refuse("it must have a URL such as http://0.0.0.0:8082");
        };
        if others.iter().any(|(other_has_tls, _, other_port)| other_has_tls != has_tls || other_port != port)
        {
            return refuse("this service has only one port. Keep one of the URLs");
        }
        let host = if host.is_empty() || !others.is_empty() { "0.0.0.0" } else { host };
        self.set("listener", format!("{host}:{port}"));
        self.hosts.extend(all.iter().map(|(_, host, _)| host.clone()));
        if !has_tls {
            // `finish` refuses a demand for client certificates. The stores alone protect nothing in Confluent's either.
            let stores = ["ssl.key", "ssl.truststore.", "ssl.endpoint."];
            let unused = unread
                .names(|key, _| key.strip_prefix(prefix).is_some_and(|rest| starts_with_any(rest, &stores)));
            self.warn_of_unused(&unused, "no listener uses TLS");
            unread.take_all(prefix, &stores);
            return Ok(());
        }
        let tls = unread.take_all(prefix, &["ssl."]);
        if !tls.contains_key("ssl.keystore.location") {
            return refuse("an https listener needs a key store. Set the variable for ssl.keystore.location");
        }
        self.properties.extend(tls);
        Ok(())
    }

    fn finish_spring(&mut self, unread: &mut Unread, default_port: &str) -> Result<(), Invalid> {
        let host = unread.take("server.address").unwrap_or_else(|| "0.0.0.0".to_owned());
        let port = unread.take("server.port").unwrap_or_else(|| default_port.to_owned());
        self.set("listener", format!("{host}:{port}"));
        for key in ["server.servlet.contextpath", "server.servlet.context.path"] {
            if unread.get(key).is_some_and(|path| path.value == "/") {
                unread.take(key);
            }
        }
        unread.drop_needless("kafka.", &[]);
        self.finish(unread, &OF_SPRING)
    }

    /// Refuses or reports the remaining variables below the prefixes.
    fn finish(&mut self, unread: &mut Unread, prefixes: &[&str]) -> Result<(), Invalid> {
        self.restrict_to_reading(unread.take("barnabas.console.read.only"));
        unread.refuse_security(prefixes)?;
        self.warn_of_unused(
            &unread.names(|key, _| starts_with_any(key, prefixes)),
            "Barnabas has no such setting",
        );
        unread.take_all("", prefixes);
        Ok(())
    }
}
