//! Copies a topic with exactly-once semantics, even if brokers or instances of this program are killed:
//!
//!     cargo run -p barnabas-client --example copy_exactly_once -- localhost:9092 FROM TO TRANSACTIONAL-ID
//!
//! Instances with different transactional ids divide the partitions among themselves. `TO` needs as many partitions as
//! `FROM`.

use std::process::ExitCode;
use std::time::Duration;

use barnabas_client::{
    ClientConfig, Cluster, Consumer, ConsumerConfig, ConsumerRecord, IsolationLevel, OffsetReset,
    ProducerRecord, TransactionError, TransactionalConfig, TransactionalProducer,
};

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [servers, from, to, id] = &arguments[..] else {
        eprintln!("usage: copy_exactly_once BOOTSTRAP-SERVERS FROM TO TRANSACTIONAL-ID");
        return ExitCode::FAILURE;
    };
    let bootstrap_servers = servers.split(',').map(str::to_owned).collect();
    let Err(error) = copy(ClientConfig { bootstrap_servers, ..Default::default() }, from, to, id).await;
    eprintln!("the copier cannot continue: {error}");
    ExitCode::FAILURE
}

async fn copy(
    client: ClientConfig,
    from: &str,
    to: &str,
    id: &str,
) -> Result<std::convert::Infallible, Box<dyn std::error::Error>> {
    let mut producer = TransactionalProducer::init(client.clone(), TransactionalConfig::new(id)).await?;
    let config = ConsumerConfig {
        group_id: Some(format!("copy-{from}-{to}")),
        // With static membership, a restarted copier gets its partitions back immediately. The partitions of a copier
        // that stays down are reassigned after the session timeout.
        group_instance_id: Some(id.to_owned()),
        session_timeout: Duration::from_secs(6),
        heartbeat_interval: Duration::from_secs(1),
        auto_commit: false,
        isolation_level: IsolationLevel::ReadCommitted,
        offset_reset: OffsetReset::Earliest,
        ..Default::default()
    };
    let mut consumer = Consumer::new(Cluster::new(client), config);
    consumer.subscribe(vec![from.to_owned()])?;
    loop {
        let records = consumer.poll(Duration::from_secs(1)).await?;
        if records.is_empty() {
            continue;
        }
        let (offsets, group) = (consumer.positions(), consumer.group_metadata()?);
        let mut transaction = producer.begin().await?;
        let written = async {
            for record in records {
                transaction.send(copy_of(record, to)).await?;
            }
            transaction.send_offsets(&offsets, &group).await
        };
        let outcome = match written.await {
            Ok(()) => transaction.commit().await,
            Err(error) => {
                transaction.abort().await?;
                Err(error)
            }
        };
        match outcome {
            Ok(()) => {}
            Err(TransactionError::Abortable(error)) => {
                eprintln!("a transaction was aborted, and its records are copied again: {error}");
                consumer.seek_to_committed();
            }
            Err(TransactionError::Fatal(error)) => return Err(error.into()),
        }
    }
}

fn copy_of(record: ConsumerRecord, topic: &str) -> ProducerRecord {
    let ConsumerRecord { partition, timestamp, key, value, headers, .. } = record;
    ProducerRecord {
        topic: topic.into(),
        partition: Some(partition),
        timestamp: Some(timestamp),
        key,
        value,
        headers,
    }
}
