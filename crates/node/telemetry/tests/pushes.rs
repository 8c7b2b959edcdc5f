//! Subscriptions and pushes as a client sees them, the limits, and damaged pushes.

use platform::Random;
use protocol::ErrorCode;
use protocol::messages::{GetTelemetrySubscriptionsResponse, PushTelemetryRequest};
use records::{Codec, Compression};
use telemetry::{Client, Receiver, Subscription};
use testkit::fuzzing::{each_seed, mutate, peak_of, pick};
use types::Uuid;

const SECOND: u64 = 1_000_000;
const ID: Uuid = Uuid([7; 16]);

fn client() -> Client {
    Client {
        id: "billing-1".into(),
        software_name: "java".into(),
        software_version: "4.3".into(),
        address: "[::1]:5000".parse().unwrap(),
        principal: "User:u".into(),
    }
}

/// Creates a receiver with these subscriptions, each given as its `metrics`, `interval.ms` and `match` configs.
fn receiver_with(subscriptions: &[[&str; 3]]) -> Receiver {
    let mut receiver = Receiver::new(1 << 20);
    for values in subscriptions {
        let names = ["metrics", "interval.ms", "match"].map(str::to_owned);
        let configs = names.into_iter().zip(values.map(str::to_owned)).collect();
        receiver.subscriptions.push(Subscription::parse(&configs).unwrap());
    }
    receiver
}

fn subscribe(receiver: &mut Receiver, id: Uuid) -> GetTelemetrySubscriptionsResponse {
    receiver.subscribe(0, &client(), id, &mut Random::new(1))
}

/// Subscribes, and returns a valid push of these bytes.
fn request(receiver: &mut Receiver, id: Uuid, codec: Codec, data: &[u8]) -> PushTelemetryRequest {
    let mut metrics = Vec::new();
    records::compression::compress(Compression::new(codec), data, &mut metrics).unwrap();
    PushTelemetryRequest {
        client_instance_id: id,
        subscription_id: subscribe(receiver, id).subscription_id,
        terminating: false,
        compression_type: codec.id() as i8,
        metrics: metrics.into(),
    }
}

fn push(receiver: &mut Receiver, seconds: u64, request: &PushTelemetryRequest) -> ErrorCode {
    receiver.push(seconds * SECOND, &client(), request).error_code.into()
}

/// A protobuf field with a string or a message. Its length always takes three bytes.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    let size = content.len();
    [&[(number << 3) | 2, size as u8 | 0x80, (size >> 7) as u8 | 0x80, (size >> 14) as u8], content].concat()
}

/// A gauge or a counter with one point of the value 2.5.
fn metric(name: &str, is_delta_counter: bool, attributes: &[(&str, &str)]) -> Vec<u8> {
    let mut point = [&[0x21], &2.5f64.to_le_bytes()[..]].concat();
    for (key, value) in attributes {
        point.extend(field(7, &[field(1, key.as_bytes()), field(2, &field(1, value.as_bytes()))].concat()));
    }
    let points = match is_delta_counter {
        true => field(7, &[field(1, &point), vec![0x10, 1, 0x18, 1]].concat()),
        false => field(5, &field(1, &point)),
    };
    field(1, &field(2, &field(2, &[field(1, name.as_bytes()), points].concat())))
}

fn sample() -> Vec<u8> {
    let strange = [("client_id", "other"), ("__name__", "x"), ("node-id", "1"), ("empty", "")];
    [
        metric("org.apache.kafka.sent", true, &[]),
        metric("org.apache.kafka.lag\n.total", false, &strange),
        metric("org.apache.kafka.long", false, &[("topic", &"t".repeat(257))]),
        metric("not.asked.for", false, &[]),
    ]
    .concat()
}

#[test]
fn matching_subscriptions_are_combined() {
    for (patterns, metrics, expected) in [
        ("", "b,a", "a b 500"),
        ("client_id=billing-.*, client_software_name=java", "*", "* 500"),
        ("client_source_address=0:0:0:0:0:0:0:1,client_source_port=5000", "b", "a b 500"),
        ("client_id=billing", "b", "a 9000"),
        ("client_id=billing-1,client_software_version=3.*", "b", "a 9000"),
    ] {
        let answer =
            subscribe(&mut receiver_with(&[["a", "9000", ""], [metrics, "500", patterns]]), Uuid::ZERO);
        let names: Vec<&str> = answer.requested_metrics.iter().map(|name| name.as_str()).collect();
        assert_eq!(format!("{} {}", names.join(" "), answer.push_interval_ms), expected, "{patterns}");
        assert!(!answer.client_instance_id.is_zero());
    }
}

