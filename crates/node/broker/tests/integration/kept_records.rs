//! A replica keeps the records that an unclean election makes it truncate.

use std::path::Path;

use actor::config::Settings;
use platform::FileSystem;
use protocol::ErrorCode;
use protocol::records::metadata::{MetadataRecord, RemoveTopicRecord};
use types::Uuid;

use crate::cluster::Cluster;
use crate::replication::{fetch, produce, texts};
use crate::support::values;

/// Node 1 has the acknowledged records a, b and c. Node 2 has only a, is elected, and gets x. Node 1 returns without
/// a checkpoint of its high watermark.
fn after_unclean_election(settings: Settings) -> (Cluster, Uuid) {
    let mut cluster = Cluster::with(2, 1, settings, false);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, &["a"], -1), (ErrorCode::None, 0));
    cluster.kill(2, false);
    cluster.elect(topic, 1, &[1]);
    assert_eq!(produce(&mut cluster, client, &["b", "c"], -1), (ErrorCode::None, 1));
    cluster.kill(1, false);
    cluster.nodes[&1].files.remove_file("/data/replication-offset-checkpoint".as_ref()).unwrap();
    cluster.elect(topic, 2, &[2]);
    cluster.start(2);
    let client = cluster.connect(2, 0);
    assert_eq!(produce(&mut cluster, client, &["x"], -1), (ErrorCode::None, 1));
    cluster.start(1);
    cluster.pass(1000);
    assert_eq!(cluster.in_sync(topic), [1, 2]);
    let reader = cluster.connect(1, 0);
    assert_eq!(texts(fetch(&mut cluster, reader, 0, -1).2), "a x");
    (cluster, topic)
}

/// The file that the log tells the operator to read.
fn logged_file(cluster: &Cluster) -> Option<String> {
    let rest = cluster.log.iter().find_map(|(_, text)| text.split_once("--files "))?.1;
    Some(rest.split_once('`')?.0.to_owned())
}

#[test]
fn truncated_records_are_kept_for_a_time_also_if_the_clock_jumps() {
    let (mut cluster, _) =
        after_unclean_election(Settings { truncated_retention_ms: 30_000, ..Settings::default() });
    let file = logged_file(&cluster).unwrap();
    cluster.set_clock_ahead();
    cluster.pass(20_000);
    let bytes = cluster.nodes[&1].files.read(file.as_ref()).unwrap();
    assert_eq!(texts(values(&bytes)), "b c");
    cluster.pass(25_000);
    assert!(!cluster.nodes[&1].files.exists(Path::new(&file).parent().unwrap()));
}

#[test]
fn kept_records_go_with_their_topic() {
    let (mut cluster, topic_id) = after_unclean_election(Settings::default());
    assert!(logged_file(&cluster).unwrap().starts_with("/data/t-0/"));
    cluster.commit(vec![MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id })]);
    cluster.pass(80_000);
    let left = cluster.nodes[&1].files.names("/data".as_ref());
    assert!(left.iter().all(|name| !name.starts_with("t-0")), "{left:?}");
}

#[test]
fn a_time_of_zero_keeps_nothing() {
    let (cluster, _) = after_unclean_election(Settings { truncated_retention_ms: 0, ..Settings::default() });
    let names = cluster.nodes[&1].files.names("/data/t-0".as_ref());
    assert!(names.iter().all(|name| !name.starts_with("truncated")), "{names:?}");
}

#[test]
fn a_stale_high_watermark_does_not_pass_for_the_end_of_the_acknowledged_records() {
    let (cluster, _) = after_unclean_election(Settings::default());
    let (_, line) = cluster.log.iter().find(|(_, line)| line.contains("truncated from 3 to 1")).unwrap();
    assert!(line.contains("may have been acknowledged") && !line.contains("high watermark"), "{line}");
}
