//! The checks of configurations, and the commands for Redis. `compat/connectors` has the tests against servers.

use connect_api::testing::{self, properties};
use connect_api::{Data, Decimal, Health, Loss, Map, Plugins, Record, SinkConnector, SourceConnector, Value};

use crate::redis::commands::{Encoder, Operation};
use crate::{keys, mqtt, rabbitmq, redis};

/// The key that validation finds wrong.
fn wrong_key(class: &str, pairs: &str) -> Option<String> {
    let mut plugins = Plugins::default();
    crate::register(&mut plugins);
    let plugin = plugins.connector(class).unwrap();
    let pairs: Vec<_> = pairs.split(' ').filter_map(|pair| pair.split_once('=')).collect();
    let config = match plugin.config_def().parse(&properties(&pairs)) {
        Ok(config) => config,
        Err(error) => return error.name,
    };
    let validation = plugin.source().map(|class| class.validate(&config));
    testing::run(validation.or_else(|| plugin.sink().map(|class| class.validate(&config))).unwrap())
        .pop()?
        .name
}

#[test]
fn validation_names_the_wrong_key() {
    let (own, cache) = (redis::RedisSink::CLASS, redis::CacheSink::CLASS);
    let rows = [
        ("MqttSource", "mqtt.server.uri=tcp://a,tcp://[::1]:7 mqtt.topics=a/+/b,# confluent.license=", None),
        ("MqttSource", "mqtt.server.uri=tcp://a mqtt.topics=a/#/b", Some("mqtt.topics")),
        ("MqttSink", "mqtt.server.uri=ws://a", Some("mqtt.server.uri")),
        ("MqttSink", "mqtt.server.uri=tcp://user:12/secret@a", Some("mqtt.server.uri")),
        ("MqttSink", "mqtt.server.uri=a:1883", Some("mqtt.server.uri")),
        (
            "MqttSink",
            "mqtt.server.uri=ssl://a mqtt.ssl.key.store.path=/missing",
            Some("mqtt.ssl.key.store.path"),
        ),
        ("RabbitMQSource", "rabbitmq.queue=a,b rabbitmq.queue.topic.map={\"a\":\"t\"}", Some("kafka.topic")),
        ("RabbitMQSource", "rabbitmq.queue=a rabbitmq.queue.topic.map=a:t", Some("rabbitmq.queue.topic.map")),
        ("RabbitMQSink", "rabbitmq.delivery.mode=transient rabbitmq.topic.queue.map={\"t\":\"q\"}", None),
        ("RabbitMQSink", "rabbitmq.delivery.mode=transient rabbitmq.exchange=", Some("rabbitmq.routing.key")),
        ("RedisStreamSource", "redis.stream.name=s redis.stream.offset=latest", Some("redis.stream.offset")),
        (own, "redis.cluster=false redis.command=lpush redis.key=a", None),
        (
            "MqttSink",
            "mqtt.server.uri=tcp://a mqtt.ssl.trust.store.path=/a",
            Some("mqtt.ssl.trust.store.path"),
        ),
        ("MqttSink", "mqtt.server.uri=tcp://a mqtt.password=secret", Some("mqtt.password")),
        (
            "RabbitMQSource",
            "rabbitmq.queue=a kafka.topic=t rabbitmq.https.ssl.truststore.location=/a",
            Some("rabbitmq.security.protocol"),
        ),
        (own, "redis.cacert=/a", Some("redis.cacert")),
        (own, "redis.cluster=true", Some("redis.cluster")),
        (own, "redis.uri=redis-sentinel://a", Some("redis.uri")),
        (own, "redis.uri=redis://secret#1@a", Some("redis.uri")),
        (own, "redis.keyspace=", Some("redis.keyspace")),
        (own, "redis.charset=EBCDIC", Some("redis.charset")),
        (cache, "redis.client.mode=Cluster", Some("redis.client.mode")),
        (cache, "redis.hosts=redis://a", Some("redis.hosts")),
    ];
    for (class, pairs, expected) in rows {
        assert_eq!(wrong_key(class, pairs).as_deref(), expected, "{pairs}");
    }
}

#[test]
fn filters_are_dealt_out_and_shared_ones_go_to_every_task() {
    let check = |topics, tasks_max, expected: &[&str]| {
        let pairs = [("mqtt.server.uri", "tcp://a"), ("mqtt.topics", topics)];
        let config = mqtt::MqttSource::config_def().parse(&properties(&pairs)).unwrap();
        let tasks = keys::divide(&config, "mqtt.topics", tasks_max, |filter| filter == "s");
        assert_eq!(tasks.iter().map(|task| &task["mqtt.topics"]).collect::<Vec<_>>(), expected);
    };
    check("a,b,c", 2, &["a,c", "b"]);
    check("a,b", 5, &["a", "b"]);
    check("a,s", 3, &["a,s", "s", "s"]);
}

