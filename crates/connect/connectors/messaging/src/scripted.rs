//! Tests against a local socket that sends prepared answers.

use bytes::BytesMut;
use connect_api::testing::{self, SinkTest, SourceTest};
use connect_api::{Record, SinkConnector, SourceConnector};
use rumqttc::{ConnAck, ConnectReturnCode, Packet, PubAck, Publish, QoS};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, spawn_local};

use crate::mqtt::MqttSource;
use crate::rabbitmq::frames::{self, Command, Method};
use crate::rabbitmq::{RabbitMqSink, RabbitMqSource};
use crate::redis::RedisSink;

/// Sends all `answers` to the first client, and closes when the client has sent `last`. Returns the port, and a task that
/// tells whether `last` has come.
async fn serve(answers: Vec<u8>, last: Vec<u8>) -> (String, JoinHandle<bool>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port().to_string();
    let server = spawn_local(async move {
        let (mut socket, mut received) = (listener.accept().await.unwrap().0, Vec::new());
        socket.write_all(&answers).await.unwrap();
        while !received.ends_with(&last) && socket.read_buf(&mut received).await.unwrap_or(0) > 0 {}
        received.ends_with(&last)
    });
    (port, server)
}

fn mqtt(packets: &[Packet]) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    for packet in packets {
        packet.write(&mut bytes, usize::MAX).unwrap();
    }
    bytes.into()
}

fn amqp(commands: impl IntoIterator<Item = Command>) -> Vec<u8> {
    commands.into_iter().flat_map(|command| command.encode(4096)).collect()
}

/// The server's part of a login that ends with the request `setup`.
fn amqp_login(setup: Method) -> impl Iterator<Item = Command> {
    let confirmations =
        [frames::OPEN, frames::CHANNEL_OPEN, setup].map(|(class, method)| (class, method + 1));
    let methods = [frames::START, frames::TUNE].into_iter().chain(confirmations);
    methods.map(|method| Command::new(method, vec![0; 8]))
}

/// An `ack` or a `nack` of all messages up to `tag`.
fn up_to(method: Method, tag: u8) -> Command {
    Command::new(method, vec![0, 0, 0, 0, 0, 0, 0, tag, 1])
}

fn amqp_close() -> Command {
    Command::new(frames::CHANNEL_CLOSE, vec![0, 200, 0, 0, 0, 0, 0])
}

/// Stops as the worker does: it drops a waiting poll, and then acknowledges the second of two records.
async fn stop_during_a_poll<C: SourceConnector>(config: &[(&str, &str)]) {
    let mut test = SourceTest::start::<C>(config).await.unwrap();
    test.take(1).await.unwrap();
    tokio::select! {
        biased;
        _ = test.poll() => {}
        () = async {} => drop(test.take(1).await.unwrap()),
    }
    test.stop().await.unwrap();
}

#[test]
fn a_stopping_mqtt_source_acknowledges_its_last_records() {
    testing::run(async {
        let message = |pkid| Packet::Publish(Publish { pkid, ..Publish::new("a", QoS::AtLeastOnce, "x") });
        let welcome = Packet::ConnAck(ConnAck::new(ConnectReturnCode::Success, true));
        let last = mqtt(&[Packet::PubAck(PubAck::new(2)), Packet::Disconnect]);
        let (port, server) = serve(mqtt(&[welcome, message(1), message(2)]), last).await;
        let uri = format!("tcp://127.0.0.1:{port}");
        stop_during_a_poll::<MqttSource>(&[("mqtt.server.uri", &uri), ("mqtt.topics", "a")]).await;
        assert!(server.await.unwrap());
    });
}

#[test]
fn a_stopping_rabbitmq_source_acknowledges_its_last_records() {
    testing::run(async {
        let message = |tag| Command {
            properties: vec![0, 0].into(),
            ..Command::new(frames::DELIVER, vec![1, b'0', 0, 0, 0, 0, 0, 0, 0, tag, 0, 0, 0])
        };
        let answers = amqp(amqp_login(frames::QOS).chain([message(1), message(2)]));
        let (port, server) = serve(answers, amqp([up_to(frames::ACK, 2), amqp_close()])).await;
        let config = [
            ("rabbitmq.host", "127.0.0.1"),
            ("rabbitmq.port", &port),
            ("rabbitmq.queue", "q"),
            ("kafka.topic", "t"),
        ];
        stop_during_a_poll::<RabbitMqSource>(&config).await;
        assert!(server.await.unwrap());
    });
}

