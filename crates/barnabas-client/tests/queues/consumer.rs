//! The share consumer and the admin calls. Apache Kafka passes all of these tests but the one of delays.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use barnabas_client::AcknowledgeType::{Accept, Reject, Release, Renew};
use barnabas_client::raw::CoordinatorKind;
use barnabas_client::*;
use testkit::wait_until_async;

use crate::queue::{EXPLICIT, Queue, assert_stored, delivery_counts, take};

const ONE_BY_ONE: &str = "share.acquire.mode=record_limit\nmax.poll.records=1";

#[tokio::test]
async fn only_released_records_come_again() {
    let queue = Queue::new("explicit", 1, &[]).await;
    queue.fill(4).await;
    let mut first = queue.consumer(&[EXPLICIT]);
    let records = take(&mut first, 4).await;
    assert_eq!(delivery_counts(&records), [(0, 1), (1, 1), (2, 1), (3, 1)]);
    for (record, kind) in records.iter().zip([Accept, Release, Reject, Renew]) {
        first.acknowledge(record, kind).unwrap();
    }
    assert_eq!(
        first.acknowledge(&records[0], Accept).unwrap_err().code(),
        Some(ErrorCode::InvalidRecordState)
    );
    assert_stored(first.commit().await);
    let again = take(&mut first, 1).await;
    assert_eq!(delivery_counts(&again), [(1, 2)]);
    first.acknowledge(&again[0], Accept).unwrap();
    assert_stored(first.close().await);
    queue.reaches(3, 1).await;
    assert_eq!(delivery_counts(&take(&mut queue.consumer(&[]), 1).await), [(3, 2)]);
}

#[tokio::test]
async fn implicit_mode_accepts_at_commit_and_offsets_can_be_reset() {
    let queue = Queue::new("implicit", 1, &[]).await;
    let (admin, group) = (&queue.admin, queue.name.as_str());
    queue.fill(3).await;
    let mut consumer = queue.consumer(&[ONE_BY_ONE]);
    let records = take(&mut consumer, 2).await;
    assert_eq!(delivery_counts(&records), [(0, 1), (1, 1)]);
    assert!(matches!(consumer.acknowledge(&records[1], Accept), Err(Error::Config(_))));
    assert_stored(consumer.commit().await);
    queue.reaches(2, 1).await;
    assert_eq!(consumer.assignment(), [queue.partition(0)]);
    assert_eq!(
        admin.describe_share_group(group).await.unwrap().1.members[0].member_id.as_str(),
        consumer.member_id()
    );
    let reset = BTreeMap::from([(queue.partition(0), 1)]);
    assert_eq!(
        admin.alter_share_group_offsets(group, &reset).await.unwrap_err().code(),
        Some(ErrorCode::NonEmptyGroup)
    );
    consumer.close().await;
    assert_stored(admin.alter_share_group_offsets(group, &reset).await.unwrap());
    queue.reaches(1, 2).await;
    admin.delete_share_group_offsets(group, std::slice::from_ref(&queue.name)).await.unwrap()[group]
        .clone()
        .unwrap();
    assert!(admin.share_group_offsets(group).await.unwrap().is_empty());
    admin.delete_share_group(group).await.unwrap();
    assert_eq!(admin.describe_share_group(group).await.unwrap_err().code(), Some(ErrorCode::GroupIdNotFound));
}

#[tokio::test]
async fn late_acknowledgements_fail_and_dropped_consumers_release() {
    let queue = Queue::new("late", 1, &[("share.record.lock.duration.ms", "2000")]).await;
    queue.fill(1).await;
    let (mut slow, mut other) = (queue.consumer(&[EXPLICIT]), queue.consumer(&[EXPLICIT]));
    let record = take(&mut slow, 1).await.remove(0);
    assert_eq!(slow.lock_duration(), Some(Duration::from_secs(2)));
    assert!(take(&mut other, 1).await[0].delivery_count > 1);
    slow.acknowledge(&record, Accept).unwrap();
    assert_eq!(
        slow.commit().await[&queue.partition(0)].clone().unwrap_err().code(),
        Some(ErrorCode::InvalidRecordState)
    );
    drop(other);
    assert!(take(&mut slow, 1).await[0].delivery_count > 2);
    wait_until_async(async || queue.admin.describe_share_group("late").await.unwrap().1.members.len() == 1)
        .await;
}

/// The polls are dropped at all stages.
#[tokio::test]
async fn workers_confirm_each_task_once() {
    let queue = Queue::new("workers", 3, &[]).await;
    queue.send((0..300).map(|number| queue.record(number % 3, "task"))).await;
    let (confirmed, mut workers) = (Arc::new(Mutex::new(Vec::new())), tokio::task::JoinSet::new());

    for _ in 0..6 {
        let mut consumer = queue.consumer(&[EXPLICIT, ONE_BY_ONE]);
        let (noted, confirmed) = (Arc::clone(&confirmed), Arc::clone(&confirmed));
        consumer.on_acknowledged(move |done| {
            done.result.clone().unwrap();
            noted
                .lock()
                .unwrap()
                .extend(done.records.iter().map(|(offset, _)| (done.partition.partition, *offset)));
        });
        workers.spawn(async move {
            wait_until_async(async move || {
                let poll = consumer.poll(Duration::from_secs(9));
                let tasks = tokio::time::timeout(Duration::from_millis(2), poll)
                    .await
                    .unwrap_or(Ok(Vec::new()))
                    .unwrap();
                assert!(tasks.len() <= 1);
                tasks.iter().for_each(|task| consumer.acknowledge(task, Accept).unwrap());
                confirmed.lock().unwrap().len() >= 300
            })
            .await;
        });
    }
    workers.join_all().await;
    let mut confirmed = confirmed.lock().unwrap().clone();
    confirmed.sort_unstable();
    assert_eq!(confirmed, (0..300).map(|number| (number / 100, i64::from(number % 100))).collect::<Vec<_>>());
}

