//! A replica with damaged batches serves none of them, and gets them from the other replicas.

use actor::config::Settings;
use actor::findings::Impact;
use platform::FileSystem;
use platform::memory::BadByte;
use protocol::extensions::repair::{GIVE_UP, STATUS, State, VERIFY};
use protocol::messages::ListOffsetsRequest;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::{ErrorCode, Response};
use records::BatchBuilder;

use crate::cluster::{Cluster, DIRECTORIES};
use crate::findings::{TOPIC, kinds_after, only, set};
use crate::log_directories::{alter, places};
use crate::replication::{fetch, produce, produce_request, produced};

const RECORDS: i64 = 30;

fn value(offset: i64) -> String {
    format!("value-{offset:03}")
}

/// Each batch has one record, and a key comes again after twenty.
fn filled(nodes: i32, settings: Settings, configs: &[(&str, &str)]) -> Cluster {
    filled_with_keys(nodes, settings, configs, |offset| offset % 20)
}

fn filled_with_keys(
    nodes: i32,
    settings: Settings,
    configs: &[(&str, &str)],
    key: fn(i64) -> i64,
) -> Cluster {
    fill(Cluster::with(nodes, 2, settings, false), configs, key)
}

fn fill(mut cluster: Cluster, configs: &[(&str, &str)], key: fn(i64) -> i64) -> Cluster {
    let nodes = cluster.nodes.len() as i32;
    cluster.create_topic(
        "t",
        &Vec::from_iter(1..=nodes),
        &[configs, &[("internal.segment.bytes", "1000")]].concat(),
    );
    let client = cluster.connect(1, 0);
    for offset in 0..RECORDS {
        let mut batch = BatchBuilder::new(Default::default());
        let key = [b'a' + key(offset) as u8];
        batch.append(cluster.now.wall_ms, Some(&key), Some(value(offset).as_bytes()), &[]).unwrap();
        let response = cluster.call(client, 10, produce_request(batch.build().unwrap(), -1, 30_000));
        assert_eq!(produced(Some(response)).error_code, 0);
    }
    cluster
}

fn find(cluster: &Cluster, node: i32, text: &str) -> Option<(std::path::PathBuf, usize)> {
    let files = &cluster.nodes[&node].files;
    let directory = std::path::Path::new("/data/t-0");
    let logs = files.read_directory(directory).unwrap().into_iter().filter(|it| it.name.ends_with(".log"));
    logs.map(|it| directory.join(it.name)).find_map(|path| {
        let position = files.read(&path).unwrap().windows(text.len()).position(|it| it == text.as_bytes())?;
        Some((path, position))
    })
}

/// Alters records when no node trusts its logs any more.
fn damage(cluster: &mut Cluster, places: &[(i32, i64)]) {
    cluster.pass(121_000);
    for &(node, offset) in places {
        let (path, position) = find(cluster, node, &value(offset)).unwrap();
        cluster.nodes[&node].files.rot(&path, position as u64, b"X").unwrap();
    }
}

/// Retries like a consumer. Returns the offsets that it has got, and the error at which it has stopped.
fn consume(cluster: &mut Cluster, node: i32, from: i64) -> (Vec<i64>, ErrorCode) {
    let client = cluster.connect(node, 0);
    let mut offsets: Vec<i64> = Vec::new();
    let mut error = ErrorCode::None;
    for _ in 0..20 {
        let records;
        (error, _, records) = fetch(cluster, client, offsets.last().map_or(from, |last| last + 1), -1);
        for (offset, text) in records {
            assert_eq!(text, value(offset));
            offsets.push(offset);
        }
        cluster.pass(100);
    }
    (offsets, error)
}

