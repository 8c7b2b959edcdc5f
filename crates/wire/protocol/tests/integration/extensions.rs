//! The bytes and strings of `protocol::extensions`, as release 0.4.0 has them. Add rows, but never change one.

use std::fmt::Debug;

use barnabas_protocol::extensions::cut::{self, Commits};
use barnabas_protocol::extensions::findings::{Finding, Impact, Report, Subject};
use barnabas_protocol::extensions::heartbeat::{HeaderTags, clocks, health, links, logs, sizes};
use barnabas_protocol::extensions::mirror_command::{ACKS, Command, Position, Written};
use barnabas_protocol::extensions::repair;
use barnabas_protocol::extensions::status::{self, LegacyClient, ProcessUsage, TieredTopic};
use barnabas_protocol::extensions::{client_ids, features, pseudo_brokers, record_headers};
use barnabas_protocol::messages::describe_configs_response::{
    DescribeConfigsResponse, DescribeConfigsResult,
};
use barnabas_protocol::{Message, RequestHeader, Writer};
use bytes::Bytes;
use types::{TopicIdPartition, Uuid};

const ID: Uuid = Uuid([1; 16]);
const PARTITION: TopicIdPartition = TopicIdPartition { topic_id: ID, partition: 2 };

/// The word `ID` stands for the bytes of `ID`.
fn hex(text: &str) -> Bytes {
    let digits = text.replace("ID", &"01".repeat(16)).replace(' ', "");
    (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap()).collect()
}

fn check<T: Debug + PartialEq>(
    report: T,
    encode: fn(&T) -> Bytes,
    decode: impl Fn(Bytes) -> Option<T>,
    expected: &str,
) {
    assert_eq!(encode(&report), hex(expected));
    assert_eq!(decode(hex(expected)), Some(report));
}

#[test]
fn names() {
    for (name, expected) in [
        (client_ids::MIRROR, "barnabas-mirror"),
        (client_ids::ADMIN, "barnabas-admin"),
        (client_ids::CONSOLE, "barnabas-console"),
        (client_ids::BACKUP, "barnabas-backup"),
        (client_ids::SCHEMA_REGISTRY, "schema-registry"),
        (client_ids::AUDIT_PREFIX, "barnabas-audit-"),
        (client_ids::CONNECT_GROUP, "barnabas-connect"),
        (client_ids::FORWARDING_PREFIX, "forwarding-"),
        (&client_ids::committer_client_id(1), "barnabas-mirror-coordinator-1"),
        (features::HEALTH_REPORTS, "barnabas.health.reports"),
        (features::LOG_REPORTS, "barnabas.log.reports"),
        (features::MIRRORS, "barnabas.mirrors"),
        (features::HANDOVERS, "barnabas.handovers"),
        (features::SAFE_DEFAULTS, "barnabas.safe.defaults"),
        (pseudo_brokers::BALANCER, "2147483647"),
        (pseudo_brokers::MIRRORS, "2147483646"),
        (pseudo_brokers::MIRROR_CREATION_KEY, "barnabas.mirror"),
        (record_headers::DELIVER_AT, "barnabas.deliver.at"),
        (record_headers::DELIVER_AFTER, "barnabas.deliver.after"),
        (status::NO_SHARE_ACTIVITY, "{}"),
    ] {
        assert_eq!(name, expected);
    }
    assert_eq!((features::MIRRORS_WITH_TIERING, pseudo_brokers::RESOURCE_TYPE), (2, 4));
}

#[test]
fn mirror_commands() {
    assert_eq!(ACKS, -77);
    let at = Position { end_offset: 258, epoch: 3 };
    for (command, batches, expected) in [
        (Command::Describe, &b""[..], "00 ffffffffffffffff ffffffff ffffffffffffffff"),
        (
            Command::Append { at, log_start_offset: 4 },
            b"\xab",
            "01 0000000000000102 00000003 0000000000000004 ab",
        ),
        (Command::Truncate { at, offset: 5 }, b"", "02 0000000000000102 00000003 0000000000000005"),
        (Command::Finish, b"", "03 ffffffffffffffff ffffffff ffffffffffffffff"),
        (Command::DescribeCopied, b"", "04 ffffffffffffffff ffffffff ffffffffffffffff"),
    ] {
        assert_eq!(command.encode(batches), hex(expected));
        assert_eq!(Command::decode(&hex(expected)), Some((command, batches)));
    }
}