#[tokio::test]
async fn transaction_markers_do_not_hold_up_the_group() {
    let queue = Queue::new("markers", 1, &[("share.isolation.level", "read_committed")]).await;
    let options = queue.admin.cluster.config().clone();
    let mut producer =
        TransactionalProducer::init(options, TransactionalConfig::new("markers")).await.unwrap();
    for commits in [true, false, true] {
        let mut transaction = producer.begin().await.unwrap();
        transaction.send(queue.record(0, "x")).await.unwrap().wait().await.unwrap();
        match commits {
            true => transaction.commit().await.unwrap(),
            false => transaction.abort().await.unwrap(),
        }
    }
    wait_until_async(async || {
        queue
            .admin
            .offsets(&[(queue.partition(0), LATEST)])
            .await
            .unwrap()
            .into_values()
            .all(|end| end.unwrap() == 6)
    })
    .await;
    queue.fill(1).await;
    let mut consumer = queue.consumer(&[]);
    assert_eq!(delivery_counts(&take(&mut consumer, 3).await), [(0, 1), (4, 1), (6, 1)]);
    assert_stored(consumer.commit().await);
    queue.reaches(7, 0).await;
}

#[tokio::test]
async fn finishing_returns_what_a_fetch_in_flight_acquires() {
    let queue = Queue::new("finish", 1, &[]).await;
    let mut consumer = queue.consumer(&["fetch.max.wait.ms=100000"]);
    queue.fill(1).await;
    take(&mut consumer, 1).await;
    assert!(consumer.poll(Duration::ZERO).await.unwrap().is_empty());
    queue.fill(1).await;
    assert_eq!(delivery_counts(&consumer.finish_fetches().await.unwrap()), [(1, 1)]);
}

#[tokio::test]
async fn members_leave_while_they_do_not_poll() {
    let queue = Queue::new("idle", 1, &[]).await;
    let mut consumer = queue.consumer(&["max.poll.interval.ms=500"]);
    for _ in 0..2 {
        queue.fill(1).await;
        take(&mut consumer, 1).await;
        wait_until_async(async || {
            queue.admin.describe_share_group("idle").await.unwrap().1.members.is_empty()
        })
        .await;
    }
}

#[tokio::test]
async fn a_member_joins_again_when_its_group_has_been_deleted() {
    let queue = Queue::new("deleted", 1, &[]).await;
    let mut consumer = queue.consumer(&[]);
    queue.fill(1).await;
    take(&mut consumer, 1).await;
    // To the coordinator, this is the same as an expired session.
    let leave = messages::ShareGroupHeartbeatRequest {
        group_id: "deleted".into(),
        member_id: consumer.member_id().into(),
        member_epoch: -1,
        ..Default::default()
    };
    let coordinator = queue.admin.cluster.coordinator(CoordinatorKind::Group, "deleted").await.unwrap();
    wait_until_async(async || {
        coordinator.call(&leave).await.unwrap();
        queue.admin.delete_group("deleted").await.is_ok()
    })
    .await;
    wait_until_async(async || {
        queue.admin.describe_share_group("deleted").await.is_ok_and(|(_, group)| group.members.len() == 1)
    })
    .await;
}

#[tokio::test]
async fn a_missing_permission_fails_the_poll() {
    let node = testkit::TestNode::secured(&[]);
    let mut properties = parse_properties(
        br#"group.id=g
security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="ann" password="ann-secret";"#,
    )
    .unwrap();
    properties.insert("bootstrap.servers".to_owned(), node.bootstrap());
    let mut consumer =
        ShareConsumer::from_properties(Cluster::from_properties(&properties).unwrap(), &properties).unwrap();
    consumer.subscribe(vec!["t".to_owned()]).unwrap();
    let error = consumer.poll(Duration::from_secs(120)).await.unwrap_err();
    assert!(error.to_string().starts_with("Not authorized to access"), "{error}");
}

#[tokio::test]
async fn delayed_records_wait() {
    let queue = Queue::new("delays", 1, &[("barnabas.share.delivery.times.enable", "true")]).await;
    let (hour, now) = (Duration::from_secs(3600), SystemTime::now());
    let record = || queue.record(0, "x");
    queue
        .send([
            record().deliver_after(hour),
            record().deliver_at(now + hour),
            record().deliver_after(hour).deliver_at(now),
        ])
        .await;
    assert_eq!(delivery_counts(&take(&mut queue.consumer(&[]), 1).await), [(2, 1)]);
}