pub fn words(command: &::redis::Cmd) -> Vec<String> {
    let word = |argument| match argument {
        ::redis::Arg::Simple(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        _ => String::new(),
    };
    command.args_iter().map(word).collect()
}

#[test]
fn records_become_redis_commands() {
    let check = |operation, key: Value, value: Value, expected: &str| {
        let mut encoder = Encoder::new("UTF-8").unwrap();
        (encoder.operation, encoder.keyspace, encoder.separator) = (operation, "${topic}".into(), ":".into());
        let record = Record::new("t".into(), Data::schemaless(value)).with_key(Data::schemaless(key));
        let found = encoder.write(&record).map_or_else(
            |error| error.to_string(),
            |write| {
                write.commands.iter().map(|command| words(command).join(" ")).collect::<Vec<_>>().join("; ")
            },
        );
        assert!(found.starts_with(expected), "{found}");
    };
    let map = |value: Value| Value::from(Map::from_iter([("a", value), ("b", Value::Null)]));
    let price = Value::from("12345678901234567890.50".parse::<Decimal>().unwrap());
    check(Operation::Hash, 7.into(), map(price), "HSET t:7 a 12345678901234567890.50; HDEL t:7 b");
    check(Operation::Stream, Value::Null, map(Value::Timestamp(-1)), "XADD t * a 1969-12-31T23:59:59.999Z");
    check(Operation::Stream, Value::Null, map(Value::Date(19_782)), "XADD t * a 2024-02-29");
    check(Operation::Stream, Value::Null, map(Value::Null), "A stream's entry needs");
    check(Operation::Json, "k".into(), map("\n".into()), r#"JSON.SET t:k $ {"a":"\n","b":null}"#);
    check(Operation::Json, "k".into(), "{".into(), "The record's value is not JSON");
    check(Operation::TimeSeries, 5.into(), 2.into(), "TS.ADD t 5 2.0");
    check(Operation::SortedSet, "k".into(), f64::NAN.into(), "The record's value must be a finite number");
    check(Operation::LeftPush, "k".into(), Value::Null, "LREM t 0 k");
    check(Operation::Delete, "k".into(), "v".into(), "DEL t:k");
    check(Operation::String, Value::Null, "v".into(), "The record's key must not be null");
    check(Operation::String, "k".into(), 1.into(), "The record's value must be a string or bytes");
}

#[test]
fn a_header_sets_the_expiry_of_its_record() {
    let mut encoder = Encoder::new("UTF-8").unwrap();
    encoder.ttl_seconds = Some(60);
    for (header, expected) in [("5", "5"), ("soon", "60"), ("9223372036854775807", "60")] {
        let record = Record::new("t".into(), "v").with_key("k").with_header("redis.key.ttl", header);
        assert_eq!(words(&encoder.write(&record).unwrap().commands[1]), ["EXPIRE", "k", expected]);
    }
}

#[test]
fn colliding_redis_keys_and_rounded_scores_are_refused() {
    let pair = |a: &str, b: &str| Value::from(Map::from_iter([("a", a), ("b", b)]));
    for (separator, records, collides) in [
        (":", [("t", Value::Timestamp(1000)), ("t", Value::Timestamp(1001))], true),
        (":", [("t", Value::Timestamp(1001)), ("t", Value::Timestamp(1001))], false),
        (":", [("t", pair("1, b=2", "3")), ("t", pair("1", "2, b=3"))], true),
        ("_", [("order", "item_1".into()), ("order_item", "1".into())], true),
        ("_", [("order", "1".into()), ("order", 1.into())], false),
    ] {
        let health = Health::default();
        let mut encoder = Encoder::new("UTF-8").unwrap();
        encoder.set_health(&health);
        encoder.keyspace = "${topic}".into();
        encoder.separator = separator.into();
        let [first, second] = records.map(|(topic, key)| {
            let schema = key.as_millis().map(|_| connect_api::SchemaBuilder::timestamp().build());
            Record::new(topic.into(), "v").with_key(Data::new(schema, key))
        });
        encoder.write(&first).unwrap();
        assert_eq!(encoder.write(&second).is_err_and(|error| error.is_permanent()), collides);
        health.accept_losses([Loss::MergedKeys].into_iter().collect());
        encoder.write(&second).unwrap();
        encoder.operation = Operation::SortedSet;
        for (score, is_rounded) in [(1i64 << 53, false), ((1 << 53) + 1, true)] {
            assert_eq!(encoder.write(&Record::new("t".into(), score).with_key("k")).is_err(), is_rounded);
        }
    }
}

#[test]
fn a_binary_amqp_property_keeps_its_bytes() {
    let mut record = Record::new("t".into(), "");
    let correlation_id = b"\x04\x00\x02\xff\xfe".to_vec();
    rabbitmq::properties::Decoder::new().decode(correlation_id.into(), &mut record.headers).unwrap();
    assert_eq!(
        record.header("rabbitmq.correlation.id").unwrap().value,
        Value::Bytes(vec![0xff, 0xfe].into())
    );
}
