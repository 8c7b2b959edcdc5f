//! A partition with 100,000 transactional ids needs little memory. Run the test with `--nocapture` to see how much,
//! and how long the load takes.

use coordinator::runtime::*;
use coordinator::transaction::*;
use protocol::Str;
use protocol::messages::*;
use testkit::fuzzing::peak_of;

use crate::transaction::Driver;

const IDS: usize = 100_000;

/// Creates a log with many transactional ids. Every tenth one has an open transaction.
fn log() -> Vec<ReplayRecord> {
    let mut driver = Driver::new();
    for number in 0..IDS {
        let transactional_id = Str::from(format!("payments-service-0-{number}"));
        let request = InitProducerIdRequest {
            transactional_id: Some(transactional_id.clone()),
            transaction_timeout_ms: 60_000,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        driver.command(5, Command::InitProducerId(request));
        if number % 10 == 0 {
            let topic = add_partitions_to_txn_request::AddPartitionsToTxnTopic {
                name: Str::from_static("payments"),
                partitions: vec![(number % 64) as i32],
            };
            let request = AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: transactional_id,
                v3_and_below_producer_id: number as i64 + 1,
                v3_and_below_producer_epoch: 0,
                v3_and_below_topics: vec![topic],
                ..Default::default()
            };
            driver.command(3, Command::AddPartitionsToTxn(request));
        }
        driver.take_events();
    }
    driver.log
}

#[test]
fn many_ids_need_little_memory() {
    let log = log();
    assert_eq!(log.len(), IDS + IDS / 10);
    let mut driver = Driver::new();
    driver.log = log;
    let begin = std::time::Instant::now();
    let ((), bytes) = peak_of(|| driver.reload());
    println!("{IDS} ids: {} KiB, loaded in {:?}", bytes / 1024, begin.elapsed());
    assert!(bytes < 30 << 20, "{bytes} bytes");
    driver.advance(100_000);
    assert_eq!(driver.log.len(), IDS + IDS / 10 * 3, "the open transactions are aborted");
}
