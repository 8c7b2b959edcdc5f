//! Seeded property tests and fuzz tests of this crate's parsers and rules.

use bytes::BytesMut;
use connect_api::{Acknowledgement, Map, Position, SourceOffset, SourcePartition, TopicPartition, Value};
use platform::Random;
use rumqttc::{Packet, PubRel, Publish, QoS, SubAck, SubscribeReasonCode};

use crate::mqtt::session::{parse_uri, take_packet};
use crate::rabbitmq::fields::{Reader, put_long_bytes};
use crate::rabbitmq::frames::{self, Assembler, Command};
use crate::rabbitmq::properties::{self, Decoder};
use crate::receipts::{Receipts, SEQUENCE};
use crate::redis::offsets::{OffsetKeys, parse_refused};
use crate::redis::server::Server;
use crate::redis::stream::{self, Id};
use testkit::fuzzing::{STRANGE, each_seed, mutate, mutate_text, peak_of, pick, random_bytes};

fn text(random: &mut Random) -> String {
    (0..random.below(8)).map(|_| *pick(&['a', '@', ':', '/', '%', '\0', 'é', '😀'], random)).collect()
}

fn value(depth: u32, random: &mut Random) -> Value {
    let number = random.next_u64() as i64;
    match random.below(if depth < 3 { 12 } else { 10 }) {
        0 => Value::Null,
        1 => (number < 0).into(),
        2 => (number as i8).into(),
        3 => (number as i16).into(),
        4 => (number as i32).into(),
        5 => number.into(),
        6 => (number as f64 / 7.0).into(),
        7 => Value::Timestamp(random.below(1 << 40) as i64 * 1000),
        8 => text(random).into(),
        9 => Value::Bytes(random_bytes(9, random).into()),
        10 => Value::Array((0..random.below(4)).map(|_| value(depth + 1, random)).collect()),
        _ => table(depth + 1, random).into(),
    }
}

fn table(depth: u32, random: &mut Random) -> Map {
    (0..random.below(5)).map(|_| (text(random), value(depth, random))).collect()
}

fn commands(random: &mut Random) -> Vec<Command> {
    let command = |_| match random.one_in(3) {
        true => Command::new(frames::ACK, random_bytes(9, random)),
        false => Command {
            properties: properties::encode(&table(0, random), true, Some(&text(random))).unwrap(),
            body: random_bytes(100, random).into(),
            ..Command::new(frames::DELIVER, random_bytes(20, random))
        },
    };
    (0..4).map(command).collect()
}

#[test]
fn amqp_commands_survive_any_cut_into_frames_and_reads() {
    each_seed(200, |random| {
        let sent = commands(random);
        let frame_max = 9 + random.below(60) as usize;
        let bytes: Vec<u8> =
            sent.iter().flat_map(|one| [&one.encode(frame_max), frames::HEARTBEAT].concat()).collect();
        let (mut assembler, mut input, mut received) = (Assembler::default(), BytesMut::new(), Vec::new());
        for chunk in bytes.chunks(1 + random.below(40) as usize) {
            input.extend_from_slice(chunk);
            received.extend(std::iter::from_fn(|| assembler.take(&mut input).unwrap()));
        }
        assert_eq!(received, sent);
    });
}

#[test]
fn amqp_headers_keep_their_values() {
    each_seed(300, |random| {
        let (sent, id, mut headers) = (table(0, random), text(random), Vec::new());
        Decoder::new().decode(properties::encode(&sent, true, Some(&id)).unwrap(), &mut headers).unwrap();
        let named = |prefix: &str| -> Map {
            headers
                .iter()
                .filter_map(|one| Some((one.key.strip_prefix(prefix)?, one.data.value.clone())))
                .collect()
        };
        assert_eq!(named("rabbitmq.headers."), sent);
        assert_eq!(named("rabbitmq.correlation.id").get(""), Some(&id.into()));
    });
}

#[test]
fn damaged_amqp_takes_little_memory() {
    each_seed(1000, |random| {
        let bytes: Vec<u8> = commands(random).iter().flat_map(|command| command.encode(4096)).collect();
        let (mut input, mut assembler) = (BytesMut::from(&mutate(&bytes, random)[..]), Assembler::default());
        let ((), peak) = peak_of(|| {
            while let Ok(Some(command)) = assembler.take(&mut input) {
                let _ = Decoder::new().decode(mutate(&command.properties, random).into(), &mut Vec::new());
            }
        });
        assert!(peak < 1 << 20, "{peak}");
    });
}

#[test]
fn deep_amqp_tables_do_not_exhaust_the_stack() {
    let levels = 100_000u32;
    let mut entries = vec![0];
    entries.extend((0..levels).rev().flat_map(|inner| [&b"A"[..], &(inner * 5).to_be_bytes()].concat()));
    let mut bytes = Vec::new();
    put_long_bytes(&mut bytes, &entries);
    assert_eq!(Reader(bytes.into()).table().unwrap().len(), 1);
}

#[test]
fn damaged_mqtt_takes_little_memory() {
    each_seed(2000, |random| {
        let mut bytes = BytesMut::new();
        let message =
            Publish { pkid: 7, ..Publish::new(text(random), QoS::AtLeastOnce, random_bytes(40, random)) };
        let answer = SubAck::new(2, vec![SubscribeReasonCode::Failure]);
        for packet in [Packet::Publish(message), Packet::SubAck(answer), Packet::PubRel(PubRel::new(7))] {
            packet.write(&mut bytes, usize::MAX).unwrap();
        }
        let mut input = BytesMut::from(&mutate(&bytes, random)[..]);
        let ((), peak) = peak_of(|| while let Ok(Some(_)) = take_packet(&mut input) {});
        assert!(peak < 1 << 20, "{peak}");
    });
}