#[test]
fn pushed_values_are_renamed_added_up_and_forgotten() {
    for codec in Codec::ALL {
        let mut receiver = receiver_with(&[["org.", "1000", ""]]);
        let request = request(&mut receiver, ID, codec, &sample());
        assert_eq!([0, 1].map(|at| push(&mut receiver, at, &request)), [ErrorCode::None; 2]);
        let snapshot = receiver.snapshot(60 * SECOND);
        let values = snapshot.instances[0].values.iter();
        let lines: Vec<_> =
            values.map(|(one, value)| format!("{} {:?} {value}", one.name, one.labels)).collect();
        let gauge = r#"kafka_client_lag__total_value [("key___name__", "x"), ("node_id", "1")] 2.5"#;
        assert_eq!(lines, [gauge, "kafka_client_sent_total [] 5"]);
        assert_eq!(snapshot.counts.dropped_points, 4);
        let later = receiver.snapshot(61 * SECOND);
        assert_eq!((later.instances.len(), later.bytes), (0, 0));
    }
}

#[test]
fn wrong_requests_get_kafkas_errors() {
    use PushTelemetryRequest as Push;
    let mut receiver = receiver_with(&[["*", "1000", ""]]);
    let valid = request(&mut receiver, ID, Codec::None, &sample());
    assert_eq!(subscribe(&mut receiver, ID).error_code, ErrorCode::ThrottlingQuotaExceeded.code());
    let outdated = Push { subscription_id: 1, ..valid.clone() };
    assert_eq!(push(&mut receiver, 0, &outdated), ErrorCode::UnknownSubscriptionId);
    assert_eq!(subscribe(&mut receiver, ID).error_code, 0);
    let expanding = request(&mut receiver, Uuid([8; 16]), Codec::Zstd, &vec![0; 2 << 20]);
    for (seconds, request, expected) in [
        (0, valid.clone(), ErrorCode::None),
        (0, valid.clone(), ErrorCode::ThrottlingQuotaExceeded),
        (1, Push { client_instance_id: Uuid::ZERO, ..valid.clone() }, ErrorCode::InvalidRequest),
        (1, Push { compression_type: 9, ..valid.clone() }, ErrorCode::UnsupportedCompressionType),
        (2, Push { metrics: vec![0; 2 << 20].into(), ..valid.clone() }, ErrorCode::TelemetryTooLarge),
        (2, expanding, ErrorCode::TelemetryTooLarge),
        (3, Push { metrics: vec![10, 9].into(), ..valid.clone() }, ErrorCode::InvalidRecord),
        (3, Push { terminating: true, ..valid.clone() }, ErrorCode::None),
        (9, valid, ErrorCode::InvalidRequest),
    ] {
        assert_eq!(push(&mut receiver, seconds, &request), expected, "after {seconds} s");
    }
}

#[test]
fn series_memory_and_instances_are_bounded() {
    let mut receiver = receiver_with(&[["*", "1000", ""]]);
    let long = "x".repeat(250);
    let data: Vec<u8> = (0..2100).flat_map(|at| metric(&at.to_string(), false, &[("a", &long)])).collect();
    let ((), peak) = peak_of(|| {
        for number in 0..80 {
            let request = request(&mut receiver, Uuid::from_halves(1, number), Codec::None, &data);
            assert_eq!(push(&mut receiver, 0, &request), ErrorCode::None);
        }
    });
    assert!(peak < 66 << 20, "{peak}");
    let instances = receiver.snapshot(0).instances;
    assert_eq!((instances[0].values.len(), instances[79].values.len()), (2000, 0));
    (0..17_000).for_each(|number| drop(subscribe(&mut receiver, Uuid::from_halves(2, number))));
    assert_eq!(receiver.snapshot(0).instances.len(), 16_384);
}

#[test]
fn a_damaged_push_is_refused_or_has_valid_names() {
    each_seed(500, |random| {
        let mut receiver = receiver_with(&[["*", "1000", ""]]);
        let request = request(&mut receiver, ID, *pick(&Codec::ALL, random), &mutate(&sample(), random));
        let (error, peak) = peak_of(|| push(&mut receiver, 0, &request));
        assert!(
            matches!(error, ErrorCode::None | ErrorCode::InvalidRecord) && peak < 4 << 20,
            "{error} {peak}"
        );
        for series in receiver.snapshot(0).instances[0].values.keys() {
            for name in series.labels.iter().map(|(name, _)| name).chain([&series.name]) {
                assert!(name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_'), "{name}");
                assert!(name.starts_with(char::is_alphabetic), "{name}");
            }
        }
    });
}

#[test]
fn one_client_gets_only_a_part_of_the_memory() {
    let mut receiver = receiver_with(&[["*", "1000", ""]]);
    let attributes: Vec<_> = "a b c d e f g h i j k l".split(' ').map(|key| (key, "x")).collect();
    let data: Vec<u8> = (0..2000).flat_map(|at| metric(&at.to_string(), false, &attributes)).collect();
    let request = request(&mut receiver, ID, Codec::None, &data);
    assert_eq!(push(&mut receiver, 0, &request), ErrorCode::None);
    assert!((1 << 20..=2 << 20).contains(&receiver.snapshot(0).bytes));
}