#[test]
fn the_response_to_a_mirror_command() {
    let written = Written { position: Position { end_offset: 100, epoch: 3 }, high_watermark: 90 };
    let response = written.encode();
    assert_eq!([response.base_offset, response.log_append_time_ms, response.log_start_offset], [100, 3, 90]);
    assert_eq!(Written::decode(&response), written);
}

#[test]
fn cuts() {
    assert_eq!((cut::PIN, cut::END, cut::PINNED_READER), (-1000, -1001, -1000));
    let timestamps = [repair::VERIFY, repair::STATUS, repair::LOST, repair::GIVE_UP];
    assert_eq!((repair::REPAIR_READER, timestamps), (-1001, [-1010, -1011, -1012, -1013]));
    for (command, header) in [
        (Commits::List, "0000000000000000 0000000000000000 0000000000000000"),
        (Commits::Hold { token: 7, lease_ms: 258 }, "0000000000000001 0000000000000007 0000000000000102"),
        (Commits::Release { token: 7 }, "0000000000000002 0000000000000007 0000000000000000"),
    ] {
        let request = command.encode([9].into_iter());
        let rest = hex(&format!("05 {header} 0000000000000009 00"));
        assert_eq!(request.to_bytes(0).unwrap(), [&b"\x02\x14barnabas.backup.cut"[..], &rest].concat());
        assert_eq!(Commits::decode(&request), Some((command, &[9][..])));
    }
}

#[test]
fn the_header_of_a_heartbeat() {
    assert_eq!([health::TAG, logs::TAG, sizes::TAG, links::TAG], [10_000, 10_001, 10_002, 10_003]);
    let header =
        RequestHeader { api_key: 63, api_version: 1, correlation_id: 7, client_id: Some("a".into()) };
    let mut tags = HeaderTags::default();
    tags.insert(links::TAG, Bytes::new());
    tags.insert(health::TAG, hex("ab"));
    let mut writer = Writer::new();
    tags.encode(&header, &mut writer).unwrap();
    assert_eq!(writer.into_bytes().unwrap(), hex("003f 0001 00000007 0001 61 02 904e 01 ab 934e 00"));
}

#[test]
fn clock_readings() {
    let readings = vec![clocks::ClockReading { node: 1, wall_ms: 258, age_ms: 3 }];
    let expected = "00000001 0000000000000102 0000000000000003";
    check(readings, |readings| clocks::encode(readings), clocks::decode, expected);
    let mut tags = HeaderTags::default();
    tags.insert(clocks::TAG, hex("ab"));
    let mut writer = Writer::new();
    tags.encode_response(7, &mut writer).unwrap();
    assert_eq!(writer.into_bytes().unwrap(), hex("00000007 01 9a4e 01 ab"));
    assert_eq!(HeaderTags::from_response(hex("00000007 01 9a4e 01 ab ff")), tags);
    assert_eq!(status::EXPIRY_TIME, "barnabas.expiry.time");
}

#[test]
fn health_reports() {
    let report = health::HealthReport {
        delay_ms: 258,
        stall_ms: 3,
        subject: "a".into(),
        full_directories: vec![ID],
        losses: None,
    };
    check(report.clone(), health::encode, health::decode, "00000102 00000003 0001 61 01 ID");
    let losses = [((2, 9), health::ProbeCounts { prompt: 160, delayed: 1, lost: 39 })].into();
    let report = health::HealthReport { losses: Some(losses), ..report };
    let expected = "00000102 00000003 0001 61 01 ID 01 00000002 0000000000000009 a0 01 27";
    check(report, health::encode, health::decode, expected);
}

#[test]
fn log_reports() {
    let log = logs::LogEnd { end_offset: 9, gapless_offset: 8, epochs: vec![(1, 4)], lost_end: None };
    let reports = [None, Some(log)].map(|log| logs::LogReport { id: PARTITION, leader_epoch: 3, log });
    let expected = "0002 ID 00000002 00000003 00 \
        ID 00000002 00000003 01 0000000000000009 0000000000000008 01 00000001 0000000000000004";
    check(reports.to_vec(), |reports| logs::encode(reports), logs::decode, expected);
}