fn command(cluster: &mut Cluster, node: i32, timestamp: i64) -> State {
    let partitions = vec![ListOffsetsPartition { timestamp, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
    let client = cluster.connect(node, 1);
    let request = ListOffsetsRequest { replica_id: -2, topics, ..Default::default() };
    let Response::ListOffsets(response) = cluster.call(client, 7, request) else { panic!() };
    cluster.pass(1000);
    State::from_code(response.topics[0].partitions[0].leader_epoch).unwrap()
}

#[test]
fn replicas_that_are_all_damaged_repair_each_other() {
    let mut cluster = filled(3, Settings::default(), &[]);
    damage(&mut cluster, &[(1, 3), (1, 4), (2, 3), (3, 4), (1, 29), (2, 17)]);
    for node in 1..=3 {
        assert_eq!(consume(&mut cluster, node, 0), (Vec::from_iter(0..RECORDS), ErrorCode::None), "{node}");
        assert_eq!(find(&cluster, node, "Xalue"), None);
    }
    assert_eq!(kinds_after(&mut cluster, 11), ["log_repaired"]);
    assert!(
        cluster
            .log
            .iter()
            .any(|(node, text)| *node == 1 && text.contains("t-0 is damaged at offsets 3 to 4"))
    );
    assert!(cluster.metrics(1).damaged_logs[0].is_repaired);
}

#[test]
fn the_scan_finds_what_nobody_reads_and_remembers_its_round() {
    for (rate, is_found) in [(0, false), (1000, true)] {
        let settings = Settings { log_scan_bytes_per_second: rate, ..Settings::default() };
        let mut cluster = filled(2, settings, &[]);
        damage(&mut cluster, &[(2, 15)]);
        cluster.pass(500_000);
        assert_eq!(find(&cluster, 2, "Xalue").is_none(), is_found);

        damage(&mut cluster, &[(2, 2)]);
        cluster.kill(2, false);
        cluster.start(2);
        cluster.pass(700_000);
        assert!(find(&cluster, 2, "Xalue-002").is_some(), "the next round is due after a week");
        command(&mut cluster, 2, VERIFY);
        assert_eq!(command(&mut cluster, 2, STATUS), State::Repaired);
        assert_eq!(find(&cluster, 2, "Xalue"), None);
    }
}

#[test]
fn a_reader_waits_for_a_replica_that_is_down() {
    let mut cluster = filled(2, Settings::default(), &[]);
    damage(&mut cluster, &[(1, 3)]);
    cluster.kill(2, false);
    assert_eq!(consume(&mut cluster, 1, 0), (vec![0, 1, 2], ErrorCode::KafkaStorageError));
    assert_eq!(command(&mut cluster, 1, GIVE_UP), State::Waiting);
    assert_eq!(consume(&mut cluster, 1, 4).0, Vec::from_iter(4..RECORDS));
    cluster.start(2);
    cluster.pass(15_000);
    assert_eq!(consume(&mut cluster, 1, 0).0, Vec::from_iter(0..RECORDS));
}

#[test]
fn only_the_records_without_any_intact_copy_are_given_up() {
    let mut cluster = filled(2, Settings::default(), &[]);
    damage(&mut cluster, &[(1, 3), (1, 4), (1, 5), (2, 4)]);
    consume(&mut cluster, 1, 0);
    cluster.pass(5000);
    assert_eq!(consume(&mut cluster, 1, 0), (vec![0, 1, 2], ErrorCode::CorruptMessage));
    assert_eq!(kinds_after(&mut cluster, 11), ["log_damaged"]);
    assert!(only(&cluster).impact == Impact::FailsNow && only(&cluster).command.ends_with("--offsets 3-5"));
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, &[&value(RECORDS)], -1), (ErrorCode::None, RECORDS));
    for node in 1..=2 {
        assert_eq!(command(&mut cluster, node, GIVE_UP), State::Lost);
        assert_eq!(consume(&mut cluster, node, 0).0, Vec::from_iter((0..=RECORDS).filter(|it| *it != 4)));
    }
}

#[test]
fn a_compacted_log_is_repaired_from_a_replica_that_has_cleaned_further() {
    let configs = [("cleanup.policy", "compact"), ("min.compaction.lag.ms", "200000")];
    let mut cluster = filled(2, Settings::default(), &configs);
    damage(&mut cluster, &[(1, 1)]);
    cluster.kill(1, false);
    cluster.pass(200_000);
    assert_eq!(consume(&mut cluster, 2, 0).0, Vec::from_iter(4..RECORDS));
    cluster.start(1);
    cluster.pass(60_000);
    // The repair has closed the active segment, so the cleaner has got further here.
    assert_eq!(consume(&mut cluster, 1, 0), (Vec::from_iter(10..RECORDS), ErrorCode::None));
    assert_eq!(kinds_after(&mut cluster, 11), ["log_repaired"]);
}

