//! A leader that hears from neither a controller nor its followers. The tests play the quorum, which reports the silence
//! of the controllers.

use std::sync::Arc;

use actor::event::ConnectionId;
use actor::isolation::ControllerSilence;
use actor::message::Message;
use protocol::messages::{ApiVersionsRequest, FetchRequest, HeartbeatRequest, InitProducerIdRequest};
use protocol::records::metadata::{MetadataRecord, PartitionChangeRecord};
use protocol::{ErrorCode, Request, Response};
use types::NodeId;

use crate::cluster::Cluster;
use crate::replication::{fetch, fetch_request, produce, produce_request, produced, texts};
use crate::support::batch;

const SESSION_MS: u64 = 9000;
const REFUSED: ErrorCode = ErrorCode::NotLeaderOrFollower;

fn silence_controllers(cluster: &mut Cluster, dead: &[i32]) {
    cluster.hold_controller = true;
    let dead_brokers = dead.iter().copied().map(NodeId).collect();
    let silence = Arc::new(ControllerSilence { session_timeout_ms: SESSION_MS as i64, dead_brokers });
    cluster.send_from_quorum(1, || Message::ControllerSilence(Some(Arc::clone(&silence))));
}

fn cut_off(cluster: &mut Cluster, dead: &[i32]) {
    cluster.kill(2, false);
    cluster.kill(3, false);
    silence_controllers(cluster, dead);
    cluster.pass(SESSION_MS + 500);
}

fn write_as_new_client(cluster: &mut Cluster) -> ErrorCode {
    let client = cluster.connect(1, 0);
    produce(cluster, client, &["new"], 1).0
}

fn is_served(cluster: &mut Cluster, client: ConnectionId, version: i16, request: impl Into<Request>) -> bool {
    cluster.send(client, version, request);
    cluster.take_reply(client).is_some()
}

#[test]
fn writes_stop_only_if_another_replica_could_have_been_elected() {
    let unclean = [("unclean.leader.election.enable", "true")];
    // The columns are: replicas, in-sync and eligible replicas, configs, the brokers that refuse connections, the error.
    for (replicas, in_sync, eligible, configs, dead, expected) in [
        (&[1, 2, 3][..], &[1, 2, 3][..], &[][..], &[][..], &[][..], REFUSED),
        (&[1, 2, 3], &[1, 2, 3], &[], &[], &[2], REFUSED),
        (&[1, 2, 3], &[1, 2, 3], &[], &[], &[2, 3], ErrorCode::None),
        (&[1, 2, 3], &[1, 2], &[], &[], &[2], ErrorCode::None),
        (&[1, 2, 3], &[1], &[], &[], &[], ErrorCode::None),
        (&[1, 2, 3], &[1], &[3], &[], &[], REFUSED),
        (&[1, 2, 3], &[1], &[], &unclean, &[], REFUSED),
        (&[1], &[1], &[], &unclean, &[], ErrorCode::None),
    ] {
        let mut cluster = Cluster::new(3, 1);
        let topic_id = cluster.create_topic("t", replicas, configs);
        cluster.kill(2, false);
        cluster.kill(3, false);
        cluster.commit(vec![MetadataRecord::PartitionChange(PartitionChangeRecord {
            topic_id,
            partition_id: 0,
            isr: Some(in_sync.to_vec()),
            eligible_leader_replicas: Some(eligible.to_vec()),
            ..Default::default()
        })]);
        cut_off(&mut cluster, dead);
        assert_eq!(
            write_as_new_client(&mut cluster),
            expected,
            "{in_sync:?} {eligible:?} {configs:?} {dead:?}"
        );
    }
}

#[test]
fn an_outage_of_the_controllers_or_a_pause_stops_no_idle_partition() {
    for shards in [1, 3] {
        let mut cluster = Cluster::new(3, shards);
        cluster.create_topic("t", &[1, 2, 3], &[]);
        let client = cluster.connect(1, 0);
        cluster.kill(3, false);
        silence_controllers(&mut cluster, &[]);
        cluster.pass(60_000);
        assert_eq!(produce(&mut cluster, client, &["a"], 1), (ErrorCode::None, 0));
        cluster.now.monotonic_us += 60_000_000;
        for _ in 0..10 {
            cluster.pass(100);
            assert_eq!(produce(&mut cluster, client, &["b"], 1).0, ErrorCode::None);
        }
    }
}

#[test]
fn waiting_writes_fail_and_writes_resume_when_contact_returns() {
    for is_controller_back in [true, false] {
        let mut cluster = Cluster::new(3, 3);
        cluster.create_topic("t", &[1, 2, 3], &[]);
        let client = cluster.connect(1, 0);
        cluster.kill(2, false);
        cluster.kill(3, false);
        silence_controllers(&mut cluster, &[]);
        cluster.send(client, 10, produce_request(batch(&["a"]), -1, 30_000));
        cluster.pass(SESSION_MS - 500);
        assert_eq!(write_as_new_client(&mut cluster), ErrorCode::None);
        cluster.pass(1000);
        assert_eq!(produced(cluster.take_reply(client)).error_code, REFUSED.code());
        assert_eq!(write_as_new_client(&mut cluster), REFUSED);
        if is_controller_back {
            cluster.send_from_quorum(1, || Message::ControllerSilence(None));
        } else {
            cluster.start(2);
            cluster.pass(2000);
        }
        assert_eq!(produce(&mut cluster, client, &["b"], 1).0, ErrorCode::None);
    }
}

#[test]
fn clients_are_sent_away_and_can_read_when_they_come_back() {
    let of_session = |session_id| FetchRequest { session_id, session_epoch: 1, ..Default::default() };
    let requests: [(i16, &dyn Fn(i32) -> Request); 5] = [
        (10, &|_| produce_request(batch(&["b"]), 1, 1000).into()),
        (12, &|_| fetch_request(0, -1).into()),
        (12, &|session| of_session(session).into()),
        (1, &|_| InitProducerIdRequest { transactional_id: None, ..Default::default() }.into()),
        (4, &|_| HeartbeatRequest { group_id: "g".into(), ..Default::default() }.into()),
    ];
    for (version, request) in requests {
        let mut cluster = Cluster::new(3, 3);
        cluster.create_topic("t", &[1, 2, 3], &[]);
        cluster.create_topic("__consumer_offsets", &[1, 2, 3], &[]);
        cluster.create_topic("single", &[1], &[]);
        let [client, bystander] = [0, 1].map(|shard| cluster.connect(1, shard));
        produce(&mut cluster, client, &["a"], -1);
        let opening = FetchRequest { session_epoch: 0, ..fetch_request(0, -1) };
        let Response::Fetch(opened) = cluster.call(client, 12, opening) else { panic!() };
        cut_off(&mut cluster, &[]);

        let mut elsewhere = produce_request(batch(&["a"]), 1, 1000);
        elsewhere.topic_data[0].name = "single".into();
        assert_eq!(produced(Some(cluster.call(bystander, 10, elsewhere))).error_code, 0);

        assert!(!is_served(&mut cluster, client, version, request(opened.session_id)), "{:?}", request(0));
        for shard in 0..3 {
            let again = cluster.connect(1, shard);
            assert!(!is_served(&mut cluster, again, 0, ApiVersionsRequest::default()));
        }
        cluster.pass(3000);
        let back = cluster.connect(1, 2);
        cluster.pass(9000);
        assert_eq!(texts(fetch(&mut cluster, back, 0, -1).2), "a");
        cluster.pass(1000);
        assert!(!is_served(&mut cluster, back, 12, fetch_request(0, -1)));
    }
}
