//! Joins a consumer group and prints records until at least COUNT have been read: `consume localhost:9092 TOPIC GROUP
//! COUNT`

use std::time::Duration;

use barnabas_client::{ClientConfig, Cluster, Consumer, ConsumerConfig, GroupProtocol, OffsetReset};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [server, topic, group, count] = &arguments[..] else {
        return Err("usage: consume HOST:PORT TOPIC GROUP COUNT".into());
    };
    let mut missing: usize = count.parse()?;
    let cluster = Cluster::new(ClientConfig {
        bootstrap_servers: vec![server.clone()],
        warn: |text| eprintln!("{text}"),
        ..Default::default()
    });
    let config = ConsumerConfig {
        group_id: Some(group.clone()),
        group_protocol: GroupProtocol::Consumer,
        offset_reset: OffsetReset::Earliest,
        ..Default::default()
    };
    let mut consumer = Consumer::new(cluster, config);
    consumer.subscribe(vec![topic.clone()])?;
    while missing > 0 {
        for record in consumer.poll(Duration::from_secs(1)).await? {
            println!("{}", String::from_utf8_lossy(&record.value.unwrap_or_default()));
            missing = missing.saturating_sub(1);
        }
    }
    // `try_close` commits the offsets, so the next run continues after these records.
    consumer.try_close().await?;
    Ok(())
}