#[test]
fn a_move_begins_again_when_its_log_is_replaced_by_one_that_has_cleaned_further() {
    let configs = [("cleanup.policy", "compact"), ("min.compaction.lag.ms", "200000")];
    let mut cluster = fill(Cluster::with_two_directories(2, 2), &configs, |offset| offset % 20);
    damage(&mut cluster, &[(1, 2)]);
    cluster.kill(1, false);
    cluster.pass(200_000);
    cluster.kill(2, false);
    cluster.start(1);
    let client = cluster.connect(1, 0);
    assert_eq!(alter(&mut cluster, client, DIRECTORIES[1], "t"), ErrorCode::None);
    cluster.pass(1000);
    assert_eq!(places(&mut cluster, client), [(0, false, 0), (1, true, RECORDS - 2)]);
    cluster.start(2);
    let has_moved = (0..600).any(|_| {
        cluster.pass(100);
        places(&mut cluster, client) == [(1, false, 0)]
    });
    assert!(has_moved);
    let (_, _, records) = fetch(&mut cluster, client, 0, -1);
    assert!(records[0].0 > 2, "{records:?}");
}

#[test]
fn unreadable_blocks_of_a_log_and_of_an_index_are_replaced() {
    let mut cluster = filled(2, Settings::default(), &[]);
    cluster.pass(121_000);
    let files = cluster.nodes[&1].files.clone();
    let (log, position) = find(&cluster, 1, &value(3)).unwrap();
    let index = find(&cluster, 1, &value(15)).unwrap().0.with_extension("timeindex");
    files.set_bad_byte(&log, Some((position as u64, BadByte::Unreadable)));
    files.set_bad_byte(&index, Some((0, BadByte::Unreadable)));
    assert_eq!(consume(&mut cluster, 1, 0), (Vec::from_iter(0..RECORDS), ErrorCode::None));
    command(&mut cluster, 1, VERIFY);
    assert_eq!(command(&mut cluster, 1, STATUS), State::Repaired);
    assert_eq!([log, index].map(|path| files.set_bad_byte(&path, None)), [None; 2]);
    assert!(cluster.log.iter().any(|(_, text)| text.contains("t-0 has rebuilt its indexes")));
}

#[test]
fn differently_compacted_replicas_that_are_both_damaged_mix_only_recent_batches() {
    for (delete_retention_ms, finding) in [("86400000", "log_repaired"), ("60000", "log_damaged")] {
        let lag = ("min.compaction.lag.ms", "200000");
        let configs = [("cleanup.policy", "compact"), ("delete.retention.ms", delete_retention_ms), lag];
        // The cleaner removes the offsets 1 and 5.
        let key = |offset| if offset == 20 || offset == 21 { offset % 20 * 4 + 1 } else { offset };
        let mut cluster = filled_with_keys(2, Settings::default(), &configs, key);
        damage(&mut cluster, &[(1, 1)]);
        cluster.kill(1, false);
        cluster.pass(200_000);
        damage(&mut cluster, &[(2, 6)]);
        cluster.start(1);
        cluster.pass(60_000);
        for node in 1..=2 {
            command(&mut cluster, node, VERIFY);
        }
        cluster.pass(60_000);
        let kinds = kinds_after(&mut cluster, 11);
        assert!(!kinds.is_empty() && kinds.iter().all(|kind| *kind == finding), "{kinds:?}");
        for node in 1..=2 {
            let is_readable = consume(&mut cluster, node, 0).0.ends_with(&Vec::from_iter(6..RECORDS));
            assert_eq!(
                [is_readable, find(&cluster, node, "Xalue").is_none()],
                [finding == "log_repaired"; 2]
            );
        }
    }
}

