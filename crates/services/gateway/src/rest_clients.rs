//! The `consumer.*` and `producer.*` properties of a cluster, which Confluent's REST proxy passes to its clients.

use std::time::Duration;

use client::{ClientKind, ConsumerConfig, Error, ProducerConfig, Properties};

/// What one client cannot have for itself, besides the properties of connections.
const NOT_PER_CLIENT: [&str; 7] = [
    "client.rack",
    "enable.auto.offset.store",
    "group.id",
    "group.instance.id",
    "partitioner",
    "partitioner.rack.aware",
    "transactional.id",
];

/// The settings of the REST API's clients. The properties have no prefix, and are valid.
#[derive(Clone, Debug, Default)]
pub struct RestClients {
    pub consumer: Properties,
    pub producer: Properties,
    /// `consumer.request.timeout.ms`: the longest time that a read waits for records.
    pub read_time: Option<Duration>,
    /// `consumer.request.max.bytes`
    pub read_bytes: Option<usize>,
    /// `consumer.instance.timeout.ms`
    pub instance_idle_time: Option<Duration>,
}

impl RestClients {
    pub const READ_TIME_MAX: Duration = Duration::from_secs(60);

    pub fn has_key(key: &str) -> bool {
        key.starts_with("consumer.") || key.starts_with("producer.")
    }

    /// Removes these keys from the properties, and adds a warning for each one without effect.
    pub(crate) fn take(all: &mut Properties, warnings: &mut Vec<String>) -> Result<RestClients, Error> {
        let mut number = |key: &str, max: u64| {
            let Some(text) = all.remove(key) else { return Ok(None) };
            let number = text.trim().parse().ok().filter(|number| (1..=max).contains(number));
            number
                .map(Some)
                .ok_or_else(|| Error::Config(format!("{key} must be a number from 1 to {max}, not '{text}'")))
        };
        let mut clients = RestClients {
            read_time: number("consumer.request.timeout.ms", u32::MAX.into())?.map(Duration::from_millis),
            read_bytes: number("consumer.request.max.bytes", u64::MAX)?.map(|bytes| bytes as usize),
            instance_idle_time: number("consumer.instance.timeout.ms", i32::MAX as u64)?
                .map(Duration::from_millis),
            consumer: of_client(all, "consumer.", ClientKind::Consumer, warnings)?,
            producer: of_client(all, "producer.", ClientKind::Producer, warnings)?,
        };
        if let Some(time) = clients.read_time.as_mut().filter(|time| **time > RestClients::READ_TIME_MAX) {
            *time = RestClients::READ_TIME_MAX;
            warnings
                .push(format!("consumer.request.timeout.ms is lowered to its maximum, {}", time.as_millis()));
        }
        // An idle instance would otherwise lose its partitions, and its next commit.
        if let Some(time) =
            clients.instance_idle_time.filter(|time| *time > ConsumerConfig::default().max_poll_interval)
        {
            clients
                .consumer
                .entry("max.poll.interval.ms".to_owned())
                .or_insert_with(|| time.as_millis().to_string());
        }
        let mut in_group = clients.consumer.clone();
        in_group.insert("group.id".to_owned(), "any".to_owned());
        ConsumerConfig::from_properties(&in_group)?;
        ProducerConfig::from_properties(&clients.producer)?;
        Ok(clients)
    }
}

fn of_client(
    all: &mut Properties,
    prefix: &str,
    kind: ClientKind,
    warnings: &mut Vec<String>,
) -> Result<Properties, Error> {
    let mut own = Properties::new();
    for (key, value) in all.extract_if(.., |key, _| key.starts_with(prefix)) {
        let name = &key[prefix.len()..];
        let is_of_connections = client::property_names(ClientKind::Admin).any(|shared| shared == name)
            && !["request.timeout.ms", "retries"].contains(&name);
        if is_of_connections || NOT_PER_CLIENT.contains(&name) {
            warnings.push(format!(
                "{key} has no effect, because one client of the REST API cannot have its own {name}"
            ));
        } else {
            own.insert(name.to_owned(), value);
        }
    }
    let found = client::check_properties(&[kind], &own)
        .map_err(|error| Error::Config(format!("{prefix}*: {error}")))?;
    warnings.extend(found.into_iter().map(|warning| format!("{prefix}*: {warning}")));
    Ok(own)
}
