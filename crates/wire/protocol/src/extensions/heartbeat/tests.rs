//! Reports arrive whole or not at all.

use bytes::Bytes;
use platform::Random;
use types::{TopicIdPartition, Uuid};

use super::HeaderTags;
use super::clocks::{self, ClockReading};
use super::health::{self, HealthReport, ProbeCounts};
use super::links::{self, Link, LinkReport};
use super::sizes::{self, DirectorySizes, SizeReport};
use crate::{ApiKey, RequestHeader, Str, Writer};

#[test]
fn tags_arrive_and_the_ordinary_decoder_skips_them() {
    let header = RequestHeader {
        api_key: ApiKey::BrokerHeartbeat.code(),
        api_version: 0,
        correlation_id: 7,
        client_id: Some(Str::from_static("a")),
    };
    let mut tags = HeaderTags::default();
    tags.insert(10_001, Bytes::from(vec![9; 300]));
    tags.insert(10_000, Bytes::new());
    let mut writer = Writer::new();
    tags.encode(&header, &mut writer).unwrap();
    writer.raw(b"body");
    let frame = writer.into_bytes().unwrap();
    assert_eq!(HeaderTags::from_frame(frame.clone()), tags);
    let (decoded, body) = RequestHeader::from_frame(frame.clone()).unwrap();
    assert_eq!((decoded, &body.rest()[..]), (header, &b"body"[..]));
    for length in 0..frame.len() - 4 {
        assert!(HeaderTags::from_frame(frame.slice(..length)).is_empty(), "{length} bytes");
    }
}

#[test]
fn health_reports_arrive_whole_and_damaged_ones_stay_within_their_bounds() {
    let mut random = Random::new(1);
    for _ in 0..2000 {
        let counts = ProbeCounts { prompt: random.next_u64() as u8, delayed: 1, lost: 200 };
        let report = HealthReport {
            delay_ms: random.below(1 << 31) as i64,
            stall_ms: random.below(1 << 31) as i64,
            subject: "é".repeat(random.below(150) as usize),
            full_directories: (0..random.below(4)).map(|_| random.uuid()).collect(),
            losses: Some((0..random.below(4) as i32).map(|id| ((id, 7), counts)).collect()),
        };
        let bytes = health::encode(&report);
        assert_eq!(health::decode(bytes.clone()).as_ref(), Some(&report));
        let older = HealthReport { losses: None, ..report };
        let length = random.below(bytes.len() as u64) as usize;
        let expected = (length == health::encode(&older).len()).then_some(older);
        assert_eq!(health::decode(bytes.slice(..length)), expected);
        let mut damaged = bytes.to_vec();
        let at = random.below(damaged.len() as u64) as usize;
        damaged[at] = random.below(256) as u8;
        if let Some(report) = health::decode(damaged.into()) {
            assert!(report.delay_ms >= 0 && report.stall_ms >= 0 && !report.subject.contains('\n'));
        }
    }
}

#[test]
fn fuzz_a_link_report_is_read_as_it_was_written_or_refused() {
    let report = LinkReport::from([((1, 7), Link::Up), ((2, 9), Link::Down("host:9: refused".into()))]);
    let bytes = links::encode(&report);
    assert_eq!(links::decode(bytes.clone()), Some(report));
    assert_eq!(links::decode(bytes.slice(..bytes.len() - 1)), None);
    let mut random = Random::new(1);
    for _ in 0..5000 {
        let mut damaged = bytes.to_vec();
        damaged[random.below(bytes.len() as u64) as usize] = random.next_u64() as u8;
        assert!(
            links::decode(damaged.into())
                .is_none_or(|report| links::decode(links::encode(&report)) == Some(report))
        );
    }
}

#[test]
fn fuzz_a_size_report_is_read_as_it_was_written_or_refused() {
    let replica = |partition| (TopicIdPartition { topic_id: Uuid([7; 16]), partition }, 1 << 40);
    let directory = |count| DirectorySizes {
        id: Uuid([count as u8; 16]),
        capacity_bytes: 9,
        free_bytes: 4,
        replicas: (0..count).map(replica).collect(),
    };
    let report = SizeReport { survey: 5, directories: vec![directory(2), directory(0)] };
    let bytes = sizes::encode(&report);
    assert_eq!(sizes::decode(bytes.clone()), Some(report));
    assert!((0..bytes.len()).all(|length| sizes::decode(bytes.slice(..length)).is_none()));
    let mut random = Random::new(1);
    for _ in 0..5000 {
        let mut damaged = bytes.to_vec();
        damaged[random.below(bytes.len() as u64) as usize] = random.next_u64() as u8;
        let damaged = Bytes::from(damaged);
        assert!(sizes::decode(damaged.clone()).is_none_or(|report| sizes::encode(&report) == damaged));
    }
}

#[test]
fn fuzz_clock_readings_are_read_as_they_were_written_or_refused() {
    let reading = |node| ClockReading { node, wall_ms: 1 << 40, age_ms: 9 };
    let bytes = clocks::encode(&[reading(1), reading(2)]);
    assert_eq!(clocks::decode(bytes.slice(..bytes.len() - 1)), None);
    let mut random = Random::new(1);
    for _ in 0..5000 {
        let mut damaged = bytes.to_vec();
        damaged[random.below(bytes.len() as u64) as usize] = random.next_u64() as u8;
        let damaged = Bytes::from(damaged);
        if let Some(readings) = clocks::decode(damaged.clone()) {
            assert_eq!(clocks::encode(&readings), damaged);
            assert!(readings.iter().all(|reading| reading.wall_ms >= 0 && reading.age_ms >= 0));
        }
    }
}
