//! Listing and resending the dead letters that the broker has written.

use barnabas_client::messages::UpdateFeaturesRequest;
use barnabas_client::messages::update_features_request::FeatureUpdateKey;
use barnabas_client::raw::PartitionReader;
use barnabas_client::*;
use testkit::wait_until_async;

use crate::queue::{EXPLICIT, Queue, assert_stored, take};

/// A queue whose group has rejected the values 0 to `count - 1`, with the ids of their letters in that order.
async fn rejected(name: &str, count: usize, copies: &str) -> (Queue, DeadLetters, Vec<LetterId>) {
    let topic = format!("dlq.{name}");
    let configs = [
        ("errors.deadletterqueue.topic.name", &*topic),
        ("errors.deadletterqueue.copy.record.enable", copies),
    ];
    let queue = Queue::new(name, 1, &configs).await;
    let level =
        FeatureUpdateKey { feature: "share.version".into(), max_version_level: 2, ..Default::default() };
    let request = UpdateFeaturesRequest { feature_updates: vec![level], ..Default::default() };
    assert_eq!(queue.admin.call(&request).await.unwrap().error_code, 0);
    queue.create_topic(&topic, 2, &[("errors.deadletterqueue.group.enable", "true")]).await;
    let headers = vec![Header { key: "own".to_owned(), value: None }];
    queue
        .send((0..count).map(|number| ProducerRecord {
            headers: headers.clone(),
            ..queue.record(0, &number.to_string())
        }))
        .await;
    let mut consumer = queue.consumer(&[EXPLICIT]);
    for record in take(&mut consumer, count).await {
        consumer.acknowledge(&record, AcknowledgeType::Reject).unwrap();
    }
    assert_stored(consumer.commit().await);
    queue.reaches(count as i64, 0).await;
    consumer.close().await;
    let letters = DeadLetters::of_group(&queue.admin.cluster, name).await.unwrap().unwrap();
    let mut listed = letters.list(&LetterFilter::default()).await.unwrap().letters;
    listed.sort_by_key(|letter| letter.source_offset);
    (queue, letters, listed.iter().map(|letter| letter.id).collect())
}

async fn resend(letters: &DeadLetters, ids: &[LetterId]) -> Vec<String> {
    let outcomes = letters.resend(ids, None).await.unwrap();
    ids.iter().map(|id| format!("{:?}", outcomes[id])).collect()
}

#[tokio::test]
async fn letters_name_their_originals_and_are_resent_once() {
    let (queue, letters, mut ids) = rejected("once", 3, "false").await;
    queue.admin.delete_records(&queue.partition(0), 1).await.unwrap();
    let [gone, kept] =
        [letters.get(ids[0]).await.unwrap().unwrap(), letters.get(ids[1]).await.unwrap().unwrap()];
    assert_eq!((gone.is_original_deleted, kept.is_original_deleted), (Some(true), Some(false)));
    assert_eq!((&*kept.group, &kept.source, kept.delivery_count), ("once", &queue.partition(0), Some(1)));
    let originals = letters.originals(&[gone, kept]).await.unwrap();
    assert!(matches!(&originals[..], [Original::Deleted, Original::Found(record)] if record.offset == 1));
    assert_eq!(resend(&letters, &ids[1..2]).await, ["Sent"]);
    ids.push(LetterId { partition: 1, offset: 99 });
    assert_eq!(resend(&letters, &ids).await, ["Deleted", "AlreadyResent", "Sent", "NotFound"]);
    let again = take(&mut queue.consumer(&[]), 2).await;
    assert_eq!(again.iter().map(|record| record.value.clone().unwrap()).collect::<Vec<_>>(), ["1", "2"]);
    assert_eq!(
        again[0].headers.iter().map(|header| &*header.key).collect::<Vec<_>>(),
        ["own", "barnabas.resent.from"]
    );
    let mut filter = LetterFilter::default();
    (filter.limit, filter.newest_first) = (2, true);
    let page = letters.list(&filter).await.unwrap();
    assert_eq!((page.total, page.letters.len()), (3, 2));
    assert!(page.letters[0].timestamp >= page.letters[1].timestamp);
    filter.skips_resent = true;
    wait_until_async(async || {
        letters.list(&filter).await.unwrap().letters.iter().map(|letter| letter.id).eq([ids[0]])
    })
    .await;
}