#[test]
fn lost_ends_of_log_reports() {
    let log = logs::LogEnd { lost_end: Some(9), ..Default::default() };
    let reports = [None, Some(log)].map(|log| logs::LogReport { id: PARTITION, leader_epoch: 3, log });
    let decode = |bytes| logs::decode_losses(logs::decode(logs::encode(&reports))?, bytes);
    check(reports.to_vec(), |reports| logs::encode_losses(reports), decode, "0001 0000000000000009");
    assert_eq!((logs::LOSSES_TAG, features::LOG_REPORTS_WITH_VERIFICATION), (10_004, 2));
}

#[test]
fn digests() {
    assert_eq!((repair::DIGEST_RANGE, repair::DIGEST_AT), (-1014, -4_294_967_296));
    assert_eq!(repair::digest_offsets(5, 100), [5, 6, 7, 8, 12, 16, 32, 64, 80, 88, 96, 98, 99, 100]);
}

#[test]
fn size_reports() {
    let directory =
        sizes::DirectorySizes { id: ID, capacity_bytes: 9, free_bytes: 4, replicas: vec![(PARTITION, 258)] };
    let report = sizes::SizeReport { survey: 5, directories: vec![directory] };
    let expected = "0000000000000005 00000001 \
        ID 0000000000000009 0000000000000004 00000001 ID 00000002 0000000000000102";
    check(report, sizes::encode, sizes::decode, expected);
}

#[test]
fn link_reports() {
    let report = [((1, 7), links::Link::Up), ((2, 9), links::Link::Down("a".into()))].into();
    let expected = "00000001 0000000000000007 0000 00000002 0000000000000009 0001 61";
    check(report, links::encode, links::decode, expected);
    assert_eq!(links::encode(&[((1, 7), links::Link::Unconfirmed)].into()), hex(""));
}

#[test]
fn status_keys() {
    for (key, name, source) in [
        (status::SERVICE_FAILURES, "barnabas.service.failures", -1),
        (status::UNREACHABLE_PEERS, "barnabas.unreachable.peers", -1),
        (status::PROCESS_USAGE, "barnabas.process.usage", -1),
        (status::SERVICE_ADDRESSES, "barnabas.service.addresses", -1),
        (status::BACKUPS, "barnabas.backup.status", -1),
        (status::MIRRORS, "barnabas.mirror.status", -1),
        (status::FINDINGS, "barnabas.findings", -1),
        (status::EVENTS, "barnabas.events", -1),
        (status::CLIENTS, "barnabas.clients", -1),
        (status::RELEASE, "barnabas.release", -1),
        (status::METRICS, "barnabas.metrics", -1),
        (status::TIERED_TOPICS, "barnabas.remote.status", 0),
        (status::LEGACY_CLIENTS, "barnabas.legacy.clients", 0),
        (status::SHARE_ACTIVITY, "barnabas.share.activity", 0),
    ] {
        let config = status::config(key, String::new());
        assert_eq!((config.name.as_str(), config.config_source, config.read_only), (name, source, true));
        assert_eq!(status::only_key(&status::request("", &[key]).resources[0], 4), Some(name));
    }
}

#[test]
fn findings() {
    let report = |impact, subject| {
        let [summary, cause, evidence, remedy, command] = ["a", "b", "c", "d", "e"].map(String::from);
        let finding = Finding { subject, impact, summary, cause, evidence, remedy, command };
        Report { node: 1, kind: "k".into(), finding }
    };
    for (impact, subject, fields) in [
        (Impact::FailsNow, Subject::Cluster, "fails_now\tcluster"),
        (Impact::FailsAtRestart, Subject::Node(2), "fails_at_restart\tnode:2"),
        (Impact::Warning, Subject::Topic("t".into()), "warning\ttopic:t"),
        (Impact::Warning, Subject::Group("g:h".into()), "warning\tgroup:g:h"),
        (Impact::Warning, Subject::TransactionalId("x".into()), "warning\ttransactional-id:x"),
    ] {
        let report = report(impact, subject);
        let value = format!("1\tk\t{fields}\ta\tb\tc\td\te");
        assert_eq!(report.encode(), value);
        assert_eq!(Report::decode(&value), Some(report));
    }
    let of_later_release = Report::decode("1\tk\tnew\tuser:u\ta\tb\tc\td\te\tf");
    assert_eq!(of_later_release, Some(report(Impact::Warning, Subject::Unknown("user:u".into()))));
}

