//! The sequence numbers of idempotent producers across a change of leader.

use protocol::ErrorCode;
use types::{ProducerEpoch, ProducerId};

use crate::cluster::Cluster;
use crate::replication::{fetch, produce_request, produced, texts};
use crate::support::batch_of;

#[test]
fn idempotent_sequences_continue_on_the_new_leader() {
    let mut cluster = Cluster::new(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    let client = cluster.connect(1, 0);
    let send = |cluster: &mut Cluster, client, text, sequence| {
        let records = batch_of(&[text], ProducerId(5), ProducerEpoch(0), sequence);
        let answer = produced(Some(cluster.call(client, 10, produce_request(records, -1, 1000))));
        (ErrorCode::from(answer.error_code), answer.base_offset)
    };
    assert_eq!(send(&mut cluster, client, "a", 0), (ErrorCode::None, 0));
    assert_eq!(send(&mut cluster, client, "b", 1), (ErrorCode::None, 1));
    cluster.kill(1, false);
    cluster.elect(topic, 2, &[2]);
    let client = cluster.connect(2, 0);
    // Right after the election, the missing batch may have gone to the old leader.
    assert_eq!(send(&mut cluster, client, "d", 3), (ErrorCode::NotLeaderOrFollower, -1));
    cluster.pass(2100);
    for (sequence, expected) in [
        (1, (ErrorCode::None, 1)),
        (3, (ErrorCode::OutOfOrderSequenceNumber, -1)),
        (2, (ErrorCode::None, 2)),
        (2, (ErrorCode::None, 2)),
    ] {
        assert_eq!(send(&mut cluster, client, "c", sequence), expected, "{sequence}");
    }
    assert_eq!(texts(fetch(&mut cluster, client, 0, -1).2), "a b c");
}

#[test]
fn a_batch_behind_one_that_came_before_the_election_is_not_out_of_order() {
    let mut cluster = Cluster::new(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    let send = |cluster: &mut Cluster, client, sequence| {
        let records = batch_of(&["a"], ProducerId(5), ProducerEpoch(0), sequence);
        let response = produced(Some(cluster.call(client, 10, produce_request(records, -1, 1000))));
        ErrorCode::from(response.error_code)
    };
    let client = cluster.connect(1, 0);
    assert_eq!(send(&mut cluster, client, 0), ErrorCode::None);
    let client = cluster.connect(2, 0);
    assert_eq!(send(&mut cluster, client, 1), ErrorCode::NotLeaderOrFollower);
    cluster.elect(topic, 2, &[1, 2]);
    assert_eq!(send(&mut cluster, client, 2), ErrorCode::NotLeaderOrFollower);
    assert_eq!(send(&mut cluster, client, 1), ErrorCode::None);
    assert_eq!(send(&mut cluster, client, 2), ErrorCode::None);
    // A gap that lasts is reported.
    cluster.pass(2100);
    assert_eq!(send(&mut cluster, client, 4), ErrorCode::OutOfOrderSequenceNumber);
}

#[test]
fn a_new_producers_second_batch_waits_for_its_first_after_an_election() {
    let mut cluster = Cluster::new(2, 1);
    let topic = cluster.create_topic("t", &[1, 2], &[]);
    let client = cluster.connect(2, 0);
    let send = |cluster: &mut Cluster, producer, sequence| {
        let records = batch_of(&["a"], ProducerId(producer), ProducerEpoch(0), sequence);
        let response = produced(Some(cluster.call(client, 10, produce_request(records, -1, 1000))));
        ErrorCode::from(response.error_code)
    };
    assert_eq!(send(&mut cluster, 5, 0), ErrorCode::NotLeaderOrFollower);
    cluster.elect(topic, 2, &[1, 2]);
    assert_eq!(send(&mut cluster, 5, 1), ErrorCode::NotLeaderOrFollower);
    assert_eq!(send(&mut cluster, 5, 0), ErrorCode::None);
    assert_eq!(send(&mut cluster, 5, 1), ErrorCode::None);
    // The retries of a producer whose state has expired do not prolong its wait.
    cluster.pass(1000);
    assert_eq!(send(&mut cluster, 6, 7), ErrorCode::NotLeaderOrFollower);
    cluster.pass(1100);
    assert_eq!(send(&mut cluster, 6, 7), ErrorCode::None);
}

#[test]
fn new_leader_recognises_duplicates_older_than_five_batches() {
    // The old leader has appended a batch without answering. The client continues with the new leader.
    let mut cluster = Cluster::new(3, 1);
    let topic = cluster.create_topic("t", &[1, 2, 3], &[]);
    let client = cluster.connect(1, 0);
    let send = |cluster: &mut Cluster, client, sequence| {
        let records = batch_of(&["x"], ProducerId(5), ProducerEpoch(0), sequence);
        let answer = produced(Some(cluster.call(client, 10, produce_request(records, -1, 1000))));
        (ErrorCode::from(answer.error_code), answer.base_offset)
    };
    for sequence in 0..3 {
        assert_eq!(send(&mut cluster, client, sequence), (ErrorCode::None, i64::from(sequence)));
    }
    cluster.kill(1, false);
    cluster.elect(topic, 2, &[2, 3]);
    cluster.pass(1000);
    let client = cluster.connect(2, 0);
    for sequence in 3..8 {
        assert_eq!(send(&mut cluster, client, sequence), (ErrorCode::None, i64::from(sequence)));
    }
    assert_eq!(send(&mut cluster, client, 3), (ErrorCode::None, 3));
    assert_eq!(send(&mut cluster, client, 1), (ErrorCode::DuplicateSequenceNumber, -1));
    // The next six batches exist only on the leader. The leader remembers only a producer's last five batches, so it
    // forgets the first of the six. A retry of that batch must still not be acknowledged until the batch has been
    // replicated.
    cluster.kill(3, false);
    for sequence in 8..14 {
        let records = batch_of(&["x"], ProducerId(5), ProducerEpoch(0), sequence);
        let answer = produced(Some(cluster.call(client, 10, produce_request(records, 1, 1000))));
        assert_eq!(answer.base_offset, i64::from(sequence));
    }
    assert_eq!(send(&mut cluster, client, 8), (ErrorCode::NotEnoughReplicasAfterAppend, -1));
    cluster.elect(topic, 2, &[2]);
    cluster.pass(1000);
    assert_eq!(send(&mut cluster, client, 8), (ErrorCode::DuplicateSequenceNumber, -1));
}