#[tokio::test]
async fn copies_stand_in_for_deleted_originals_and_a_refused_record_stops_no_other() {
    let (queue, letters, ids) = rejected("copies", 2, "true").await;
    let mut filter = LetterFilter::default();
    filter.copy_bytes_max = 0;
    let cut = letters.list(&filter).await.unwrap().letters;
    assert!(cut[0].is_copy_cut && cut[0].value.as_ref().unwrap().is_empty());
    assert!(matches!(letters.originals(&cut).await.unwrap()[0], Original::Found(_)));
    queue.create_topic("needs-keys", 1, &[("cleanup.policy", "compact")]).await;
    let refused = letters.resend(&ids, Some("needs-keys")).await.unwrap();
    assert!(refused.values().all(|outcome| matches!(outcome, Resent::Failed(_))), "{refused:?}");
    queue.admin.delete_records(&queue.partition(0), 1).await.unwrap();
    assert!(resend(&letters, &ids[..1]).await[0].contains("resend that letter by itself"));
    let letters = letters.with_copies(true);
    assert_eq!(resend(&letters, &ids[..1]).await, ["SentCopy"]);
    assert_eq!(resend(&letters, &ids).await, ["AlreadyResent", "Sent"]);
    assert_eq!(take(&mut queue.consumer(&[]), 2).await[0].value.clone().unwrap(), "0");
}

#[tokio::test]
async fn a_recreated_topic_has_no_originals_and_its_group_skips_none_of_its_records() {
    let (queue, letters, ids) = rejected("recreated", 1, "false").await;
    let unset = [ConfigChange::delete("share.auto.offset.reset")];
    queue.admin.alter_configs(&ConfigResource::Group(queue.name.clone()), &unset).await.unwrap();
    queue.admin.delete_topics(std::slice::from_ref(&queue.name)).await.unwrap();
    queue.admin.cluster.forget(&queue.name);
    queue.create_topic(&queue.name, 1, &[]).await;
    queue.send([queue.record(0, "unrelated")]).await;
    assert_eq!(letters.get(ids[0]).await.unwrap().unwrap().is_original_deleted, Some(true));
    assert_eq!(resend(&letters, &ids).await, ["Deleted"]);
    assert_eq!(take(&mut queue.consumer(&[]), 1).await[0].value.clone().unwrap(), "unrelated");
}

#[tokio::test]
async fn concurrent_runs_commit_each_record_once() {
    let (queue, letters, ids) = rejected("race", 250, "false").await;
    let mut runs = tokio::task::JoinSet::new();
    for _ in 0..3 {
        let (letters, ids) = (letters.clone(), ids.clone());
        runs.spawn(async move { letters.resend(&ids, None).await });
    }
    assert!(runs.join_all().await.iter().any(Result::is_ok));
    assert!(
        resend(&letters, &ids).await.iter().all(|outcome| outcome == "AlreadyResent" || outcome == "Sent")
    );
    queue.send([queue.record(0, "end")]).await;
    let config = ConsumerConfig { isolation_level: IsolationLevel::ReadCommitted, ..Default::default() };
    let (mut reader, mut values) = (PartitionReader::new(&queue.admin.cluster, config), Vec::new());
    reader.read_from(&queue.partition(0), 250);
    wait_until_async(async || {
        reader.poll().unwrap();
        values.extend(
            reader.next_records(&queue.partition(0)).unwrap().into_iter().filter_map(|record| record.value),
        );
        values.pop_if(|value| *value == "end").is_some()
    })
    .await;
    let mut numbers: Vec<usize> =
        values.iter().map(|value| String::from_utf8_lossy(value).parse().unwrap()).collect();
    numbers.sort_unstable();
    assert_eq!(numbers, (0..250).collect::<Vec<_>>());
}
