//! A Streams application that counts by JSON keys. It compiles with release 0.2.0 and with the working tree.
//! Arguments: the broker, the state directory, and the number of this round. Each round adds one record for each key.

use std::time::{Duration, Instant};

use barnabas_streams::{Config, KeyValueStore, Materialized, Status, Streams, StreamsBuilder};
use client::{Cluster, Producer, ProducerConfig, ProducerRecord};
use serde_json::{Value, json};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const ACCOUNTS: usize = 50;
const TIMEOUT: Duration = Duration::from_secs(60);

/// The fields are not in the order of the alphabet.
fn key(account: &str) -> Value {
    json!({"zone": "north", "account": account})
}

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [bootstrap, state, round] = &arguments[..] else { return Err("usage: BROKER STATE ROUND".into()) };
    let builder = StreamsBuilder::new();
    let payments = builder.stream::<String, String>("payments");
    payments.group_by(|_, account| key(account)).count_with(Materialized::named("counts"));
    let config = Config::new("upgrade", bootstrap).set("state.dir", state).set("commit.interval.ms", 100);
    let streams = Streams::start(&builder.build()?, &config)?;
    assert_eq!(streams.wait_for(Status::Running, TIMEOUT), Status::Running);
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(pay(bootstrap))?;

    let counts = KeyValueStore::<Value, i64>::named("counts");
    let expected = Some(round.parse()?);
    let start = Instant::now();
    for account in 0..ACCOUNTS {
        while counts.get(&streams.query()?, &key(&account.to_string()))? != expected {
            assert!(start.elapsed() < TIMEOUT, "account {account} does not have the count {round}");
            std::thread::sleep(Duration::from_millis(20));
        }
    }
    assert_eq!(counts.all(&streams.query()?).count(), ACCOUNTS);
    println!("restored: {}", streams.metrics().threads.iter().any(|thread| thread.restored > 0));
    Ok(streams.close()?)
}

async fn pay(bootstrap: &str) -> Result<()> {
    let cluster = Cluster::from_properties(&[("bootstrap.servers".to_owned(), bootstrap.to_owned())].into())?;
    let producer = Producer::new(cluster, ProducerConfig::default());
    for account in 0..ACCOUNTS {
        let text: Option<client::Bytes> = Some(account.to_string().into());
        let record =
            ProducerRecord { topic: "payments".into(), key: text.clone(), value: text, ..Default::default() };
        producer.send(record).await?.wait().await?;
    }
    Ok(())
}
