//! The variables of Confluent's schema registry.

use super::unread::Unread;
use super::{Service, add_jaas_login};
use crate::Invalid;

const PREFIX: &str = "schema.registry.";
const STORE: &str = "schema.registry.kafkastore.";
const START_TIMEOUT: &str = "kafkastore.init.timeout.ms";

pub(super) fn confluent(service: &mut Service, unread: &mut Unread) -> Result<(), Invalid> {
    let mut client = unread.take_all(STORE, &["security.protocol", "sasl.", "ssl."]);
    add_jaas_login(&mut client, unread, "schema.registry.opts")?;
    for (key, value) in client {
        service.set(&format!("kafkastore.{key}"), value);
    }
    let wait_seconds =
        unread.take("schema.registry.cub.kafka.timeout").and_then(|text| text.parse::<u16>().ok());
    unread.drop_needless(PREFIX, &[".debug", ".kafkastore.connection.url"]);
    service.properties.extend(unread.take_all(PREFIX, &["ssl.", "authentication.method"]));
    // Confluent's other extensions only add paths, and the registry warns about them.
    let adds_paths = |class: &str| class.trim().starts_with("io.confluent.") && !class.contains("security");
    let extensions = unread.get("schema.registry.resource.extension.class");
    if extensions.is_some_and(|classes| classes.value.split(',').all(adds_paths)) {
        service.properties.extend(unread.take_all(PREFIX, &["resource.extension.class"]));
    }
    unread.refuse_security(&[PREFIX])?;
    service.properties.extend(unread.take_all(PREFIX, &[""]));
    // Confluent's image first waits this long for a broker, and then gives the registry its minute.
    if let Some(seconds) = wait_seconds {
        service.add_missing(START_TIMEOUT, &((u32::from(seconds) + 60) * 1000).to_string());
    }
    let port = service.properties.remove("port").filter(|port| !port.is_empty());
    service.add_missing("listeners", &format!("http://0.0.0.0:{}", port.as_deref().unwrap_or("8081")));
    service.add_hosts("listeners");
    service.add_hosts("host.name");
    Ok(())
}