#[test]
fn receipts_leave_in_order_and_only_when_settled() {
    each_seed(200, |random| {
        let (mut receipts, partition) = (Receipts::new(), SourcePartition::new([("a", 1)]));
        let (mut unsettled, mut next) = (Vec::new(), 0);
        for count in 0..60 {
            unsettled.push(receipts.add(count));
            while !unsettled.is_empty() && random.one_in(2) {
                let number = unsettled.swap_remove(random.below(unsettled.len() as u64) as usize);
                let position =
                    Position { partition: partition.clone(), offset: SourceOffset::number(SEQUENCE, number) };
                receipts.settle(Acknowledgement { position: Some(&position), metadata: None });
            }
            let end = unsettled.iter().copied().filter(|number| *number >= next).min().unwrap_or(count + 1);
            assert_eq!(
                std::iter::from_fn(|| receipts.pop()).collect::<Vec<_>>(),
                (next..end).collect::<Vec<_>>()
            );
            next = end;
            if random.one_in(15) {
                receipts.forget();
                next = count + 1;
            }
        }
    });
}

#[test]
fn a_redis_uri_keeps_its_login() {
    each_seed(200, |random| {
        let (user, password) = (text(random), format!("x{}", text(random)));
        let encoded = |text| percent_encoding::utf8_percent_encode(text, percent_encoding::NON_ALPHANUMERIC);
        let uri = format!("rediss://{}:{}@[::1]:7/3", encoded(&user), encoded(&password));
        let (server, is_tls) = Server::of_uri(&uri).unwrap();
        assert_eq!((server.endpoint.to_string().as_str(), server.database, is_tls), ("[::1]:7", 3, true));
        assert_eq!((server.username, server.password), (user, password));
    });
}

#[test]
fn errors_about_damaged_uris_show_no_password() {
    each_seed(1000, |random| {
        let mut damaged = |uri| String::from_utf8_lossy(&mutate_text(uri, STRANGE, random)).into_owned();
        let errors = [
            Server::of_uri(&damaged("redis://u:secret@h:1/2")).err(),
            parse_uri(&damaged("ssl://u:secret@h:1")).err(),
        ];
        assert!(errors.iter().flatten().all(|error| !error.message().contains("secret")));
    });
}

#[test]
fn redis_offsets_are_read_as_written_and_damage_is_no_panic() {
    each_seed(300, |random| {
        let id = |random: &mut Random| Id(random.next_u64(), random.next_u64());
        let runs: Vec<_> = (0..random.below(4)).map(|_| (id(random), id(random))).collect();
        let written = stream::runs_text(&runs);
        assert_eq!(stream::parse_runs(&written), Some(runs));
        stream::parse_runs(&String::from_utf8_lossy(&mutate(written.as_bytes(), random)));

        let (at, next) = (TopicPartition { topic: "t".into(), partition: 1 }, random.below(1 << 62) as i64);
        for keys in [OffsetKeys::Namespace("n".to_owned()), OffsetKeys::Shared { connector: text(random) }] {
            let stored = crate::tests::words(&keys.store(&at, next, &[3, next])).remove(2);
            assert_eq!(parse_refused(&stored), [3, next]);
            assert_eq!(keys.parse(&at, Some(&stored)), Ok(Some(next)));
            assert_eq!(
                OffsetKeys::Shared { connector: "other".to_owned() }.parse(&at, Some(&stored)),
                Ok(None)
            );
            let damaged = String::from_utf8_lossy(&mutate_text(&stored, STRANGE, random)).into_owned();
            assert!(keys.parse(&at, Some(&damaged)).ok().flatten().is_none_or(|next| next >= 0));
            parse_refused(&damaged);
        }
    });
}

#[test]
fn any_answer_of_redis_is_read_without_a_panic() {
    let answer = b"*1\r\n*2\r\n$1\r\ns\r\n*2\r\n*2\r\n$3\r\n1-0\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n*2\r\n$3\r\n2-0\r\n*-1\r\n";
    let entries = stream::entries(redis::parse_redis_value(answer).unwrap());
    let found: Vec<_> = entries.into_iter().map(|entry| (entry.id, entry.body)).collect();
    assert_eq!(found, [(Id(1, 0), Some(Map::from_iter([("a", "b")]))), (Id(2, 0), None)]);
    each_seed(300, |random| {
        if let Ok(value) = redis::parse_redis_value(&mutate(answer, random)) {
            stream::pending_count(value.clone(), "s");
            assert!(!stream::is_trimmed_past(&value, value.clone(), "s", 0));
            assert_eq!(stream::skipped_count(&value, value.clone(), "s"), None);
            stream::entries(value);
        }
    });
}

#[test]
fn the_name_of_a_consumer_tells_its_task() {
    each_seed(300, |random| {
        let pattern = format!("{}${{task}}{}", text(random), pick(&["", "7", "-${task}", "é"], random));
        let task = random.below(200) as u32;
        let name = pattern.replace("${task}", &task.to_string());
        assert_eq!(stream::task_of(&name, &pattern), Some(task));
        assert_eq!(stream::task_of(&format!("other{name}"), &pattern), None);
    });
}