#[test]
fn each_message_has_its_own_retries_after_a_nack() {
    testing::run(async {
        // The first record is refused twice, and the second once.
        let outcomes = [frames::NACK, frames::NACK, frames::NACK, frames::ACK];
        let outcomes = outcomes.into_iter().zip(1..).map(|(method, tag)| up_to(method, tag));
        let answers = amqp(amqp_login(frames::CONFIRM_SELECT).chain(outcomes));
        let (port, _server) = serve(answers, amqp([amqp_close()])).await;
        let config = [
            ("rabbitmq.host", "127.0.0.1"),
            ("rabbitmq.port", &port),
            ("rabbitmq.topic.queue.map", r#"{"t": "q"}"#),
            ("rabbitmq.delivery.mode", "PERSISTENT"),
            ("rabbitmq.publish.max.batch.size", "1"),
        ];
        let mut test = SinkTest::start::<RabbitMqSink>(&config).await.unwrap();
        let records = ["a", "b"].map(|value| Record::new("t".into(), value));
        assert!(test.put(records).await.unwrap_err().is_retriable());
        assert!(test.deliver().await.unwrap_err().is_retriable());
        test.deliver().await.unwrap();
        assert_eq!(test.reported().iter().map(|(record, _)| record.origin.offset).collect::<Vec<_>>(), [0]);
    });
}

#[test]
fn a_header_that_a_later_one_replaces_is_refused() {
    testing::run(async {
        let answers = amqp(amqp_login(frames::CONFIRM_SELECT).chain([up_to(frames::ACK, 1)]));
        let (port, _server) = serve(answers, amqp([amqp_close()])).await;
        let config = [
            ("rabbitmq.host", "127.0.0.1"),
            ("rabbitmq.port", &port),
            ("rabbitmq.topic.queue.map", r#"{"t": "q"}"#),
            ("rabbitmq.delivery.mode", "PERSISTENT"),
            ("rabbitmq.forward.kafka.headers", "true"),
        ];
        let mut test = SinkTest::start::<RabbitMqSink>(&config).await.unwrap();
        test.put([Record::new("t".into(), "").with_header("a", 1).with_header("a", 2)]).await.unwrap();
        assert!(test.reported()[0].1.message().contains("only the last header"));
    });
}

#[test]
fn a_redis_user_without_a_password_logs_in() {
    testing::run(async {
        let mut greeting = redis::pipe();
        greeting.cmd("AUTH").arg("reader").arg("").cmd("INFO").arg("cluster");
        let (port, server) = serve(Vec::new(), greeting.get_packed_pipeline()).await;
        let config = [("redis.host", "127.0.0.1"), ("redis.port", &port), ("redis.username", "reader")];
        assert!(SinkTest::start::<RedisSink>(&config).await.is_err());
        assert!(server.await.unwrap());
    });
}

#[test]
fn an_answer_of_redis_that_is_too_large_or_damaged_is_an_error() {
    testing::run(async {
        let endless = [&b"$999999999999\r\n"[..], &[b'x'; 20_000]].concat();
        for (answer, expected) in [
            (endless, "is larger than"),
            ([&b"*999999999999\r\n"[..], &b":1\r\n".repeat(5000)].concat(), "is larger than"),
            // The library ends the connection, and keeps the reason to itself.
            (b"*1\r\n".repeat(200), "Redis at"),
        ] {
            let (port, _server) = serve(answer, b"never".to_vec()).await;
            let uri = format!("redis://127.0.0.1:{port}");
            let config = crate::redis::server::own_keys().parse(&testing::properties(&[("redis.uri", &uri)]));
            let server = crate::redis::server::Server::of_own(&config.unwrap()).unwrap();
            let error = crate::redis::client::Client::open_with_limit(server, 10_000).await.err().unwrap();
            assert!(error.message().contains(expected), "{error}");
        }
    });
}

#[test]
fn an_mqtt_connection_test_leaves_the_sessions_of_tasks_alone() {
    testing::run(async {
        let mut greeting = rumqttc::Connect::new("shop-test");
        greeting.keep_alive = 60;
        for (code, is_working) in
            [(ConnectReturnCode::Success, true), (ConnectReturnCode::NotAuthorized, false)]
        {
            let sent = [Packet::Connect(greeting.clone()), Packet::Disconnect];
            let sent = mqtt(&sent[..1 + usize::from(is_working)]);
            let (port, server) = serve(mqtt(&[Packet::ConnAck(ConnAck::new(code, false))]), sent).await;
            let config = testing::properties(&[
                ("mqtt.server.uri", &format!("tcp://127.0.0.1:{port}")),
                ("mqtt.topics", "a"),
                ("mqtt.client.id", "shop"),
                ("mqtt.clean.session.enabled", "false"),
            ]);
            let outcome =
                MqttSource::test_connection(&MqttSource::config_def().parse(&config).unwrap()).await;
            assert_eq!((outcome.is_ok(), server.await.unwrap()), (is_working, true), "{outcome:?}");
        }
    });
}

#[test]
fn a_rabbitmq_connection_test_finds_a_missing_exchange() {
    testing::run(async {
        let missing = Command::new(frames::CHANNEL_CLOSE, b"\x01\x94\x09NOT_FOUND\0\0\0\0".to_vec());
        let answers = amqp(amqp_login(frames::EXCHANGE_DECLARE).take(4).chain([missing]));
        let passive = Command::new(frames::EXCHANGE_DECLARE, b"\0\0\x01x\0\x01\0\0\0\0".to_vec());
        let (port, _server) = serve(answers, amqp([passive])).await;
        let config = testing::properties(&[
            ("rabbitmq.host", "127.0.0.1"),
            ("rabbitmq.port", &port),
            ("rabbitmq.exchange", "x"),
            ("rabbitmq.routing.key", "k"),
            ("rabbitmq.delivery.mode", "PERSISTENT"),
        ]);
        let outcome =
            RabbitMqSink::test_connection(&RabbitMqSink::config_def().parse(&config).unwrap()).await;
        assert!(outcome.unwrap_err().message().contains("NOT_FOUND"));
    });
}