#[test]
fn a_log_that_is_no_longer_compacted_is_repaired_from_a_replica_that_has_cleaned_further() {
    let configs = [("cleanup.policy", "compact"), ("min.compaction.lag.ms", "200000")];
    let mut cluster = filled(3, Settings::default(), &configs);
    damage(&mut cluster, &[(1, 1)]);
    cluster.kill(1, false);
    cluster.pass(200_000);
    set(&mut cluster, TOPIC, "t", "cleanup.policy", Some("delete"));
    cluster.start(1);
    cluster.pass(60_000);
    consume(&mut cluster, 1, 0);
    assert_eq!(consume(&mut cluster, 1, 0), (Vec::from_iter(4..RECORDS), ErrorCode::None));
}

#[test]
fn a_first_segment_that_is_lost_just_after_its_compaction_is_repaired() {
    let configs = [("cleanup.policy", "compact"), ("min.compaction.lag.ms", "200000")];
    let mut cluster = filled(2, Settings::default(), &configs);
    let has_cleaned = |cluster: &Cluster| {
        cluster.log.iter().any(|(node, text)| *node == 1 && text.contains("cleaned up to"))
    };
    while !has_cleaned(&cluster) {
        cluster.pass(100);
    }
    cluster.kill(1, false);
    cluster.nodes[&1].files.remove_file("/data/t-0/00000000000000000000.log".as_ref()).unwrap();
    cluster.start(1);
    cluster.pass(5000);
    assert_eq!(consume(&mut cluster, 2, 0).0[0], 4);
    assert_eq!(kinds_after(&mut cluster, 11), ["log_repaired"]);
}

#[test]
fn a_leader_without_its_synced_end_reports_the_loss() {
    let mut cluster = filled(1, Settings::default(), &[("flush.messages", "1")]);
    cluster.kill(1, false);
    let (last, _) = find(&cluster, 1, &value(RECORDS - 1)).unwrap();
    cluster.nodes[&1].files.remove_file(&last).unwrap();
    cluster.start(1);
    assert_eq!(kinds_after(&mut cluster, 11), ["log_lost_records"]);
    assert!(only(&cluster).evidence.starts_with("offsets 24 to 29"), "{:?}", only(&cluster));
}

#[test]
fn a_follower_that_its_leader_cannot_serve_names_the_cause() {
    let mut cluster = filled(2, Settings::default(), &[]);
    cluster.kill(2, false);
    let client = cluster.connect(1, 0);
    produce(&mut cluster, client, &[&value(RECORDS)], 1);
    damage(&mut cluster, &[(1, RECORDS)]);
    cluster.start(2);
    cluster.pass(30_000);
    let stuck = |cluster: &Cluster| {
        let raised = cluster.raised.iter().filter(|((.., kind), _)| *kind == "replica_stuck");
        Vec::from_iter(raised.flat_map(|(_, findings)| findings).map(|finding| finding.cause.clone()))
    };
    assert!(
        matches!(&stuck(&cluster)[..], [cause] if cause.contains("broker 1, cannot read")),
        "{:?}",
        cluster.raised
    );
    command(&mut cluster, 1, GIVE_UP);
    produce(&mut cluster, client, &[&value(RECORDS + 1)], 1);
    cluster.pass(30_000);
    assert_eq!(stuck(&cluster), [""; 0]);
}

#[test]
fn a_last_batch_with_a_future_epoch_is_replaced() {
    // Recovery believes the batch, and a running node believes its list of epochs.
    for restarts in [true, false] {
        let mut cluster = filled(2, Settings::default(), &[]);
        let (path, _) = find(&cluster, 2, &value(RECORDS - 1)).unwrap();
        let files = cluster.nodes[&2].files.clone();
        let intact = files.read(&path).unwrap();
        let last = records::Batches::new(&intact).last().unwrap().unwrap();
        files.rot(&path, (intact.len() - last.size() + 13) as u64, &[1]).unwrap();
        if restarts {
            cluster.kill(2, false);
            cluster.start(2);
        } else {
            command(&mut cluster, 2, VERIFY);
        }
        cluster.pass(5000);
        assert_eq!(files.read(&path).unwrap(), intact, "{restarts}");
    }
}
