//! Open and hanging transactions.

use client::messages::ProduceRequest;
use client::messages::produce_request::{PartitionProduceData, TopicProduceData};
use client::{TransactionalConfig, TransactionalProducer};
use records::{BatchBuilder, BatchOptions};
use serde_json::json;

use super::{Site, check, now_ms, record};

/// The last version of Produce with which the client, not the broker, adds a partition to its transaction.
const PRODUCE_VERSION: i16 = 11;

#[test]
fn an_open_transaction_is_aborted_by_its_id() {
    let site = Site::start();
    site.create("ledger", 1, &[]);
    let init = TransactionalProducer::init(site.cluster.config().clone(), TransactionalConfig::new("payer"));
    let mut producer = site.run(init).unwrap();
    let id = json!({"transactional_id": "payer"});
    site.refuses("POST", "/transactions/abort", id.clone(), 409, "no transaction to abort");
    site.refuses("POST", "/transactions/abort", json!({"transactional_id": "nobody"}), 404, "does not exist");
    let mut transaction = site.run(producer.begin()).unwrap();
    site.run(async { transaction.send(record("ledger", 0)).await.unwrap().wait().await.unwrap() });
    let open = json!([{"state": "Ongoing", "topics": [{"topic": "ledger", "partitions": [0]}]}]);
    check(&site.get("/transactions?open=true&search=payer")["items"], open);
    check(&site.get("/transactions/hanging?topic=ledger&older_than_seconds=0"), json!({"total": 0}));
    let place = json!({"topic": "ledger", "partition": 0, "start_offset": 0});
    site.refuses("POST", "/transactions/hanging/abort", place, 409, "No transaction hangs");
    site.ok("POST", "/transactions/abort", id);
    check(&site.get("/transactions?open=true&search=payer"), json!({"total": 0}));
    site.until("/search?q=payer", json!({"items": [{"kind": "transaction"}]}));
    assert!(site.run(transaction.commit()).is_err());
}

#[test]
fn a_hanging_transaction_is_found_and_aborted() {
    let site = Site::start();
    site.create("hung", 1, &[]);
    let mut options = BatchOptions { base_sequence: 0, transactional: true, ..Default::default() };
    (options.producer_id.0, options.producer_epoch.0) = (777_777, 0);
    let mut batch = BatchBuilder::new(options);
    batch.append(now_ms() - 60_000, None, Some(b"late"), &[]).unwrap();
    let partition_data = vec![PartitionProduceData { index: 0, records: batch.build().unwrap().into() }];
    let topic_data = vec![TopicProduceData { name: "hung".into(), partition_data, ..Default::default() }];
    let request =
        ProduceRequest { transactional_id: Some("gone".into()), acks: -1, timeout_ms: 60_000, topic_data };
    let response = site.run(async {
        let leader = site.cluster.node(site.cluster.leader("hung", 0).await?).await?;
        leader.call_at_most(&request, PRODUCE_VERSION).await
    });
    assert_eq!(response.unwrap().responses[0].partition_responses[0].error_code, 0);
    check(&site.get("/transactions/hanging?topic=hung"), json!({"total": 0}));
    let path = "/transactions/hanging?topic=hung&older_than_seconds=30";
    check(&site.get(path)["items"], json!([{"producer_id": 777_777, "start_offset": 0}]));
    site.ok(
        "POST",
        "/transactions/hanging/abort",
        json!({"topic": "hung", "partition": 0, "start_offset": 0}),
    );
    check(&site.get("/transactions/hanging?older_than_seconds=0"), json!({"total": 0}));
}