#[test]
fn client_rows() {
    use barnabas_protocol::extensions::clients::{Activity, Client, Tally, decode, encode};
    let client = Client::new("User:a\tb", "c\u{1b}[2J\u{202e}订单", "java 4.1", "::1");
    let activity = Activity {
        connections: 1,
        new_connections: 2,
        bytes_in: 3,
        bytes_out: 4,
        producer_ids: 5,
        throttled_ms: 6,
        failed_logins: 7,
        requests: Tally(vec![("Fetch".into(), 8), ("Metadata".into(), 9)]),
        errors: Tally::default(),
    };
    let expected =
        "User:a\\tb\tc\\u{1b}[2J\\u{202e}订单\tjava 4.1\t::1\tFetch=8,Metadata=9,\t\t1\t2\t3\t4\t5\t6\t7";
    assert_eq!(encode(&client, &activity), expected);
    assert_eq!(decode(&format!("{expected}\tlater")), Some((client, activity)));
    assert_eq!(Client::new("", &"é".repeat(9000), "", "").client_id.len(), 200);
}

#[test]
fn a_long_text_is_divided_between_characters() {
    let pieces = status::pieces(status::METRICS, &"é".repeat(20_000));
    assert!(pieces.iter().map(|piece| piece.value.as_ref().unwrap().len()).eq([32_766, 7234]));
}

#[test]
fn findings_in_the_response_to_a_heartbeat() {
    use barnabas_protocol::extensions::heartbeat::findings;
    let reports = [Report { node: 1, kind: "k".into(), finding: Finding::default() }];
    let mut writer = Writer::with_capacity(64);
    let mut tags = HeaderTags::default();
    tags.insert(findings::TAG, findings::encode(&reports));
    tags.encode_response(7, &mut writer).unwrap();
    let frame = writer.into_bytes().unwrap();
    assert_eq!(frame, [&hex("00000007 01 f44e 19")[..], b"1\tk\twarning\tcluster\t\t\t\t\t\n"].concat());
    assert_eq!(findings::in_response(frame.clone()), reports);
    for length in 0..frame.len() {
        assert_eq!(findings::in_response(frame.slice(..length)), []);
    }
}

#[test]
fn status_values() {
    assert_eq!(status::failure(2, "a:1: refused"), "2: a:1: refused");
    let configs =
        ["2: a:1: refused", "3: "].map(|value| status::config(status::UNREACHABLE_PEERS, value.into()));
    let results = vec![DescribeConfigsResult { configs: configs.into(), ..Default::default() }];
    let response = DescribeConfigsResponse { results, ..Default::default() };
    assert!(status::failures(&response, status::UNREACHABLE_PEERS).eq([("2", "a:1: refused"), ("3", "")]));

    let event = status::KeptEvent { sequence: 1, time_ms: 2, kind: "k".into(), text: "a: b, c".into() };
    assert_eq!(event.encode(), "1,2,k:a: b, c");
    assert_eq!(status::KeptEvent::decode("1,2,k,later:a: b, c"), Some(event));
    for damaged in ["", ":", "1,2:a", "1,x,k:a", "1,2,k"] {
        assert_eq!(status::KeptEvent::decode(damaged), None, "{damaged}");
    }

    assert_eq!(ProcessUsage { cpu_ms: 1, resident_bytes: 2 }.encode(), "1,2");
    assert_eq!(ProcessUsage::decode("1,2").unwrap().encode(), "1,2");

    let topic = TieredTopic {
        remote_bytes: 1,
        remote_segments: 2,
        upload_lag_bytes: 3,
        upload_lag_segments: 4,
        loading_replicas: 5,
        failing_replicas: 6,
        failure: Some("a: b,c".into()),
    };
    assert_eq!(topic.encode("t"), "t,1,2,3,4,5,6:a: b,c");
    assert_eq!(TieredTopic::decode("t,1,2,3,4,5,6:a: b,c"), Some(("t", topic)));

    let client = LegacyClient {
        request: "Fetch v0",
        count: 1,
        last_seen_ms: 2,
        host: "::1",
        principal: "User:a\tb",
        client_id: "c\td",
    };
    let expected = "Fetch v0\t1\t2\t::1\tUser:a b\tc\td";
    assert_eq!(client.encode(), expected);
    assert_eq!(LegacyClient::decode(expected).unwrap().encode(), expected);
}
