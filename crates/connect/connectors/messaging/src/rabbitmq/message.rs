//! Makes the sink's message from a record.

use std::collections::BTreeMap;

use connect_api::{Bytes, Config, Error, Health, Loss, Map, Result, SinkRecord, Value, values};

use super::fields::put_short_string;
use super::frames::{self, CONTENT_PREFIX, Command, OVERHEAD};
use super::properties;
use crate::keys;

pub struct Encoder {
    /// The arguments of `basic.publish` for each topic of `rabbitmq.topic.queue.map`.
    routes: BTreeMap<String, Bytes>,
    default_route: Option<Bytes>,
    is_persistent: bool,
    forwards_key: bool,
    forwards_metadata: bool,
    forwards_headers: bool,
}

impl Encoder {
    pub fn new(config: &Config) -> Result<Encoder> {
        let mut routes = BTreeMap::new();
        for (topic, queue) in keys::string_map(config, "rabbitmq.topic.queue.map")? {
            routes.insert(topic, route("", "A queue in rabbitmq.topic.queue.map", &queue)?);
        }
        let default_route = match ["rabbitmq.exchange", "rabbitmq.routing.key"]
            .map(|name| config.optional_string(name))
        {
            [Some(exchange), Some(key)] => Some(route(exchange, "rabbitmq.routing.key", key)?),
            [None, None] if !routes.is_empty() => None,
            [None, _] => {
                return Err(Error::config("Set rabbitmq.exchange. An empty name is the default exchange."));
            }
            [_, None] => return Err(Error::config("Set rabbitmq.routing.key. It may be empty.")),
        };
        Ok(Encoder {
            routes,
            default_route,
            is_persistent: config.string("rabbitmq.delivery.mode").eq_ignore_ascii_case("PERSISTENT"),
            forwards_key: config.boolean("rabbitmq.forward.kafka.key"),
            forwards_metadata: config.boolean("rabbitmq.forward.kafka.metadata"),
            forwards_headers: config.boolean("rabbitmq.forward.kafka.headers"),
        })
    }

    pub fn message(&self, sink_record: &SinkRecord, frame_max: usize, health: &Health) -> Result<Command> {
        let record = &sink_record.record;
        let route = self.routes.get(&*record.topic).or(self.default_route.as_ref()).ok_or_else(|| {
            Error::data(format_args!(
                "rabbitmq.topic.queue.map names no queue for the topic {}.",
                record.topic
            ))
        })?;
        let key = match &record.key.value {
            key if key.is_null() || !self.forwards_key => None,
            Value::Bytes(bytes) => {
                str::from_utf8(bytes).ok().map(str::to_owned).or(Some(record.key.value.to_string()))
            }
            key => Some(values::to_text(key)),
        };
        let properties =
            properties::encode(&self.headers(sink_record, health)?, self.is_persistent, key.as_deref())?;
        if OVERHEAD + CONTENT_PREFIX + properties.len() > frame_max {
            return Err(Error::data(format_args!(
                "The headers do not fit into an AMQP frame of {frame_max} bytes."
            )));
        }
        let body = keys::payload(&record.value.value)?;
        Ok(Command { method: frames::PUBLISH, arguments: route.clone(), properties, body })
    }

    fn headers(&self, SinkRecord { record, origin, .. }: &SinkRecord, health: &Health) -> Result<Map> {
        let mut headers = Map::new();
        for header in record.headers.iter().filter(|_| self.forwards_headers) {
            if matches!(&*header.key, "CC" | "BCC") {
                return Err(Error::data(format_args!(
                    "RabbitMQ would read the header {} as more routing keys. Remove it with the transform DropHeaders.",
                    header.key
                )));
            }
            if headers.get(&*header.key).is_some_and(|earlier| *earlier != header.data.value) {
                let what = format_args!("A RabbitMQ message keeps only the last header named {}", header.key);
                health.check_loss(Loss::OverwrittenField, what, "give the headers different names")?;
            }
            headers.put(header.key.clone(), header.data.value.clone());
        }
        if self.forwards_metadata {
            headers.put("KAFKA_TOPIC", &*origin.partition.topic);
            headers.put("KAFKA_PARTITION", origin.partition.partition);
            headers.put("KAFKA_OFFSET", origin.offset);
        }
        Ok(headers)
    }
}

/// The arguments of `basic.publish`. The flag `mandatory` makes the server return a message that reaches no queue.
fn route(exchange: &str, what: &str, routing_key: &str) -> Result<Bytes> {
    let mut arguments = vec![0, 0];
    put_short_string(&mut arguments, "rabbitmq.exchange", exchange)?;
    put_short_string(&mut arguments, what, routing_key)?;
    arguments.push(1);
    Ok(arguments.into())
}
